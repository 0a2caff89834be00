// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/traffic"
	"satld/traffic/redirect"
)

// servingRecord returns the record of a serving container, with all fields that traffic depends
// on. change may change it.
func servingRecord(change func(*Record)) Record {
	r := Record{
		ID: "c1", Name: "web.1", TaskID: "t1", ServiceID: "s1", ServiceName: "web", Slot: 3,
		NotReadyNames: true, FailOpen: true, State: Running, Phase: record.PhaseServing,
		Config: &container.Config{}, HostConfig: &container.HostConfig{}, Endpoints: []Endpoint{{NetworkID: "net", Aliases: []string{"www"}, Ingress: true}},
		Ports: []redirect.Port{{HostIP: netip.MustParseAddr("10.0.0.1"), Published: 8080, Target: 80, Proto: "tcp"}},
	}
	if change != nil {
		change(&r)
	}
	return r
}

// TestBackend checks the backend that the traffic system gets for a container.
func TestBackend(t *testing.T) {
	b := newBench(t)
	defer b.close()
	at := b.nets.Attachments("c1")
	r := servingRecord(func(r *Record) {
		r.Endpoints[0].NetworkID = at[0].NetworkID
	})
	want := traffic.Backend{
		ContainerID: "c1", Name: "web.1", TaskID: "t1", ServiceID: "s1", ServiceName: "web", Slot: 3,
		NotReadyNames: true, FailOpen: true, Serving: true, Process: true,
		Ports: []redirect.Port{{Proto: "tcp", HostIP: netip.MustParseAddr("10.0.0.1"), Published: 8080, Target: 80}},
	}
	for i, a := range at {
		e := traffic.Endpoint{NetworkID: a.NetworkID, Addr: a.Addr.Addr()}
		if i == 0 {
			e.Aliases, e.Nameless = []string{"www"}, true
		}
		want.Endpoints = append(want.Endpoints, e)
	}
	if got := b.node.taskExecutor.backends.backend(r); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestChoiceExplainsWhyATaskDoesNotServe(t *testing.T) {
	b := newBench(t)
	defer b.close()
	unhealthy := func(r *Record) { r.Phase, r.Reason = record.PhaseUnhealthy, "unhealthy" }
	inPenalty := func(r *Record) { r.Failing, r.InPenalty = "503", true }
	failing := func(r *Record) { r.Failing = "503" }
	for _, c := range []struct {
		name          string
		task, sibling func(*Record)
		reason        condition.Reason
		replaced      bool
		why           string
	}{
		{"serves", nil, nil, condition.Picked, false, ""},
		{"ejected", failing, nil, condition.ReasonEjected, true, "ejected: 503"},
		{"in its penalty time", inPenalty, nil, condition.ReasonEjected, true, "ejected: it passes, but waits after repeated failures: 503"},
		{"unhealthy", unhealthy, nil, condition.ReasonUnhealthy, true, "withdrawn: unhealthy"},
		{"fails open", unhealthy, unhealthy, condition.Picked, false, "withdrawn: unhealthy"},
	} {
		whole := traffic.New(traffic.Config{})
		backends := *b.node.taskExecutor.backends
		backends.traffic = whole
		task, sibling := servingRecord(c.task), servingRecord(c.sibling)
		sibling.ID, sibling.TaskID = "c2", "t2"
		for _, r := range []Record{task, sibling} {
			if err := whole.Put(t.Context(), backends.backend(r)); err != nil {
				t.Fatal(err)
			}
		}
		if why := backends.notServing(task, nil, healthcheck.Settings{}); why != c.why {
			t.Errorf("%s: reason %q, want %q", c.name, why, c.why)
		}
		if got := backends.choice(task); got.Reason != c.reason || got.Replaced != c.replaced {
			t.Errorf("%s: choice %+v, want reason %q and replaced %v", c.name, got, c.reason, c.replaced)
		}
	}
}

// TestTrafficStatus covers Record.Condition: which containers get traffic,
// which may get it when the service fails open, and the reasons.
func TestTrafficStatus(t *testing.T) {
	b := newBench(t)
	defer b.close()
	begun := &healthcheck.Health{Log: []healthcheck.Result{{ExitCode: 1}}}
	begun.Failing.Count = 1
	for _, c := range []struct {
		name              string
		change            func(*Record)
		health            *healthcheck.Health
		serves, unhealthy bool
		why               string
	}{
		{"running", nil, nil, true, false, ""},
		{"starting, without a probe", func(r *Record) { r.Phase = record.PhaseStarting }, nil, false, false, "starting"},
		{"starting, with one", func(r *Record) { r.Phase = record.PhaseStarting }, begun, false, false, "starting (health: 1/3 probes failed)"},
		{"unrouted", func(r *Record) { r.Phase, r.Reason = record.PhaseUnhealthy, "unhealthy: x" }, nil, false, true, "withdrawn: unhealthy: x"},
		{"replaceable", func(r *Record) { r.Phase, r.Reason = record.PhaseReplaceable, "unhealthy: y" }, nil, false, true, "withdrawn: unhealthy: y; waiting to be replaced"},
		{"not ready", func(r *Record) { r.Unready = true }, nil, false, false, "withdrawn: not ready (task set so by an operator)"},
		{"not ready and unhealthy", func(r *Record) { r.Unready, r.Phase, r.Reason = true, record.PhaseUnhealthy, "unhealthy: x" }, nil, false, false, "withdrawn: unhealthy: x"},
		{"killed", func(r *Record) { r.Killed = true }, nil, false, false, "stopping"},
		{"stopping", func(r *Record) { r.Phase = record.PhaseStopping }, nil, false, false, "stopping"},
		{"stopping for its health", func(r *Record) { r.Phase, r.Reason = record.PhaseStopping, "unhealthy: y" }, nil, false, false, "stopping: unhealthy: y"},
		{"paused", func(r *Record) { r.State = Paused }, nil, false, false, "withdrawn: paused"},
		{"paused and unhealthy", func(r *Record) { r.State, r.Phase, r.Reason = Paused, record.PhaseUnhealthy, "unhealthy: x" }, nil, false, false, "withdrawn: paused"},
		{"ended", func(r *Record) { r.State = Exited }, nil, false, false, Exited.String()},
	} {
		r := servingRecord(c.change)
		m := b.node.taskExecutor.backends.backend(r)
		if m.Serving != c.serves || m.Unhealthy != c.unhealthy || m.Process != r.State.Live() {
			t.Errorf("%s: wrong backend %+v", c.name, m)
		}
		if why := b.node.taskExecutor.backends.notServing(r, c.health, healthcheck.Settings{Retries: 3, Interval: time.Second}); why != c.why {
			t.Errorf("%s: reason %q, want %q", c.name, why, c.why)
		}
	}
	if m := b.node.taskExecutor.backends.backend(servingRecord(func(r *Record) { r.State, r.Phase = Paused, record.PhaseStarting })); m.Process {
		t.Error("DNS may list a starting task that is paused")
	}
	b.node.operator.unready.Store(true)
	if m := b.node.taskExecutor.backends.backend(servingRecord(nil)); m.Serving {
		t.Error("a task serves on a node that is not ready")
	}
	if m := b.node.taskExecutor.backends.backend(servingRecord(func(r *Record) { r.TaskID = "" })); !m.Serving {
		t.Error("a node that is not ready withdrew a container without a task")
	}
}

// TestPublish covers the calls that publish a record, and what is remembered as
// published.
func TestPublish(t *testing.T) {
	b := newBench(t)
	defer b.close()
	const in, out, gone = "put serving=true", "put serving=false", "withdraw"
	for _, c := range []struct {
		name   string
		change func(*Record)
		known  published
		calls  []string
		shown  published
	}{
		{"serves", nil, unpublished, []string{in}, added},
		{"serves again", nil, withdrawn, []string{in}, added},
		{"starting", func(r *Record) { r.Phase = record.PhaseStarting }, unpublished, []string{out}, added},
		{"does not pass", func(r *Record) { r.Phase, r.Reason = record.PhaseUnhealthy, "unhealthy: x" }, added, []string{out}, added},
		{"waits to be replaced", func(r *Record) { r.Phase, r.Reason = record.PhaseReplaceable, "unhealthy: x" }, added, []string{out}, added},
		{"not ready", func(r *Record) { r.Unready = true }, added, []string{gone}, withdrawn},
		{"not ready and unhealthy", func(r *Record) { r.Unready, r.Phase, r.Reason = true, record.PhaseUnhealthy, "unhealthy: x" }, added, []string{gone}, withdrawn},
		{"not ready since before the restart", func(r *Record) { r.Unready = true }, unpublished, []string{out, gone}, withdrawn},
		{"not ready, starting", func(r *Record) { r.Phase, r.Unready = record.PhaseStarting, true }, added, []string{out}, added},
		{"paused", func(r *Record) { r.State = Paused }, added, []string{gone}, withdrawn},
		{"stops", func(r *Record) { r.Phase = record.PhaseStopping }, added, []string{"stage draining", gone}, withdrawn},
		{"stops before it served", func(r *Record) { r.Phase = record.PhaseAborting }, added, []string{gone}, withdrawn},
		{"killed", func(r *Record) { r.Killed = true }, added, []string{"stage handed-over", gone}, withdrawn},
		{"killed before it served", func(r *Record) { r.Killed, r.Phase = true, record.PhaseStarting }, added, []string{gone}, withdrawn},
		{"has ended", nil, removed, nil, removed},
	} {
		ctr := newContainer(servingRecord(c.change))
		ctr.published = c.known
		before := len(b.j.all())
		b.node.taskExecutor.backends.update(t.Context(), ctr)
		if calls := b.j.after(before); !slices.Equal(calls, c.calls) || ctr.published != c.shown {
			t.Errorf("%s: calls %q, want %q; published state %d, want %d", c.name, calls, c.calls, ctr.published, c.shown)
		}
	}
}

func TestChangeOfLoadAwaitsNoPacketFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.traffic.putStuck = true
		for state, puts := range map[published]int{unpublished: 0, added: 1, withdrawn: 0, removed: 0} {
			c := newContainer(servingRecord(nil))
			c.published = state
			before, begun := len(b.j.all()), time.Now()
			b.node.taskExecutor.backends.updateStanding(t.Context(), c)
			if calls := b.j.after(before); len(calls) != puts || time.Since(begun) > 0 || c.unconfirmed {
				t.Errorf("state %d: calls %q after %v", state, calls, time.Since(begun))
			}
		}
	})
}

// TestFailsOpen checks that, when a service fails open, traffic goes to its
// unhealthy containers that allow it. During an update these need not be all.
func TestFailsOpen(t *testing.T) {
	b := newBench(t)
	defer b.close()
	unhealthy := func(r *Record) { r.Phase, r.Reason = record.PhaseUnhealthy, "unhealthy: x" }
	for _, c := range []struct {
		name   string
		change func(*Record)
		other  func(*Record)
		want   bool
	}{
		{"all are unhealthy", unhealthy, unhealthy, true},
		{"another serves", unhealthy, nil, false},
		{"it is not for that", func(r *Record) { unhealthy(r); r.FailOpen = false }, unhealthy, false},
		{"it passes", nil, unhealthy, false},
		{"it is not ready either", func(r *Record) { unhealthy(r); r.Unready = true }, unhealthy, false},
	} {
		table, backends := traffic.New(traffic.Config{}), b.node.taskExecutor.backends
		own, other := servingRecord(c.change), servingRecord(c.other)
		other.ID, backends.traffic = "c2", table
		for _, r := range []Record{own, other} {
			if err := table.Put(t.Context(), backends.backend(r)); err != nil {
				t.Fatal(err)
			}
		}
		if got := backends.failsOpen(own); got != c.want {
			t.Errorf("%s: failsOpen = %t", c.name, got)
		}
	}
}

func TestLastTaskOfAPoolKeepsItsClients(t *testing.T) {
	rec := Record{Endpoints: []Endpoint{{NetworkID: "bridge"}, {NetworkID: "overlay", Addr: netip.MustParseAddr("10.0.0.2")}}}
	for pool, want := range map[condition.Pool]bool{{NetworkID: "bridge"}: false, {NetworkID: "overlay"}: true, {Proto: "tcp"}: true} {
		if got := keepsClients(condition.Choice{Keeps: []condition.Pool{pool}}, rec); got != want {
			t.Errorf("%+v: got %v", pool, got)
		}
	}
}
