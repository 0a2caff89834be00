// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// resolve returns the settings of a task.
func resolve(hc *container.HealthConfig, labels map[string]string) (s Settings, ok bool, warnings []string, err error) {
	return Spec{Healthcheck: hc, Labels: labels}.resolve()
}

// A container of `run` inherits what it does not set from its image, as in Docker (case clients-10).
func TestInherit(t *testing.T) {
	image := &v1.HealthConfig{Test: []string{"CMD", "image"}, Interval: time.Minute, Timeout: 2 * time.Second, StartPeriod: time.Hour, Retries: 7}
	whole := &container.HealthConfig{Test: image.Test, Interval: time.Minute, Timeout: 2 * time.Second, StartPeriod: time.Hour, Retries: 7}
	own := &container.HealthConfig{Test: []string{"CMD", "own"}, Retries: 1}
	for name, c := range map[string]struct {
		own    *container.HealthConfig
		image  *v1.HealthConfig
		labels map[string]string
		want   *container.HealthConfig
	}{
		"nothing":    {nil, nil, nil, nil},
		"image only": {nil, image, nil, whole},
		"own only":   {own, nil, nil, own},
		"both": {own, image, nil, &container.HealthConfig{
			Test: own.Test, Interval: time.Minute, Timeout: 2 * time.Second, StartPeriod: time.Hour, Retries: 1}},
		"timing only": {&container.HealthConfig{Interval: time.Second}, image, nil, &container.HealthConfig{
			Test: image.Test, Interval: time.Second, Timeout: 2 * time.Second, StartPeriod: time.Hour, Retries: 7}},
		"another profile": {nil, image, map[string]string{"satl.health.profile": "automatic"}, &container.HealthConfig{Test: image.Test}},
		"another probe":   {nil, image, map[string]string{"satl.health.tcp": "80"}, nil},
	} {
		if got := Inherit(c.own, c.image, c.labels); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
	none := &container.HealthConfig{Test: []string{"NONE"}}
	if p, err := Resolve(Spec{Healthcheck: Inherit(none, image, nil), Container: true}); err != nil || p.Probed {
		t.Errorf("NONE does not disable the image's probe: %+v, %v", p, err)
	}
}

// The timings of a container of `run` are Docker's: StartInterval applies only during StartPeriod.
func TestProbeTimesOfContainers(t *testing.T) {
	for _, c := range []struct {
		hc   container.HealthConfig
		want []int // seconds from the start to each probe, if all fail at once
	}{
		{container.HealthConfig{}, []int{30, 60, 90}},
		{container.HealthConfig{StartInterval: time.Second}, []int{30, 60, 90}},
		{container.HealthConfig{StartPeriod: 12 * time.Second}, []int{5, 10, 15, 45}},
		{container.HealthConfig{StartPeriod: 5 * time.Second, StartInterval: 2 * time.Second, Interval: 10 * time.Second}, []int{2, 4, 6, 16}},
	} {
		c.hc.Test = []string{"CMD", "x"}
		p, err := Resolve(Spec{Healthcheck: &c.hc, Container: true})
		if err != nil || p.GatesRunning || p.ReplaceAfter != 0 || p.UnrouteAfter != 0 {
			t.Fatalf("%+v: %+v, %v; want health that is only shown", c.hc, p, err)
		}
		started := time.Now()
		now, h := started, Health{}
		for _, want := range c.want {
			now = now.Add(stateOf(h, p.Settings, started).Delay())
			if got := int(now.Sub(started).Seconds()); got != want {
				t.Errorf("%+v: a probe after %d s, want %d", c.hc, got, want)
			}
			h = judged(h, p.Settings, started, Result{Start: now, End: now, ExitCode: 1})
		}
	}
}

// Labels change what follows from the health of a container of `run`. Those that make no sense for it
// are refused.
func TestLabelsOfContainers(t *testing.T) {
	for _, c := range []struct {
		labels string
		action Action
		wrong  string
	}{
		{"tcp=80", None, ""},
		{"http=/x", None, ""},
		{"tcp=80 action=unroute start-limit=5m", Unroute, ""},
		{"tcp=80 action=replace replace-after=5m", Replace, ""},
		{"tcp=80 profile=automatic", None, ""},
		{"http=/health profile=automatic action=replace", Replace, ""}, // the example in docs/reference/health/healthchecks.md
		{"tcp=80 profile=gate", 0, "is for rollouts of services"},
		{"tcp=80 start-limit=5m", 0, "satl.health.start-limit needs satl.health.action=replace or unroute"},
		{"tcp=80 replace-after=5m", 0, "satl.health.replace-after needs satl.health.action=replace"},
		{"tcp=80 http=/x", 0, "contradicts"},
	} {
		labels := map[string]string{}
		for _, l := range strings.Fields(c.labels) {
			name, value, _ := strings.Cut(l, "=")
			labels[LabelPrefix+name] = value
		}
		p, err := Resolve(Spec{Labels: labels, TargetPort: 80, Container: true})
		if c.wrong != "" {
			if err == nil || !strings.Contains(err.Error(), c.wrong) {
				t.Errorf("%s: unexpected error %v", c.labels, err)
			}
		} else if err != nil || !p.Probed || p.Settings.Action != c.action {
			t.Errorf("%s: %+v, %v", c.labels, p, err)
		}
	}
	if _, err := Resolve(Spec{Labels: map[string]string{"satl.health.http": "/"}, Container: true}); err == nil || !strings.Contains(err.Error(), "the container publishes no port") {
		t.Errorf("HTTP without a port: unexpected error %v", err)
	}
}
