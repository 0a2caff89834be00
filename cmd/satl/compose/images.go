// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// leaveBuildFileOpen keeps compose-go from naming a Dockerfile, so that a Satlfile or Containerfile is found too.
func leaveBuildFileOpen(file mapping) {
	each(file, "services.*.build", func(service mapping, key, _ string) {
		if build := section(service, key); build["dockerfile"] == nil {
			build["dockerfile"] = ""
		}
	})
}

// takeImageKeys removes what the client reads from the model to get the images, and names those that are only built.
func (p *Project) takeImageKeys(file mapping) {
	for name, s := range p.model.Services {
		service := section(section(file, "services"), name)
		for _, key := range []string{"build", "pull_policy", "pull_refresh_after"} {
			delete(service, key)
		}
		if s.Build == nil {
			continue
		}
		if s.Image == "" {
			service["image"] = strings.ToLower(p.Name+"-"+name) + ":latest"
		}
		for _, secret := range s.Build.Secrets {
			if !p.mountsSecret(secret.Source) { // it need not be in the cluster
				delete(section(file, "secrets"), secret.Source)
			}
		}
	}
}

func (p *Project) mountsSecret(name string) bool {
	for _, s := range p.model.Services {
		if slices.ContainsFunc(s.Secrets, func(c types.ServiceSecretConfig) bool { return c.Source == name }) {
			return true
		}
	}
	return false
}
