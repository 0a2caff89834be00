// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"

	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
)

const (
	longestName     = 63 // of a service or network, which is a DNS label
	longestFileName = 64 // of a secret or config

	labelRequires = "satl.health.requires"
)

// Key returns the name that a service has in its stack's file.
func Key(spec swarm.ServiceSpec) string {
	return cmp.Or(spec.Labels[replica.LabelKey], strings.TrimPrefix(spec.Name, spec.Labels[dockerlabel.Stack]+"_"))
}

// Key returns the name that the service has in its stack's file.
func (s *Service) Key() string { return Key(s.declared) }

// serviceName returns the name of a stack's service in the cluster.
func serviceName(stack, key string) string {
	if name := stack + "_" + key; len(name) <= longestName && !strings.Contains(key, ".") {
		return name
	}
	return substitute(stack, key)
}

// substitute returns a DNS label for an object that cannot be named STACK_KEY. Deployed stacks depend on its results.
func substitute(stack, key string) string {
	sum := sha256.Sum256([]byte(stack + "/" + key))
	suffix := fmt.Sprintf("-%x", sum[:4])
	room := longestName - len("_") - len(suffix)
	stack = stack[:min(len(stack), max(room/2, room-len(key)))]
	key = key[:min(len(key), room-len(stack))]
	return stack + "_" + strings.ReplaceAll(key, ".", "-") + suffix
}

// withValidNames returns the stack with substitutes for the default names of networks, secrets and configs that are too long.
func (s Stack) withValidNames() Stack {
	file := *s.File
	s.File = &file
	tooLong := func(name, key string, limit int) bool { return name == "" && len(s.Name+"_"+key) > limit }

	networks := map[string]composetypes.NetworkConfig{"default": {}}
	maps.Copy(networks, file.Networks)
	file.Networks = networks
	for key, n := range networks {
		if tooLong(n.Name, key, longestName) {
			n.Name = substitute(s.Name, key)
			networks[key] = n
		}
	}

	rename := func(key string, content map[string]string) string {
		name := substitute(s.Name, key)
		if text, ok := content[s.Name+"_"+key]; ok {
			content[name] = text
		}
		return name
	}
	file.Secrets, s.Secrets = maps.Clone(file.Secrets), maps.Clone(s.Secrets)
	for key, secret := range file.Secrets {
		if tooLong(secret.Name, key, longestFileName) {
			secret.Name = rename(key, s.Secrets)
			file.Secrets[key] = secret
		}
	}
	file.Configs, s.Configs = maps.Clone(file.Configs), maps.Clone(s.Configs)
	for key, config := range file.Configs {
		if tooLong(config.Name, key, longestFileName) {
			config.Name = rename(key, s.Configs)
			file.Configs[key] = config
		}
	}
	return s
}

// renameService gives a spec its serviceName. The daemon looks for other services only under STACK_KEY and under
// their full names, so labels that refer to them get their substitutes.
func (s Stack) renameService(spec *swarm.ServiceSpec, key string) {
	if name := serviceName(s.Name, key); name != spec.Name {
		spec.Name, spec.Labels[replica.LabelKey] = name, key
	}
	s.renameListed(spec.Labels, depends.LabelAfter)
	s.renameListed(spec.Labels, depends.LabelCompose)
	s.renameListed(spec.Labels, labelRequires)
	s.renameListed(spec.TaskTemplate.ContainerSpec.Labels, labelRequires)
}

func (s Stack) renameListed(labels map[string]string, label string) {
	if labels[label] == "" || s.Defines == nil {
		return
	}
	items := strings.Split(labels[label], ",")
	for i, item := range items {
		item = strings.TrimSpace(item)
		key, _, _ := strings.Cut(item, ":") // a condition may follow
		if name := serviceName(s.Name, key); name != s.Name+"_"+key && s.Defines(key) {
			items[i] = name + item[len(key):]
		}
	}
	labels[label] = strings.Join(items, ",")
}
