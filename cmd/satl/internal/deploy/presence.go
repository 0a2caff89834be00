// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
)

// Presence says where an image is, apart from its registry.
type Presence struct {
	OnNode   bool // the daemon's
	Built    bool // the node's was built or loaded, and not pushed
	Deployed bool
}

// FullName returns the name of an image as services have it.
func FullName(image string) string {
	if name, ok := withTag(image); ok {
		return name
	}
	return image
}

// FindImage looks for an image on the daemon's node and among services.
func (d Daemon) FindImage(ctx context.Context, image string, services []swarm.Service) (Presence, error) {
	name, isName := withTag(image)
	q := &search{daemon: d, name: name}
	img, err := q.inspect(ctx, image)
	if err != nil {
		return Presence{}, fmt.Errorf("inspect image %s: %w", image, err)
	}
	has := Presence{OnNode: img.ID != ""}
	has.Deployed = slices.ContainsFunc(services, func(s swarm.Service) bool { return usesImage(&s, FullName(image)) })
	if has.OnNode && isName && digestOf(name) == "" {
		has.Built = asNodeImage(name, img).own
	}
	return has, nil
}

// usesImage reports whether a service, which may be nil, has any image of that name.
func usesImage(s *swarm.Service, name string) bool {
	return strings.HasPrefix(imageOf(s)+"@", name+"@")
}

// AskRegistry returns why an image's registry does not provide it, or nil. For login, see Stack.
func (d Daemon) AskRegistry(ctx context.Context, image string, login func(image string) (string, error)) error {
	q := &search{daemon: d, name: FullName(image), login: login}
	q.askRegistry(ctx)
	return q.failure
}
