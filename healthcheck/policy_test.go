// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"reflect"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

// TestResolve checks what a policy says besides its settings.
func TestResolve(t *testing.T) {
	command := &container.HealthConfig{Test: []string{"CMD", "x", "y"}, Interval: 9 * sec}
	for _, c := range []struct {
		hc     *container.HealthConfig
		labels string
		port   uint16
		want   Policy // Settings apart
	}{
		{hc: command, want: Policy{Probed: true, GatesRunning: true, UnrouteAfter: 3, ReplaceAfter: 3,
			FirstProbe: 5 * sec, StartTimeout: 117 * sec, Text: "exit code 0 of: x y",
			Shown: &container.HealthConfig{Test: command.Test, Interval: 9 * sec, Timeout: 30 * sec, Retries: 3, StartInterval: 5 * sec}}},
		{labels: "http=/x profile=automatic", port: 8080, want: Policy{Probed: true, GatesRunning: true, UnrouteAfter: 5, ReplaceAfter: 30,
			FirstProbe: 10 * sec, StartTimeout: 615 * sec, Text: "GET /x on port 8080, 200-399 passes",
			Shown: &container.HealthConfig{Interval: 10 * sec, Timeout: 5 * sec, Retries: 5, StartInterval: 10 * sec}}},
		{labels: "http=/x port=9 profile=gate", port: 8080, want: Policy{Probed: true, GatesRunning: true, UnrouteAfter: 3, ReplaceAfter: 3,
			FirstProbe: 3 * sec, StartTimeout: 181 * sec, Text: "GET /x on port 9, 200 passes",
			Shown: &container.HealthConfig{Interval: 30 * sec, Timeout: 30 * sec, Retries: 3, StartInterval: 3 * sec}}},
		{labels: "tcp=5 profile=manual first=0s action=unroute", want: Policy{Probed: true, GatesRunning: true, UnrouteAfter: 5,
			StartTimeout: 605*sec + AtOnce, Text: "a connection to port 5 opens",
			Shown: &container.HealthConfig{Interval: 10 * sec, Timeout: 5 * sec, Retries: 5, StartInterval: 10 * sec}}},
		{labels: "file=/x action=none", want: Policy{Probed: true, FirstProbe: 5 * sec, Text: "status file /x says healthy and is fresh",
			Shown: &container.HealthConfig{Interval: 30 * sec, Timeout: 30 * sec, Retries: 3, StartInterval: 5 * sec}}},
		{labels: "http=/x profile=off", want: Policy{}},
		{},
	} {
		got, err := Resolve(Spec{Healthcheck: c.hc, Labels: labelsOf(c.labels), TargetPort: c.port})
		if err != nil || got.Probed == reflect.DeepEqual(got.Settings, Settings{}) {
			t.Errorf("%q: %+v, %v", c.labels, got, err)
		}
		if got.Settings = (Settings{}); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q:\n got %+v\nwant %+v", c.labels, got, c.want)
		}
	}
	_, err := Resolve(Spec{Labels: labelsOf("http=/x")})
	checkField(t, err, LabelPrefix+"http.port", "publishes no port")
}

// TestSpecOf checks that a task in the store has the probe of its spec.
func TestSpecOf(t *testing.T) {
	seconds := func(n int64) *gogotypes.Duration { return &gogotypes.Duration{Seconds: n} }
	task := func(hc *api.HealthConfig, e *api.Endpoint) *api.Task {
		return &api.Task{Endpoint: e, Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{
			Container: &api.ContainerSpec{Healthcheck: hc, Labels: map[string]string{"a": "b"}}}}}
	}
	ports := func(targets ...uint32) (out []*api.PortConfig) {
		for _, target := range targets {
			out = append(out, &api.PortConfig{TargetPort: target})
		}
		return out
	}
	labels := map[string]string{"a": "b"}
	for _, c := range []struct {
		task *api.Task
		want Spec
	}{
		{&api.Task{}, Spec{}},
		{task(nil, nil), Spec{Labels: labels}},
		{task(nil, &api.Endpoint{Ports: ports(5, 6)}), Spec{Labels: labels, TargetPort: 5}},
		{task(nil, &api.Endpoint{Ports: ports(5, 6), Spec: &api.EndpointSpec{Ports: ports(6, 5)}}), Spec{Labels: labels, TargetPort: 6}},
		{task(&api.HealthConfig{Test: []string{"CMD", "x"}, Interval: seconds(1), Timeout: seconds(2), Retries: 3, StartPeriod: seconds(4), StartInterval: seconds(5)}, nil),
			Spec{Labels: labels, Healthcheck: &container.HealthConfig{Test: []string{"CMD", "x"}, Interval: 1 * sec, Timeout: 2 * sec, Retries: 3, StartPeriod: 4 * sec, StartInterval: 5 * sec}}},
		{task(&api.HealthConfig{Interval: &gogotypes.Duration{Nanos: int32(time.Second)}}, nil), Spec{Labels: labels, Healthcheck: &container.HealthConfig{}}},
	} {
		if got := SpecOf(c.task); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v:\n got %+v\nwant %+v", c.task, got, c.want)
		}
	}
}
