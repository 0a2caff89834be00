// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
)

// startProbed starts a container of `run` that is probed every second.
func startProbed(t *testing.T, b *bench, labels map[string]string, policy container.RestartPolicyMode) string {
	t.Helper()
	host := withPolicy(policy, 0)
	host.PortBindings = nat.PortMap{"80/tcp": {{HostPort: "28080"}}}
	id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", HostConfig: host, Config: &container.Config{
		Image: "app:1", Labels: labels, Healthcheck: &container.HealthConfig{Test: []string{"CMD", "/probe"}, Interval: time.Second, Retries: 2},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.node.Start(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	return id
}

// The health of a container of `run` is only shown, as in Docker: it gets traffic from its start, and
// keeps it (case clients-10).
func TestHealthOfContainersIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		bad := failingSwitch(b)
		id := startProbed(t, b, nil, "")
		check := func(want taskhealth.Status) {
			t.Helper()
			synctest.Wait()
			if s := mustGet(t, b, "one"); s.Health == nil || s.Health.Status != want || s.State != Running || !b.traffic.serving(id) {
				t.Errorf("%v, serving %t, health %+v; want %v", s.State, b.traffic.serving(id), s.Health, want)
			}
		}
		check(healthcheck.Starting)
		time.Sleep(time.Second)
		check(healthcheck.Healthy)
		bad.Store(true)
		time.Sleep(2 * time.Second)
		check(healthcheck.Unhealthy)
		b.close()
		b.open()
		check(healthcheck.Starting)
		time.Sleep(3 * time.Second)
		check(healthcheck.Unhealthy)
	})
}

// The label satl.health.action makes health decide on traffic, and on restarts.
func TestActionsOfContainers(t *testing.T) {
	for _, action := range []string{"unroute", "replace"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			bad := failingSwitch(b)
			id := startProbed(t, b, map[string]string{"satl.health.action": action}, "on-failure")
			synctest.Wait()
			if b.traffic.serving(id) {
				t.Errorf("%s: the container serves before its first pass", action)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if !b.traffic.serving(id) {
				t.Errorf("%s: the container does not serve after a pass", action)
			}
			bad.Store(true)
			time.Sleep(2 * time.Second)
			synctest.Wait()
			want := map[string]State{"unroute": Running, "replace": Restarting}[action]
			if s := mustGet(t, b, "one"); s.State != want || b.traffic.serving(id) {
				t.Errorf("%s: the unhealthy container is %v, serving %t", action, s.State, b.traffic.serving(id))
			}
			bad.Store(false)
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if s := mustGet(t, b, "one"); s.State != Running || !b.traffic.serving(id) {
				t.Errorf("%s: after a pass the container is %v, serving %t", action, s.State, b.traffic.serving(id))
			}
			if err := b.node.Remove(t.Context(), id, true, false); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestHealthLabelsThatContainersRefuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		for label, want := range map[string]string{"satl.health.action=replace": "restart policy", "satl.health.nonsense=1": "unknown"} {
			name, value, _ := strings.Cut(label, "=")
			_, _, err := b.node.Create(t.Context(), CreateRequest{Config: &container.Config{
				Image: "app:1", Labels: map[string]string{name: value}, Healthcheck: &container.HealthConfig{Test: []string{"CMD", "x"}},
			}})
			if err == nil || !strings.Contains(err.Error(), want) || !cerrdefs.IsInvalidArgument(err) {
				t.Errorf("%s: unexpected error %v", label, err)
			}
		}
	})
}

// Clients that wait for a container to become healthy must see that it has a healthcheck, also
// between two runs.
func TestHealthWhileRestarting(t *testing.T) {
	p := &probes{monitor: healthcheck.NewMonitor(healthcheck.Options{})}
	for state, want := range map[State]bool{Created: false, Restarting: true, Exited: false} {
		c := newContainer(Record{State: state, Config: &container.Config{Healthcheck: &container.HealthConfig{Test: []string{"CMD", "true"}}}, HostConfig: &container.HostConfig{}})
		if h := p.health(c); (h != nil) != want || h != nil && h.Status != healthcheck.Starting {
			t.Errorf("%v: health %+v, want some: %v", state, h, want)
		}
	}
}
