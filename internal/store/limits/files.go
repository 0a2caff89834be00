// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// Dependencies finds the secrets and configs of a task by their IDs. The results are nil for
// missing ones.
type Dependencies struct {
	Secret func(id string) *api.Secret
	Config func(id string) *api.Config
}

// payload is what the size of a secret's or config's file depends on.
type payload struct {
	size     int64
	template string // "" if its data is none
}

func newPayload(data []byte, templating *api.Driver) payload {
	p := payload{size: int64(len(data))}
	if templating != nil {
		p.template = string(data)
	}
	return p
}

// FilesSize returns the size of a task's plain secrets and configs, and the most that its
// templates can produce with the secrets, configs and variables that they read. labels are those
// of its service. Above TaskFiles, it stops counting.
func FilesSize(c *api.ContainerSpec, labels map[string]string, from Dependencies) (plain, templated int64) {
	read := inputs{"secret": {}, "config": {}, "env": {}}
	payloads, uses := map[string]payload{}, map[string]int64{} // by ID
	add := func(function, id string, file *api.FileTarget, find func() payload) {
		if uses[id]++; uses[id] == 1 {
			payloads[id] = find()
		}
		if file != nil {
			read.add(function, file.Name, payloads[id].size)
		}
	}
	for _, r := range c.Secrets {
		add("secret", r.SecretID, r.GetFile(), func() (p payload) {
			if s := from.Secret(r.SecretID); s != nil {
				p = newPayload(s.Spec.Data, s.Spec.Templating)
			}
			return p
		})
	}
	for _, r := range c.Configs {
		add("config", r.ConfigID, r.GetFile(), func() (p payload) {
			if s := from.Config(r.ConfigID); s != nil {
				p = newPayload(s.Spec.Data, s.Spec.Templating)
			}
			return p
		})
	}
	for _, entry := range c.Env {
		name, value, _ := strings.Cut(entry, "=")
		read.add("env", name, int64(len(value)))
	}
	for id, p := range payloads {
		if p.template == "" {
			plain += p.size * uses[id]
		} else if templated <= TaskFiles.Bytes {
			templated += templateSizeWith(p.template, labels, read, TaskFiles) * uses[id]
		}
	}
	return plain, min(templated, TaskFiles.Bytes+1)
}

// checkFiles checks the secrets and configs of each task of a spec. old is the one that it
// replaces, or nil.
func checkFiles(tx store.ReadTx, old, spec *api.ServiceSpec) error {
	size := func(s *api.ServiceSpec) int64 {
		if s == nil || s.Task.GetContainer() == nil {
			return 0
		}
		plain, templated := FilesSize(s.Task.GetContainer(), s.Annotations.Labels, Dependencies{
			Secret: func(id string) *api.Secret { return store.GetSecret(tx, id) },
			Config: func(id string) *api.Config { return store.GetConfig(tx, id) },
		})
		return plain + templated
	}
	after := size(spec)
	if after <= TaskFiles.Bytes {
		return nil
	}
	return TaskFiles.CheckChange("the secrets and configs of a task of service "+spec.Annotations.Name+", at worst,", size(old), after)
}
