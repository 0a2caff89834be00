// SPDX-License-Identifier: BSD-2-Clause

// Package projectimage reads where the images of a Compose project come from, and decides which to build.
//
// Rules: docs/reference/compose.md.
package projectimage

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/platform"
)

// Image is the image of one service.
type Image struct {
	Service, Name, Platform string
	Pull                    deploy.PullPolicy

	config  types.ServiceConfig
	project *types.Project
}

// List returns the images of the named services, or of all. Each comes after those of its dependencies, which may be its base.
func List(p *compose.Project, services []string) (images []Image, _ error) {
	for _, stage := range p.Stages() {
		for _, s := range stage.Services {
			if len(services) > 0 && !slices.Contains(services, s.Name) {
				continue
			}
			config := p.Model().Services[s.Name]
			policy, err := pullPolicy(config)
			if err != nil {
				return nil, fmt.Errorf("services.%s.pull_policy: %w", s.Name, err)
			}
			images = append(images, Image{
				Service: s.Name, Name: deploy.FullName(s.Image), Platform: s.Labels[platform.ImageLabel],
				Pull: policy, config: config, project: p.Model(),
			})
		}
	}
	return images, nil
}

func pullPolicy(s types.ServiceConfig) (deploy.PullPolicy, error) {
	if s.Build != nil && s.Image == "" { // a registry's image of that name would be a stranger's
		return deploy.PullPolicy{Never: true}, nil
	}
	switch s.PullPolicy {
	case types.PullPolicyNever, types.PullPolicyBuild:
		return deploy.PullPolicy{Never: true}, nil
	case types.PullPolicyMissing, types.PullPolicyIfNotPresent:
		return deploy.PullMissing, nil
	case types.PullPolicyRefresh:
		s.PullPolicy = "every_" + cmp.Or(s.PullRefreshAfter, "0s")
	}
	_, age, err := s.GetPullPolicy()
	return deploy.PullPolicy{MaxAge: age}, err
}

// CanBuild reports whether the service has the key build.
func (i Image) CanBuild() bool { return i.config.Build != nil }

// Action is what a deploy does to get an image.
type Action int

// The actions.
const (
	Resolve     Action = iota // as its pull policy says
	UseBuilt                  // deploy the node's earlier build
	Build                     // build it, and deploy that
	PullOrBuild               // build it unless its registry has it
	Missing                   // it may neither be pulled nor built
)

// Choose returns what a deploy does for the image. rebuild is the flag --build.
func (i Image) Choose(has deploy.Presence, rebuild bool) Action {
	exists := has.OnNode || has.Deployed
	if !i.CanBuild() {
		if i.Pull.Never && !exists {
			return Missing
		}
		return Resolve
	}
	prefersRegistry := i.config.PullPolicy == types.PullPolicyAlways && !i.Pull.Never
	switch {
	case rebuild, i.config.PullPolicy == types.PullPolicyBuild:
		return Build
	case has.Built && !prefersRegistry:
		return UseBuilt
	case i.Pull.Never && !has.OnNode:
		return Build
	case exists: // an outage of the registry must not replace its image by a build
		return Resolve
	}
	return PullOrBuild
}
