// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"satld/internal/model/condition"
	"satld/internal/model/datapath"
	"satld/traffic"
)

// After any events, the updates add up to a judgement of all tasks from scratch.
func TestUpdatesAgreeWithJudgingAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pick := func(from ...string) string { return rapid.SampledFrom(from).Draw(t, "choice") }
		flip := func() bool { return rapid.Bool().Draw(t, "flip") }
		node := func() string { return pick("a", "b", "c") }
		backend := func(id string) traffic.Backend {
			b := task("", id, flip()).Backend
			b.ServiceID, b.Process = pick("web", "db"), true
			if pick("", "", "", "canary") != "" {
				b.Standby, b.Fit, b.Serving = true, b.Serving, false
			}
			return b
		}
		made := make(map[string]Report)
		report := func(node string) Report {
			r := Report{Boot: pick("x", "x", "y"), Seq: rapid.Uint64Range(1, 9).Draw(t, "seq"), Tasks: map[string]State{}, Stages: map[string]traffic.Stage{}}
			version := fmt.Sprint(node, r.Boot, r.Seq)
			if same, ok := made[version]; ok {
				return same
			}
			made[version] = r
			for _, id := range []string{node + "1", node + "2"} {
				if state := State(pick("", "serving", "serving", "unhealthy", "out")); state != "" {
					if r.Tasks[id] = state; state == Out && flip() {
						r.Stages[id] = traffic.Draining
					}
				}
			}
			return r
		}
		o := &Observer{Settings: DefaultSettings(), Log: quiet}
		v := &o.verdicts
		v.init(o.Settings, "self")
		directory, table := make(Items), make(map[string]traffic.Backend)
		set := func(k Key, value Value) {
			directory.Set(k, value)
			v.apply(Items{k: value})
		}
		for range 60 {
			switch id := node(); pick("node", "node", "no node", "task", "task", "no task", "report", "answer", "miss", "miss", "suspect", "path") {
			case "node":
				p := &Peer{ID: id, Down: pick("", "", "", "down") != "", Forwarded: report(id)}
				if flip() {
					p.Containers = []traffic.Backend{container(pick("run", "a1"), flip())}
				}
				set(Key{KindNode, id}, Value{Node: p})
			case "no node":
				set(Key{KindNode, id}, Value{})
			case "task":
				e := &Entry{NodeID: id, Backend: backend(id + pick("1", "2"))}
				set(e.Key(), Value{Entry: e})
			case "no task":
				set(Key{KindEntry, id + pick("1", "2")}, Value{})
			case "report":
				n := v.touch(id)
				n.seen = n.seen.Receive(report(id))
			case "answer":
				if n := v.nodes[id]; n != nil && v.watches(n) {
					o.take(answer{node: n, report: report(id)}, map[string]Report{})
				}
			case "miss":
				if n := v.nodes[id]; n != nil && v.watches(n) {
					o.take(answer{node: n, err: ErrCannotConfirm}, nil)
				}
			case "suspect":
				suspects := map[string]bool{id: true, node(): true}
				delete(suspects, node())
				v.setSuspects(suspects)
			case "path":
				v.setLosses(Losses{id: {"n": rapid.SampledFrom([]datapath.Loss{datapath.None, datapath.Large, datapath.All}).Draw(t, "loss")}})
			}
			if flip() {
				continue // several events in one update
			}
			u := v.update(func(*observed) {})
			for _, id := range u.Gone {
				delete(table, id)
			}
			for _, b := range u.Changed {
				table[b.ContainerID] = b
			}
			if want, verdicts := judgeAll(v, directory); !reflect.DeepEqual(table, want) || !maps.Equal(v.final, verdicts) {
				t.Fatalf("got  %+v, %v\nwant %+v, %v", table, v.final, want, verdicts)
			}
		}
	})
}

// judgeAll returns the backends of other nodes and the verdicts, from scratch.
func judgeAll(v *verdicts, directory Items) (map[string]traffic.Backend, map[string]Verdict) {
	page := directory.Page()
	table, verdicts := make(map[string]traffic.Backend), make(map[string]Verdict)
	for _, n := range slices.DeleteFunc(page.Nodes, func(p Peer) bool { return v.lost(v.nodes[p.ID]) }) {
		for _, b := range n.Containers {
			table[b.ContainerID] = b
		}
	}
	for _, e := range page.Entries {
		table[e.Backend.ContainerID], verdicts[e.Backend.TaskID] = v.judgeTask(v.nodes[e.NodeID], Entry{NodeID: e.NodeID, Backend: e.Backend})
	}
	return table, verdicts
}

// All that a node knows about the traffic of its serving task reaches the others.
func TestReportsCarryTheStanding(t *testing.T) {
	stored := task("a", "t", true)
	sequence, seen := NewReportSequence("boot"), Observation{}
	for _, want := range []condition.Standing{
		{}, {Checks: condition.ChecksFail}, {Checks: condition.InPenalty}, {AppUnhealthy: true}, {Stop: condition.Draining},
		{Traffic: condition.Fallback}, {Traffic: condition.Excluded, Stop: condition.HandedOver},
	} {
		report, _ := sequence.Current(func() ([]traffic.Backend, <-chan struct{}) { return []traffic.Backend{stored.Backend.With(want)}, nil })
		seen = seen.receiveForwarded(report).Receive(report)
		if got, _ := lastKnown(DefaultSettings(), seen, stored); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// Workers learn of a report only if it matters to them, even if it undoes one that the manager has missed.
func TestEditorForwardsNews(t *testing.T) {
	own := []traffic.Backend{task("a", "web", true).Backend, task("a", "private", true).Backend}
	s, backends := sequenceOf(own...)
	s.SetNeeded(func(id string) bool { return id == "web" })
	var e Editor
	directory := make(Items)
	edit := func(change Items) bool {
		r, _ := s.Current(backends)
		e.Edit(change, map[string]Report{"a": r})
		directory.Apply(change)
		return len(change) > 0
	}
	edit(Page{Nodes: []Peer{{ID: "a"}}, Entries: []Entry{{NodeID: "a", Backend: own[0]}}}.Items())
	var got []bool
	for _, flips := range [][]int{{1}, {0}, {0, 0}, {1, 1}} {
		for _, i := range flips {
			own[i].Serving = !own[i].Serving
			s.Current(backends)
		}
		got = append(got, edit(Items{}))
	}
	if fmt.Sprint(got) != "[false true true false]" {
		t.Errorf("forwarded: %v", got)
	}
}
