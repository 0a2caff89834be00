// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/traits"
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

// pinImages gives each service the digest of its image. It asks once for each image, so that a migration
// and its application get the same one even if the tag moves meanwhile.
func (p *Plan) pinImages(ctx context.Context, stack Stack) error {
	users := map[string][]*Service{}
	for _, s := range p.Services {
		if name, ok := withTag(s.declared.TaskTemplate.ContainerSpec.Image); ok {
			users[name] = append(users[name], s)
		}
	}
	var searches []*search
	for _, name := range slices.Sorted(maps.Keys(users)) {
		q := &search{daemon: p.daemon, name: name, resolve: stack.Resolve, login: stack.Login, compose: stack.Compose}
		if stack.Auth != nil {
			var err error
			if q.auth, err = stack.Auth(name); err != nil {
				return fmt.Errorf("get the credentials for image %s: %w", name, err)
			}
		}
		for _, s := range users[name] {
			s.auth = q.auth
			q.uses = append(q.uses, stack.useOf(s, name))
		}
		searches = append(searches, q)
	}

	errs := make([]error, len(searches))
	var wg sync.WaitGroup
	for i, q := range searches {
		wg.Go(func() { errs[i] = q.gather(ctx) })
	}
	wg.Wait()
	if err := cmp.Or(ctx.Err(), errors.Join(errs...)); err != nil {
		return err
	}
	for _, q := range searches {
		if err := q.apply(); err != nil {
			return err
		}
		if stack.DryRun {
			continue
		}
		if stack.Compose {
			q.fetchTag(ctx)
		}
		q.fetch(ctx)
	}
	return ctx.Err()
}

// useOf returns how a service of the stack uses the name of its image.
func (s Stack) useOf(svc *Service, name string) *use {
	u := &use{task: &svc.declared.TaskTemplate, before: svc.Before, policy: s.Pull[svc.Key()], key: svc.Key()}
	u.declared = traits.OfRequest(&svc.declared)
	u.runsOnce = svc.OneOff || u.declared.Lifetime.IsJob()
	returns := svc.Before == nil && s.Compose // after `compose down`, the node's tag has its image: see KeepImage
	u.mayKeep = (returns || usesImage(svc.Before, name)) && !u.policy.isSet() && !s.FollowTags
	return u
}

// ImageChange is the image that a command gives to a single service.
type ImageChange struct {
	Task    *swarm.TaskSpec
	Before  *swarm.Service // nil for a new service
	Resolve Resolve
	Auth    string                             // the credentials that are stored with the service, or ""
	Login   func(image string) (string, error) // see Stack
}

// PinImage gives a service the digest of its image, as a deploy does. But because the user has asked for that
// image, it also fails if an outage of the registry would leave the service as it is.
func (d Daemon) PinImage(ctx context.Context, c ImageChange) error {
	name, ok := withTag(c.Task.ContainerSpec.Image)
	if !ok {
		return nil
	}
	if c.Resolve == ResolveNever && imageOf(c.Before) != name {
		return nil // the user wants no digest, and the changed spec makes each node check the tag
	}
	q := &search{daemon: d, name: name, resolve: c.Resolve, auth: c.Auth, login: c.Login, strict: true, uses: []*use{{task: c.Task, before: c.Before}}}
	if err := q.gather(ctx); err != nil {
		return err
	}
	if err := q.apply(); err != nil {
		return err
	}
	q.fetch(ctx)
	return ctx.Err()
}

// withTag returns the name of an image as services have it. ok is false for an ID, and for an invalid name,
// which the daemon reports.
func withTag(image string) (name string, ok bool) {
	ref, err := reference.ParseAnyReference(image)
	named, isName := ref.(reference.Named)
	if err != nil || !isName {
		return "", false
	}
	return reference.FamiliarString(reference.TagNameOnly(named)), true
}

// imageOf returns the image of a service, which may be nil.
func imageOf(s *swarm.Service) string {
	if s == nil {
		return ""
	}
	return s.Spec.TaskTemplate.ContainerSpec.Image
}

// digestOf returns the digest in a reference, or "".
func digestOf(ref string) string {
	_, digest, _ := strings.Cut(ref, "@")
	return digest
}
