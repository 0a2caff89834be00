// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

func (b *bench) shutDown(limit time.Duration) (took time.Duration) {
	b.t.Helper()
	begun := time.Now()
	b.node.BeginShutdown()
	if err := b.node.StopAll(b.t.Context(), begun.Add(limit)); err != nil {
		b.t.Fatal(err)
	}
	return time.Since(begun)
}

// A shutdown is no client's stop. The next daemon applies the restart policies, with or without a boot.
func TestShutdownKeepsRestartPolicies(t *testing.T) {
	for policy, want := range map[container.RestartPolicyMode]State{"always": Running, "unless-stopped": Running, "no": Exited} {
		for _, boot := range []string{"first", "second"} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, func(b *bench) { b.boot = "first" })
				p := startWithPolicy(t, b, policy, 0)
				b.shutDown(time.Minute)
				time.Sleep(time.Hour)
				if b.record(p.id).State.Live() {
					t.Errorf("%s: the container runs after the shutdown", policy)
				}
				if err := b.node.Start(t.Context(), p.id); want == Exited && !errors.Is(err, errShuttingDown) {
					t.Errorf("%s: a start returns %v", policy, err)
				}
				b.close()
				b.boot = boot
				b.open()
				defer b.close()
				synctest.Wait()
				p.is(want, 0)
			})
		}
	}
}

// A task is stopped as usual, but within the limit. Even a job that exits with 0 has not completed.
func TestShutdownStopsTask(t *testing.T) {
	for _, c := range []struct {
		job         bool
		limit, took time.Duration
		steps       string
	}{
		{false, time.Minute, 11 * time.Second, "command, kill 15, kill 9"},
		{false, 10 * time.Second, 8 * time.Second, "command, kill 15, kill 9"},
		{true, time.Minute, 2 * time.Second, "command, kill 15"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			task, ctl := commanded(t, b, nil, time.Second, 0)
			if c.job {
				task.JobIteration, b.rt.ignoreTerm = new(api.Version), false
			}
			if took := b.shutDown(c.limit); took != c.took || commandSteps(b) != c.steps {
				t.Errorf("%+v: took %v: %s", c, took, commandSteps(b))
			}
			if err := ctl.Wait(t.Context()); err == nil || err.Error() != condition.TextMachineRestarted {
				t.Errorf("%+v: the task ends with %v", c, err)
			}
		})
	}
}

func TestShutdownStopsClientsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.ignoreTerm = true
		var ids []string // clients first
		run := func(name string, labels map[string]string) {
			id, _, err := b.node.Create(t.Context(), CreateRequest{Name: name, Config: &container.Config{Image: "app:1", Labels: labels}})
			if err := errors.Join(err, b.node.Start(t.Context(), id)); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, id)
		}
		run("shop-web", map[string]string{dockerlabel.ComposeProject: "shop", dockerlabel.ComposeService: "web", depends.LabelCompose: "x:service_started:false,db:service_healthy:true"})
		run("shop-db", map[string]string{dockerlabel.ComposeProject: "shop", dockerlabel.ComposeService: "db"})
		for _, labels := range []map[string]string{
			{"": "edge", depends.LabelCompose: "gone:service_healthy:false:optional,proxy:service_started:false"},
			{"": "proxy", depends.LabelAfter: "api"}, {"": "api", "satl.health.requires": "store"}, {"": "store"},
		} {
			task := webTask(nil)
			task.ID, task.ServiceAnnotations = labels[""], api.Annotations{Name: labels[""], Labels: labels}
			if err := prepared(t, b, task).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, swarmspec.ContainerID(task.ID))
		}
		b.shutDown(time.Minute)
		for _, chain := range [][]string{ids[:2], ids[2:]} {
			for i, id := range chain[1:] {
				if client, server := b.record(chain[i]), b.record(id); server.StopBy.Add(-server.StopGrace).Before(client.Finished) {
					t.Errorf("%s got its signal before %s had ended", server.Name, client.Name)
				}
			}
		}
		if slices.ContainsFunc(ids, func(id string) bool { return b.record(id).State.Live() }) {
			t.Error("a container still runs")
		}
	})
}

// A task that is assigned during a shutdown neither starts nor fails.
func TestShutdownStartsNoTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		ctl := prepared(t, b, webTask(nil))
		b.shutDown(time.Minute)
		if loop.Wait(t.Context(), loop.Go(func() { _ = ctl.Start(t.Context()) }), time.Hour) || len(b.rt.created()) > 0 {
			t.Errorf("Start has returned, or created %v", b.rt.created())
		}
	})
}

// A drain outlasts the daemon, which may find no leader. A shutdown does not.
func TestOutOfService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		if err := b.node.Configure(t.Context(), &api.Node{Spec: api.NodeSpec{Availability: api.NodeAvailabilityDrain}}); err != nil {
			t.Fatal(err)
		}
		b.shutDown(time.Minute)
		got := []string{b.node.OutOfService()}
		b.close()
		b.open()
		defer b.close()
		got = append(got, b.node.OutOfService())
		if err := b.node.Configure(t.Context(), new(api.Node)); err != nil {
			t.Fatal(err)
		}
		if got = append(got, b.node.OutOfService()); !slices.Equal(got, []string{"the node is shutting down", "the node is drained", ""}) {
			t.Errorf("got %q", got)
		}
	})
}
