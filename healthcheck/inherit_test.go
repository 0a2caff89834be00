// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/swarmkit/v2/api"
)

// inherited resolves a spec as a node does.
func inherited(spec Spec, image *v1.HealthConfig) (Policy, error) {
	spec, err := spec.WithImage(image)
	if err != nil {
		return Policy{}, err
	}
	return Resolve(spec)
}

func TestWithImage(t *testing.T) {
	bare := &v1.HealthConfig{Test: []string{"CMD", "image"}}
	full := &v1.HealthConfig{Test: bare.Test, Interval: 2 * sec, Timeout: 4 * sec, StartPeriod: time.Hour, Retries: 7}
	test := func(args ...string) *container.HealthConfig { return &container.HealthConfig{Test: args} }
	const noProbe, lacks = "[] 0s 0s 0 0s", "the image has no HEALTHCHECK"
	for _, c := range []struct {
		labels string
		spec   Spec
		image  *v1.HealthConfig
		want   string // command, interval, timeout, retries and start period; or a part of the error
	}{
		{"", Spec{}, full, noProbe},
		{"inherit=true", Spec{}, bare, "[image] 30s 30s 3 0s"},
		{"inherit=true", Spec{TargetPort: 80}, bare, "[image] 5s 3s 2 0s"},
		{"inherit=true", Spec{TargetPort: 80, Healthcheck: test("")}, full, "[image] 2s 4s 7 1h0m0s"},
		{"inherit=true", Spec{Healthcheck: &container.HealthConfig{Retries: 1}}, full, "[image] 2s 4s 1 1h0m0s"},
		{"inherit=true", Spec{Healthcheck: test("CMD", "own")}, full, "[own] 2s 4s 7 1h0m0s"},
		{"inherit=true unroute-after=9 start-limit=1m", Spec{}, full, "[image] 2s 4s 9 0s"},
		{"inherit=true replace-after=20s", Spec{}, full, "[image] 2s 4s 7 1h0m0s"},
		{"inherit=true replace-after=2", Spec{}, full, "fewer than the 7"},
		{"inherit=true profile=gate", Spec{}, full, "[image] 2s 4s 7 0s"},
		{"inherit=true profile=automatic", Spec{TargetPort: 80}, full, "[image] 10s 5s 5 0s"},
		{"inherit=true profile=off", Spec{}, nil, noProbe},
		{"inherit=true", Spec{}, nil, lacks},
		{"inherit=true", Spec{}, &v1.HealthConfig{Test: []string{"NONE"}}, lacks},
		{"inherit=true", Spec{Container: true}, nil, lacks},
		{"inherit=true", Spec{Container: true, TargetPort: 80}, bare, "[image] 30s 30s 3 0s"},
		{"inherit=false", Spec{Container: true}, full, noProbe},
		{"unroute-after=9", Spec{Container: true}, full, "[image] 2s 4s 9 1h0m0s"},
	} {
		c.spec.Labels = labelsOf(c.labels)
		if _, err := Resolve(c.spec); err != nil && !c.spec.Container {
			t.Errorf("%s: a manager without the image refuses it: %v", c.labels, err)
		}
		if _, applied := TightenSpec(c.spec.Healthcheck, c.spec.Labels); applied != "" {
			t.Errorf("%s: the stored spec hides the image's values with %s", c.labels, applied)
		}
		p, err := inherited(c.spec, c.image)
		s := p.Settings
		if got := fmt.Sprint(s.Argv, s.Interval, s.Timeout, s.Retries, s.StartPeriod); err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %+v: %s, %v; want %s", c.labels, c.spec, got, err, c.want)
		}
	}
	if _, err := Resolve(Spec{Healthcheck: test("NONE"), Labels: labelsOf("inherit=true")}); err == nil || !strings.Contains(err.Error(), `"NONE", which contradicts `+LabelInherit) {
		t.Errorf("with NONE: %v", err)
	}
}

// Managers learn the time for a start from the node, if the image makes it longer.
func TestLongStart(t *testing.T) {
	task := &api.Task{Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Labels: labelsOf("inherit=true")}}}}
	for _, period := range []time.Duration{0, time.Hour} {
		p, err := inherited(SpecOf(task), &v1.HealthConfig{Test: []string{"CMD", "x"}, StartPeriod: period})
		task.Status.Err = LongStart(task, p)
		if got := ReportedStart(task); err != nil || period == 0 && task.Status.Err != "" || period > 0 && got != p.StartTimeout {
			t.Errorf("start period %v: %q is %v, want %v; %v", period, task.Status.Err, got, p.StartTimeout, err)
		}
	}
}

func TestInheritAsDocker(t *testing.T) {
	for image, want := range map[*v1.HealthConfig][2]time.Duration{
		nil:                             {},
		{Test: []string{"CMD", "true"}}: {30 * time.Second, 90 * time.Second},
		{Test: []string{"CMD", "true"}, Interval: time.Minute, Retries: 5}: {time.Minute, 5 * time.Minute},
		{Test: []string{"CMD", "true"}, StartPeriod: time.Hour}:            {30 * time.Second, time.Hour + 90*time.Second},
	} {
		spec, err := Spec{Labels: map[string]string{LabelInherit: "docker"}, TargetPort: 80}.WithImage(image)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Resolve(spec); err != nil || [2]time.Duration{p.Settings.Interval, p.Settings.rules().DockerStart(0)} != want {
			t.Errorf("image %v: %+v, %v; want the interval and time to start %v", image, p, err, want)
		}
	}
}
