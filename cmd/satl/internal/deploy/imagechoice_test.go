// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/reason"
)

func TestChooseImage(t *testing.T) {
	deployedAt := time.Unix(1e6, 0)
	before, after := deployedAt.Add(-time.Hour), deployedAt.Add(time.Hour)
	ref := func(id string) pin { return pin{ref: "app:1@" + id} }
	pushed := func(id string) *pin { return new(ref(id)) }
	pulled := func(id string, at time.Time) *nodeImage { return &nodeImage{pin: ref(id), id: id, tagged: at} }
	built := func(id string, at time.Time) *nodeImage {
		return &nodeImage{pin: ref(id), id: id, tagged: at, own: true}
	}
	fromRegistry := &deployedImage{pin: ref("b"), id: "b", since: deployedAt}
	fromBuild := &deployedImage{pin: ref("b"), id: "b", since: deployedAt, own: true, earlier: []string{"app:1@a"}}
	unpinned := &deployedImage{pin: pin{ref: "app:1"}, id: "b", since: deployedAt}
	down, denied, limited := errors.New("down"), errdefs.ErrNotFound.WithMessage("denied"), errors.New(reason.RateLimited.String())
	for name, c := range map[string]struct {
		candidates
		want, says string // without want, it fails
	}{
		"pushed":                    {candidates{registry: pushed("c"), node: pulled("b", before), deployed: fromRegistry}, "app:1@c", ""},
		"pushed beside a build":     {candidates{registry: pushed("c"), node: built("b", before), deployed: fromBuild}, "app:1@c", "comes from its registry"},
		"built and not pushed":      {candidates{registry: pushed("b"), node: built("c", after), deployed: fromRegistry}, "", "push or remove"},
		"denied":                    {candidates{failure: denied, node: pulled("b", after), deployed: fromRegistry}, "", "denied"},
		"limited":                   {candidates{failure: limited, deployed: fromRegistry}, "", "too many requests"},
		"denied, but pulled":        {candidates{failure: denied, node: pulled("c", after), deployed: fromRegistry}, "app:1@c", "has pulled"},
		"down, with an old tag":     {candidates{failure: down, node: pulled("a", before), deployed: fromRegistry}, "app:1@b", "keep their digest"},
		"down in update --image":    {candidates{failure: down, deployed: fromRegistry, strict: true}, "", "down"},
		"built again":               {candidates{node: built("c", after), deployed: fromBuild}, "app:1@c", ""},
		"built during a deploy":     {candidates{node: built("c", before), deployed: fromBuild}, "app:1@c", ""},
		"old build tagged again":    {candidates{node: built("a", after), deployed: fromBuild}, "app:1@a", ""},
		"replaced from elsewhere":   {candidates{node: built("a", before), deployed: fromBuild}, "app:1@b", "tag it again"},
		"built on another manager":  {candidates{failure: denied, deployed: fromBuild}, "app:1@b", ""},
		"built on a worker":         {candidates{failure: denied, deployed: unpinned}, "app:1", "until they are restarted"},
		"pulled by its task":        {candidates{node: pulled("b", after), deployed: unpinned}, "app:1", ""},
		"pulled again":              {candidates{node: pulled("c", after), deployed: unpinned}, "app:1@c", ""},
		"new, and no digest wanted": {candidates{node: pulled("a", before)}, "app:1", ""},
		"unknown to the registry":   {candidates{failure: errors.New("manifest for app:1 not found: manifest unknown")}, "app:1", "its registry does not have it."},
		"unknown, and no network":   {candidates{failure: errors.New("dial tcp: lookup hub: no such host")}, "app:1", "cannot be reached (no such host)."},
		"unknown, and down":         {candidates{failure: down}, "app:1", "by itself: down"},
		"new, without the registry": {candidates{failure: down, node: pulled("a", before)}, "app:1@a", "has pulled"},
	} {
		c.name = "app:1"
		got, said, err := c.choose()
		if err != nil {
			said = err.Error()
		}
		if got.ref != c.want || !strings.Contains(said, c.says) || (said == "") != (c.says == "") {
			t.Errorf("%s: got %q and %q, want %q and %q", name, got.ref, said, c.want, c.says)
		}
	}
}

func TestUnknownImageNamesThoseOfTheNode(t *testing.T) {
	for name, near := range map[string]bool{"shop": true, "shpo:1": true, "redis": false} {
		var warnings strings.Builder
		change := ImageChange{Task: &swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: name}}, Resolve: ResolveAlways}
		err := Daemon{APIClient: &cluster{}, Err: &warnings}.PinImage(t.Context(), change)
		if err != nil || strings.Contains(warnings.String(), "Did you mean shop:1") != near {
			t.Errorf("%s: %v, %q", name, err, warnings.String())
		}
	}
}
