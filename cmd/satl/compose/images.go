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

// adaptBuilds names the images that are only built, and removes the secrets that only builds use.
func (p *Project) adaptBuilds(file mapping) {
	for name, s := range p.model.Services {
		if s.Build == nil {
			continue
		}
		if s.Image == "" {
			section(section(file, "services"), name)["image"] = strings.ToLower(p.Name+"-"+name) + ":latest"
		}
		for _, secret := range s.Build.Secrets {
			if !p.mountsSecret(secret.Source) {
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
