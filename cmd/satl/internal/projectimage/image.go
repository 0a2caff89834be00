// SPDX-License-Identifier: BSD-2-Clause

// Package projectimage reads where the images of a Compose project come from, and decides which to build.
//
// Rules: docs/reference/compose.md.
package projectimage

import (
	"cmp"
	"errors"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/host/platform"
	"satld/internal/model/refusal"
)

// Image is the image of one service.
type Image struct {
	Service, Name, Platform string
	Pull                    deploy.PullPolicy

	config  types.ServiceConfig
	project *types.Project
	noBuild bool
}

// Options are the flags of a command about images.
type Options struct {
	Pull        string // replaces each pull_policy
	DefaultPull string // replaces a missing one
	NoBuild     bool
	QuietPull   bool
}

// SetPull sets Pull to a value of the flag --pull.
func (o *Options) SetPull(value string) error {
	switch value {
	case types.PullPolicyAlways, types.PullPolicyMissing, types.PullPolicyIfNotPresent, types.PullPolicyNever, types.PullPolicyBuild:
		o.Pull = value
	case "policy":
		o.Pull = ""
	default:
		return errors.New("must be always, missing or never")
	}
	return nil
}

// AvoidsPulls reports whether a service of any profile has a pull_policy that prefers the node's image.
func AvoidsPulls(p *compose.Project, service string) bool {
	policy := p.Model().AllServices()[service].PullPolicy
	return policy != "" && policy != types.PullPolicyAlways
}

// List returns the images of the named services, or of all. Each comes after those of its dependencies, which may be its base.
func List(p *compose.Project, services []string, o Options) (images []Image, _ error) {
	for _, s := range p.InStartOrder() {
		if len(services) > 0 && !slices.Contains(services, s.Name) {
			continue
		}
		config := p.Model().Services[s.Name]
		config.PullPolicy = cmp.Or(o.Pull, config.PullPolicy, o.DefaultPull)
		policy, err := pullPolicy(config)
		if err != nil {
			return nil, refusal.Refusal{Service: s.Name, Key: "pull_policy"}.Errorf("%w", err)
		}
		images = append(images, Image{
			Service: s.Name, Name: deploy.FullName(s.Image), Platform: s.Labels[platform.ImageLabel],
			Pull: policy, config: config, project: p.Model(), noBuild: o.NoBuild,
		})
	}
	return images, nil
}

func pullPolicy(s types.ServiceConfig) (deploy.PullPolicy, error) {
	if s.Build != nil && s.Image == "" { // a registry's image of that name would be a stranger's
		return deploy.PullPolicy{Never: true}, nil
	}
	switch s.PullPolicy {
	case types.PullPolicyAlways:
		return deploy.PullPolicy{Always: true}, nil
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
	prefersBuilt := i.CanBuild() && has.Built && !i.Pull.Always
	if i.noBuild && prefersBuilt {
		return UseBuilt
	}
	if i.noBuild || !i.CanBuild() {
		if i.Pull.Never && !exists {
			return Missing
		}
		return Resolve
	}
	switch {
	case rebuild, i.config.PullPolicy == types.PullPolicyBuild:
		return Build
	case prefersBuilt:
		return UseBuilt
	case i.Pull.Never && !has.OnNode:
		return Build
	case exists: // an outage of the registry must not replace its image by a build
		return Resolve
	}
	return PullOrBuild
}
