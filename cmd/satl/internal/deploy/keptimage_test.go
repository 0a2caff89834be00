// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
)

func TestServiceWithDataKeepsItsImage(t *testing.T) {
	deployedAt := time.Unix(1e6, 0)
	ref := func(id string) pin { return pin{ref: "app:1@" + id} }
	pulled := func(id string, after time.Duration) *nodeImage {
		return &nodeImage{pin: ref(id), id: id, tagged: deployedAt.Add(after)}
	}
	old := &deployedImage{pin: ref("old"), id: "old", since: deployedAt}
	service := func(key string) *use {
		return &use{key: key, before: &swarm.Service{ID: key}, deployed: old, mayKeep: true}
	}
	with := func(u *use, change func(*use)) *use { change(u); return u }
	job := func(key string) *use { return with(service(key), func(u *use) { u.runsOnce = true }) }
	created := func(volume string) *use {
		mounts := []api.Mount{{Type: api.MountTypeVolume, Source: volume, Target: "/data"}}
		return &use{key: "db", mayKeep: true, declared: traits.Describe(traits.Spec{Mounts: mounts}, traits.Seen{})}
	}
	for name, c := range map[string]struct {
		node *nodeImage
		uses []*use
		want string
	}{
		"only the one with data":        {pulled("old", -time.Hour), []*use{service("db"), service("web")}, "old new"},
		"on a node without the image":   {nil, []*use{service("db")}, "old"},
		"beside an earlier pull":        {pulled("older", -time.Hour), []*use{service("db")}, "old"},
		"after a pull":                  {pulled("new", time.Hour), []*use{service("db")}, "new"},
		"after a pull and another push": {pulled("between", time.Hour), []*use{service("db")}, "between"},
		"on request":                    {nil, []*use{with(service("db"), func(u *use) { u.mayKeep = false })}, "new"},
		"with its migration":            {nil, []*use{job("migrate"), service("db")}, "old old"},
		"a job of a service without":    {nil, []*use{job("db"), service("web")}, "new new"},
		"a job on its own":              {nil, []*use{job("db")}, "old"},
		"after down":                    {pulled("old", 0), []*use{created("rows")}, "old"},
		"after down, without data":      {pulled("old", 0), []*use{created("empty")}, "new"},
		"after down, beside a newer one": {pulled("old", -time.Hour), []*use{with(created("rows"), func(u *use) {
			u.deployed = &deployedImage{pin: ref("new"), id: "new", since: deployedAt}
		})}, "old"},
		"at its first deploy": {nil, []*use{created("rows")}, "new"},
		"deployed without a digest": {pulled("old", -time.Hour), []*use{with(service("db"), func(u *use) {
			u.deployed = &deployedImage{pin: pin{ref: "app:1"}, id: "old", since: deployedAt}
		})}, "old"},
	} {
		var warnings strings.Builder
		onlyDBHasData := func(_ context.Context, _, path string, _, out any) error {
			switch out := out.(type) {
			case *satl.Service:
				out.HasData = new(path == "/services/db")
			case *[]volumeapi.Volume:
				*out = make([]volumeapi.Volume, 1)
				(*out)[0].Name = "rows"
			}
			return nil
		}
		q := &search{daemon: Daemon{Call: onlyDBHasData, Err: &warnings}, name: "app:1", node: c.node, registry: new(ref("new")), uses: c.uses, compose: true}
		for _, u := range q.uses {
			u.asks, u.task = true, &swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}
		}
		if err := q.decideKeeping(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := q.apply(); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, u := range q.uses {
			got = append(got, digestOf(u.task.ContainerSpec.Image))
		}
		saysSo := strings.Contains(warnings.String(), "satl compose pull db")
		if strings.Join(got, " ") != c.want || saysSo == strings.HasPrefix(c.want, "new") {
			t.Errorf("%s: got %v, want %s; the warnings are %q", name, got, c.want, warnings.String())
		}
	}
}
