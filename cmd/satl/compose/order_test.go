// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"reflect"
	"testing"

	stacktypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
)

const orderedFile = `services:
  web:
    image: app
    ports: ["80:80"]
    links: ["cache:redis"]
    depends_on:
      db: {condition: service_healthy, restart: true}
      migrate: {condition: service_completed_successfully}
      tool: {condition: service_completed_successfully, required: false}
  migrate: {image: app, depends_on: [db]}
  seed: {image: app}
  tool: {image: app, restart: always, profiles: [debug], depends_on: {seed: {condition: service_completed_successfully}}}
  cache: {image: app}
  db: {image: app}
`

func TestDependenciesWhateverIsSelected(t *testing.T) {
	want := map[string]string{
		"web": "cache:service_started:true,db:service_healthy:true,migrate:service_completed_successfully:false," +
			"tool:service_completed_successfully:false:optional",
		"migrate": "db:service_started:false",
		"tool":    "seed:service_completed_successfully:false",
	}
	first := map[string]stacktypes.ServiceConfig{}
	for _, c := range []struct{ profiles, services string }{{}, {"debug", ""}, {"", "web"}, {"", "migrate"}, {"", "db,seed"}, {"", "tool"}} {
		p, warnings, err := load(t, Options{Name: "shop", Profiles: list(c.profiles)}, files{"compose.yaml": orderedFile}, list(c.services)...)
		if err != nil || warnings != "" {
			t.Fatal(err, warnings)
		}
		for _, s := range p.Stack.Services {
			if got := s.Deploy.Labels[depends.LabelCompose]; got != want[s.Name] {
				t.Errorf("%+v: %s depends on %s", c, s.Name, got)
			}
			if got := facts.IsMigration(s.Deploy.Labels); got != (s.Name == "migrate" || s.Name == "seed") {
				t.Errorf("%+v: %s is a migration: %t", c, s.Name, got)
			}
			if before, seen := first[s.Name]; !seen {
				first[s.Name] = s
			} else if !reflect.DeepEqual(before, s) {
				t.Errorf("%+v: got %+v, want %+v", c, s, before)
			}
		}
	}
	if got := first["web"].Deploy.Labels[depends.LabelAfter]; got != "db" {
		t.Errorf("web starts after %q", got)
	}
}

func TestOnlyPlainServicesMayEnd(t *testing.T) {
	p, _, err := load(t, Options{Profiles: []string{"debug"}}, files{"compose.yaml": orderedFile})
	if err != nil {
		t.Fatal(err)
	}
	for name, s := range p.model.Services {
		var spec swarm.ServiceSpec
		p.allowEnd(s, &spec)
		if mayEnd := facts.OfRequest(&spec).MayComplete; mayEnd != (name == "cache") {
			t.Errorf("%s may end: %t", name, mayEnd)
		}
	}
}
