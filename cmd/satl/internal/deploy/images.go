// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
)

// Resolve says when registries are asked for the digests of images.
type Resolve string

// The values of the flag --resolve-image.
const (
	ResolveAlways  Resolve = "always"
	ResolveChanged Resolve = "changed"
	ResolveNever   Resolve = "never"
)

// Check returns an error unless r is one of the values above.
func (r Resolve) Check() error {
	switch r {
	case ResolveAlways, ResolveChanged, ResolveNever:
		return nil
	}
	return fmt.Errorf("invalid option %s for flag --resolve-image: must be always, changed or never", r)
}

// lookup is a registry's answer about an image.
type lookup struct {
	registry.DistributionInspect
	err    error
	warned bool
}

// pinImages gives each service the digest of its image. It asks once for each image, so that a migration
// and its application get the same one even if the tag moves meanwhile.
func (p *Plan) pinImages(ctx context.Context, stack Stack) (err error) {
	lookups := map[string]*lookup{}
	asks := func(s *Service) bool {
		return stack.Resolve == ResolveAlways || stack.Resolve == ResolveChanged && !s.hasSameImage()
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, s := range p.Services {
		c := s.declared.TaskTemplate.ContainerSpec
		if named, err := reference.ParseNormalizedNamed(c.Image); err == nil { // else it is an ID
			c.Image = reference.FamiliarString(reference.TagNameOnly(named))
		}
		if stack.Auth != nil {
			if s.auth, err = stack.Auth(c.Image); err != nil {
				return fmt.Errorf("get the credentials for image %s: %w", c.Image, err)
			}
		}
		if asks(s) && lookups[c.Image] == nil {
			l := &lookup{}
			lookups[c.Image] = l
			wg.Go(func() { l.DistributionInspect, l.err = p.daemon.DistributionInspect(ctx, c.Image, s.auth) })
		}
	}
	wg.Wait()
	for _, s := range p.Services {
		switch l := lookups[s.image()]; {
		case !asks(s):
			s.keepImage()
		case l.err == nil:
			s.pin(l.DistributionInspect)
		default:
			p.doWithout(ctx, s, l)
		}
	}
	return ctx.Err()
}

// doWithout handles a service whose image could not be looked up.
func (p *Plan) doWithout(ctx context.Context, s *Service, l *lookup) {
	image, outcome := s.image(), "each node resolves it by itself"
	if s.hasSameImage() && len(platforms(s.Before.Spec)) > 0 { // only a registry's answer sets them
		s.keepImage() // an outage of the registry must not replace tasks
		outcome = "deployed services keep their digest"
	} else if local, err := p.daemon.ImageInspect(ctx, image); err == nil && len(local.RepoDigests) == 0 {
		return // it was built or loaded here, and the daemon pins it
	}
	if !l.warned && ctx.Err() == nil {
		l.warned = true
		if s.auth == "" {
			outcome += " (a private registry needs --with-registry-auth)"
		}
		p.daemon.warn("cannot look up image %s, so %s: %v", image, outcome, l.err)
	}
}

func (s *Service) image() string { return s.declared.TaskTemplate.ContainerSpec.Image }

// hasSameImage reports whether the deployed service has the declared image, pinned or not.
func (s *Service) hasSameImage() bool {
	return s.Before != nil && strings.HasPrefix(s.Before.Spec.TaskTemplate.ContainerSpec.Image+"@", s.image()+"@")
}

// keepImage keeps what an earlier deploy has found out about the same image.
func (s *Service) keepImage() {
	if s.hasSameImage() {
		s.setImage(s.Before.Spec.TaskTemplate.ContainerSpec.Image, platforms(s.Before.Spec))
	}
}

func (s *Service) pin(found registry.DistributionInspect) {
	image := s.image()
	if !strings.Contains(image, "@") {
		image += "@" + found.Descriptor.Digest.String()
	}
	var list []swarm.Platform
	for _, p := range found.Platforms {
		if strings.EqualFold(p.Architecture, "arm") { // nodes report names such as armv7l, which would not match
			p.Architecture = ""
		}
		list = append(list, swarm.Platform{Architecture: p.Architecture, OS: p.OS})
	}
	s.setImage(image, list)
}

func (s *Service) setImage(image string, list []swarm.Platform) {
	t := &s.declared.TaskTemplate
	t.Placement = cmp.Or(t.Placement, &swarm.Placement{})
	t.ContainerSpec.Image, t.Placement.Platforms = image, list
}

func platforms(spec swarm.ServiceSpec) []swarm.Platform {
	return cmp.Or(spec.TaskTemplate.Placement, &swarm.Placement{}).Platforms
}
