// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/guess"
	"satld/internal/model/policy"
)

func TestAllowStart(t *testing.T) {
	probed := func(interval, start time.Duration) *swarm.ContainerSpec {
		return &swarm.ContainerSpec{Healthcheck: &container.HealthConfig{Test: []string{"CMD", "true"}, Interval: interval, StartPeriod: start}}
	}
	for name, c := range map[string]struct {
		file, deployed *swarm.ContainerSpec
		want           time.Duration
	}{
		"a long interval":     {probed(time.Minute, 0), nil, 0},
		"the default":         {probed(0, 0), nil, 0},
		"a short interval":    {probed(time.Second, 0), nil, 0},
		"its own period":      {probed(time.Minute, time.Second), nil, time.Second},
		"deployed with it":    {probed(time.Minute, 0), probed(time.Minute, 3*time.Minute), 3 * time.Minute},
		"deployed without it": {probed(time.Minute, 0), probed(time.Minute, 0), 0},
	} {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: c.file}}
		allowStart(spec, c.deployed)
		if got := guess.In(spec.Labels); got != (guess.Set{Times: true}) {
			t.Errorf("%s: the daemon reads %+v", name, got)
		}
		if got := c.file.Healthcheck.StartPeriod; got != c.want {
			t.Errorf("%s: start period %v, want %v", name, got, c.want)
		}
	}
}

func TestInheritedProbeKeepsItsTimes(t *testing.T) {
	inheriting := func(value string) *swarm.ContainerSpec {
		return &swarm.ContainerSpec{Labels: map[string]string{labelInherit: value}}
	}
	for _, c := range []struct {
		preset   string
		deployed *swarm.ContainerSpec
		want     string
	}{
		{"", nil, "auto"},
		{"", inheriting("auto"), "auto"},
		{"", inheriting("docker"), "docker"},
		{policy.Production, inheriting("docker"), "auto"},
		{policy.None, inheriting("auto"), "docker"},
	} {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: inheriting("docker")}}
		spec.Labels = map[string]string{policy.Label: c.preset}
		if shortenInherited(spec, c.deployed); spec.TaskTemplate.ContainerSpec.Labels[labelInherit] != c.want {
			t.Errorf("%q after %v: %v", c.preset, c.deployed, spec.TaskTemplate.ContainerSpec.Labels)
		}
	}
}

func TestAwaitedServiceInheritsItsProbe(t *testing.T) {
	const file = `services:
  db: {image: db}
  migrate: {image: app, deploy: {mode: replicated-job}}
  web: {image: app, depends_on: {db: {condition: service_healthy}, migrate: {condition: service_healthy}}}
`
	for _, selected := range [][]string{nil, {"db"}} {
		p, _, err := load(t, Options{}, files{"compose.yaml": file}, selected...)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range p.Stack.Services {
			if inherits := s.Labels["satl.health.inherit"] != ""; inherits != (s.Name == "db") {
				t.Errorf("up %s: %s inherits: %t", selected, s.Name, inherits)
			}
		}
	}
}
