// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/executor/internal/spec"
	"satld/executor/internal/stop"
	"satld/healthcheck"
	"satld/internal/host/sockets"
	"satld/network"
	"satld/traffic"
)

// stopSteps returns the steps of a stop in the journal, up to the first signal.
func stopSteps(b *bench) string {
	var steps []string
	for _, l := range b.j.all() {
		if verb, _, _ := strings.Cut(l, " "); slices.Contains([]string{"withdraw", "stage", "confirm", "kill"}, verb) {
			if steps = append(slices.Compact(steps), l); verb == "kill" {
				break
			}
		}
	}
	return strings.Join(steps, ", ")
}

func TestStagesOfStop(t *testing.T) {
	for name, tc := range map[string]struct {
		stop func(context.Context, exec.Controller) error
		want string
	}{
		"planned": {
			func(ctx context.Context, c exec.Controller) error { return c.Shutdown(ctx) },
			"stage draining, withdraw, confirm, stage handed-over, confirm, kill 15",
		},
		"killed": {
			func(ctx context.Context, c exec.Controller) error { return c.Terminate(ctx) },
			"stage handed-over, withdraw, kill 9",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			_, c := running(t, b, nil, nil)
			if err := tc.stop(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if got := stopSteps(b); got != tc.want {
				t.Errorf("%s: %s; want %s", name, got, tc.want)
			}
		})
	}
}

func TestUnhealthyTaskIsHandedOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), nil)
		bad.Store(true)
		if err := c.Wait(t.Context()); err == nil {
			t.Error("an unhealthy task did not fail")
		}
		if got, want := stopSteps(b), "stage handed-over, withdraw, kill 15"; got != want {
			t.Errorf("%s; want %s", got, want)
		}
	})
}

// A failed task in an overlay network keeps its interface until the other nodes have taken its
// address over. A node that does not answer delays the report by stop.TakeoverLimit.
func TestFailedTaskAwaitsOtherNodes(t *testing.T) {
	id := taskContainerID("task1")
	for _, failure := range []struct {
		crash bool
		grace time.Duration
	}{{false, 2 * time.Second}, {true, 2 * time.Second}, {true, 0}} {
		for needs, want := range map[time.Duration]time.Duration{300 * time.Millisecond: 300 * time.Millisecond, time.Hour: stop.TakeoverLimit} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, func(b *bench) { b.nets = &fakeNetworks{j: b.j} })
				defer b.close()
				bad := failingSwitch(b)
				task := webTask(everySecond(1))
				task.Spec.GetContainer().StopGracePeriod = gogotypes.DurationProto(failure.grace)
				c := prepared(t, b, task)
				if err := c.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				b.nets.overlays = map[string]network.Network{"n": {ID: "n", VNI: 1}}
				b.traffic.peersNeed = needs
				if bad.Store(!failure.crash); failure.crash {
					b.rt.end(id, 1)
				}
				for b.traffic.serving(id) {
					time.Sleep(time.Millisecond)
					synctest.Wait()
				}
				withdrawn := time.Now()
				if err := c.Wait(t.Context()); err == nil {
					t.Error("the task did not fail")
				}
				if took := time.Since(withdrawn); (took - want).Abs() > time.Millisecond {
					t.Errorf("%+v: ended %v after its withdrawal, want %v", failure, took, want)
				}
				synctest.Wait()
				if confirmed, detached := b.j.at("confirm"), b.j.at("detach "+id); confirmed < 0 || detached < confirmed {
					t.Errorf("%+v: wrong order: %q", failure, b.j.all())
				}
			})
		}
	}
}

func TestPlainContainerHasNoStages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		if got, want := stopSteps(b), "withdraw, kill 15"; got != want {
			t.Errorf("%s; want %s", got, want)
		}
	})
}

// The next daemon has the stage before it first writes the packet filter.
func TestNextDaemonPublishesStage(t *testing.T) {
	for at, want := range map[time.Duration]traffic.Stage{time.Second: traffic.Draining, 4 * time.Second: traffic.HandedOver} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			b.rt.ignoreTerm = true
			_, c := running(t, b, nil, drainOf("3s"))
			ctx, cancel := context.WithTimeout(t.Context(), at)
			defer cancel()
			if err := c.Shutdown(ctx); err == nil {
				t.Fatal("the stop has ended too early")
			}
			b.close()
			clear(b.traffic.backends)
			b.open()
			defer b.close()
			if got := b.traffic.backend(taskContainerID("task1")).Stage; got != want {
				t.Errorf("after %v the stage is %q, want %q", at, got, want)
			}
		})
	}
}

var (
	neighbour = netip.MustParseAddrPort("10.0.0.9:40000") // in the network of fakeNetworks
	thisNode  = netip.MustParseAddrPort("10.0.0.1:40000")
	outsider  = netip.MustParseAddrPort("192.0.2.1:40000")
)

// usage returns a task's sockets at a time since the start of its stop.
type usage func(at time.Duration) sockets.Sample

func withConns(conns ...sockets.Conn) sockets.Sample { return sockets.Sample{Conns: conns} }

// usedBefore is a connection that was last used some time before the stop.
func usedBefore(c sockets.Conn, before time.Duration) usage {
	return func(at time.Duration) sockets.Sample {
		c := c
		c.Idle = at + before
		return withConns(c)
	}
}

// requests is a client that connects at each interval, until the given time.
func requests(from netip.AddrPort, interval, until time.Duration) usage {
	return func(at time.Duration) sockets.Sample {
		n := min(at, until) / interval
		s := withConns(sockets.Conn{Remote: from, Inbound: true, Closed: true, Idle: at - n*interval})
		s.Accepted = 100 + uint64(n)
		return s
	}
}

// inUse starts a task without ports, beside another one of its service that serves.
func inUse(t *testing.T, use usage, labels map[string]string, with ...func(*bench)) (*bench, exec.Controller) {
	t.Helper()
	b := newBench(t, with...)
	task := webTask(nil)
	task.Endpoint, task.ServiceAnnotations.Labels = nil, labels
	c := prepared(t, b, task)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	b.traffic.backends["other"] = traffic.Backend{ServiceID: task.ServiceID, Serving: true, Process: true}
	begun := time.Now()
	b.nets.sockets = func() (sockets.Sample, error) { return use(time.Since(begun)), nil }
	return b, c
}

// timeToStop stops a task, and returns how long that took.
func timeToStop(t *testing.T, c exec.Controller) time.Duration {
	t.Helper()
	begun := time.Now()
	if err := c.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	return time.Since(begun)
}

func TestDrainFollowsClients(t *testing.T) {
	const s = time.Second
	keptAlive := sockets.Conn{Remote: outsider, Inbound: true}
	for name, tc := range map[string]struct {
		use    usage
		labels map[string]string
		want   time.Duration
	}{
		"no connections": {use: func(time.Duration) sockets.Sample { return sockets.Sample{Accepted: 7} }, want: stop.WatchTime},
		"outgoing traffic": {use: func(time.Duration) sockets.Sample {
			return withConns(sockets.Conn{Remote: neighbour, Unsent: 9, Unanswered: true})
		}},
		"idle keep-alive":    {use: usedBefore(keptAlive, 4*s)},
		"client's last word": {use: usedBefore(sockets.Conn{Remote: neighbour, Inbound: true, Unanswered: true}, time.Minute)},
		"recent keep-alive":  {use: usedBefore(keptAlive, s), want: 2 * s},
		"until the TTL ends": {use: requests(neighbour, 10*time.Millisecond, 5*s), want: 8 * s},
		"every two seconds":  {use: requests(neighbour, 2*s, 14*s), want: 17 * s},
		"from this node":     {use: requests(thisNode, s, 5*s), want: 8 * s},
		"never leaves":       {use: requests(neighbour, s, time.Hour), want: healthcheck.DrainBound + stop.SettleQuiet},
		"download": {use: func(time.Duration) sockets.Sample {
			return withConns(sockets.Conn{Remote: outsider, Inbound: true, Unsent: 1, Idle: time.Minute})
		}, want: healthcheck.DrainBound + stop.SettleLimit},
		"slow request": {use: func(at time.Duration) sockets.Sample {
			if at < 5*s {
				return withConns(sockets.Conn{Remote: neighbour, Inbound: true, Unanswered: true, Idle: at + 4*s})
			}
			return sockets.Sample{}
		}, want: 5 * s},
		"datagrams": {use: func(at time.Duration) sockets.Sample {
			return sockets.Sample{Datagrams: 1 + uint64(min(at, 4*s)/(s/2))}
		}, want: 7*s + stop.WatchTime},
		"fixed, idle": {use: usedBefore(keptAlive, time.Minute), labels: drainOf("30s"), want: 30 * s},
		"fixed, busy": {use: requests(neighbour, s, time.Hour), labels: drainOf("2s"), want: 2*s + stop.SettleQuiet},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, c := inUse(t, tc.use, tc.labels)
			defer b.close()
			if took := timeToStop(t, c); took != tc.want {
				t.Errorf("%s: stopped after %v, want %v", name, took, tc.want)
			}
		})
	}
}

// A task in use stops at once if waiting would help no client.
func TestDrainDoesNotFollow(t *testing.T) {
	for name, change := range map[string]func(*bench){
		"no other task serves": func(b *bench) { b.traffic.backends["other"] = traffic.Backend{ServiceID: "service1", Process: true} },
		"sockets are unknown": func(b *bench) {
			b.nets.sockets = func() (sockets.Sample, error) { return sockets.Sample{}, errors.ErrUnsupported }
		},
		"network of the host": func(b *bench) {
			c, _ := b.node.taskExecutor.registry.byID(taskContainerID("task1"))
			c.change(func(r *Record) { r.Host = true })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, c := inUse(t, requests(neighbour, time.Second, time.Hour), nil)
			defer b.close()
			change(b)
			if took := timeToStop(t, c); took != 0 {
				t.Errorf("%s: stopped after %v", name, took)
			}
		})
	}
}

func TestClientsStopDoesNotFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := inUse(t, requests(neighbour, time.Second, time.Hour), nil)
		defer b.close()
		begun := time.Now()
		if err := b.node.Stop(t.Context(), "web.1", nil, ""); err != nil || time.Since(begun) != stop.SettleQuiet {
			t.Errorf("Stop returned %v after %v", err, time.Since(begun))
		}
	})
}

// The next daemon continues the drain for a client that leaves no closed sockets, within the same bound.
func TestNextDaemonFollowsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := inUse(t, func(at time.Duration) sockets.Sample {
			if at == 0 {
				return withConns(sockets.Conn{Remote: neighbour, Inbound: true})
			}
			return sockets.Sample{Accepted: uint64(at / time.Second)}
		}, nil)
		begun := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 7*time.Second)
		defer cancel()
		if err := c.Shutdown(ctx); err == nil {
			t.Fatal("the stop has ended too early")
		}
		b.close()
		b.open()
		defer b.close()
		<-b.rt.process(taskContainerID("task1")).done
		if took := time.Since(begun); took != healthcheck.DrainBound+stop.SettleQuiet {
			t.Errorf("stopped after %v", took)
		}
	})
}

func TestProbesAreNoClients(t *testing.T) {
	task := webTask(everySecond(1))
	task.Endpoint = nil
	given := task.Spec.GetContainer()
	given.Healthcheck.Test, given.Labels = nil, map[string]string{"satl.health.tcp": "80"}
	rec, err := spec.TaskRecord(task, given)
	if err != nil {
		t.Fatal(err)
	}
	for interval, want := range map[time.Duration]bool{time.Second: false, time.Second / 2: true} {
		var s sockets.Sample
		for idle := time.Duration(0); idle < time.Minute; idle += interval {
			s.Conns = append(s.Conns, sockets.Conn{Remote: thisNode, Inbound: true, Closed: true, Idle: idle})
		}
		// Without a drain time, the third action looks at the sockets.
		state, now := stop.State{Target: stop.Target{Networks: new(fakeNetworks).Attachments(""), Ignored: ignoredConns(rec)}}, time.Now()
		for _, e := range []stop.Event{stop.Order{Planned: true, Follow: true}, stop.Done{}, stop.Done{}, stop.Sample{Sample: s, Served: true}} {
			state, _ = stop.Step(state, e, now)
		}
		if got := state.InUse; got != want {
			t.Errorf("a connection every %v, with a probe every second: in use is %t", interval, got)
		}
	}
}

// pf would reset a direct connection that has been silent during the drain.
func TestHandOverWithPF(t *testing.T) {
	silent := sockets.Conn{Remote: neighbour, Inbound: true}
	for name, tc := range map[string]struct {
		use  usage
		want bool
	}{
		"silent":             {usedBefore(silent, time.Minute), false},
		"used in the drain":  {usedBefore(silent, -time.Second), true},
		"through a redirect": {usedBefore(sockets.Conn{Remote: outsider, Inbound: true}, time.Minute), true},
		"new ones arrive": {func(at time.Duration) sockets.Sample {
			s := usedBefore(silent, time.Minute)(at)
			s.Accepted = uint64(at / time.Second)
			return s
		}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, c := inUse(t, tc.use, drainOf("10s"), func(b *bench) { b.jails = true })
			defer b.close()
			timeToStop(t, c)
			if steps := stopSteps(b); strings.Contains(steps, "handed-over") != tc.want {
				t.Errorf("%s: %s", name, steps)
			}
		})
	}
}
