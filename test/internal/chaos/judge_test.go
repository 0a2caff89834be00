// SPDX-License-Identifier: BSD-2-Clause

package chaos

import (
	"cmp"
	"slices"
	"syscall"
	"testing"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const sec = time.Second

// story builds the history of a service on the manager n1 and two workers. Its task a runs on n2.
type story struct {
	History
	a *Task
}

func (s *story) task(n schedule.Node, start Time) *Task {
	t := &Task{Node: n, Slot: 1, Revision: s.intent().Services[""].Spec.Revision(), Started: start, Live: start + sec, Signalled: never, Ended: never}
	s.Tasks = append(s.Tasks, t)
	s.reach(t, start+5*sec, nil)
	return t
}

func (s *story) reach(t *Task, at Time, err error) {
	s.Requests = append(s.Requests, &Request{Span: Span{at, at}, Node: 1, Task: t, Err: err})
}

func (s *story) refuse(at Time) { s.reach(nil, at, syscall.ECONNREFUSED) }

// fault adds one that lasts from 60 s to 120 s.
func (s *story) fault(op schedule.Op, n schedule.Node, t *Task) {
	s.Faults = append(s.Faults, &Fault{Span: Span{60 * sec, 120 * sec}, Op: op, Node: n, Task: t})
}

func (s *story) stop(t *Task, at Time) { s.reach(t, at-sec, nil); t.Signalled, t.Ended = at, at }
func crash(t *Task, at Time)           { t.Crashed, t.Ended = true, at }

func (s *story) want(at Time, spec schedule.Service) {
	s.intent().To = at
	s.Intents = append(s.Intents, &Intent{Span{at, never}, map[string]Service{"": {Spec: spec, Held: spec.Has(schedule.Canaries)}},
		map[string]Node{"n1": {}, "n2": {Worker: true}, "n3": {Worker: true}}, []schedule.Step{{Op: schedule.Update}}})
}

func TestJudge(t *testing.T) {
	failing := func(at Time) func(*story) {
		return func(s *story) { s.fault(schedule.Fail, 0, s.task(3, 0)); s.reach(s.Tasks[1], at, syscall.EIO) }
	}
	failOpen := schedule.Setting{Field: schedule.FailOpen, Value: 1}
	ejecting := func(at Time) func(*story) {
		return func(s *story) {
			s.Intents[1].Services[""] = Service{Spec: schedule.Default.With(schedule.Setting{Field: schedule.Eject, Value: 1})}
			s.reach(s.a, 59*sec, nil)
			s.reach(s.a, at+sec, nil)
			failing(at)(s)
		}
	}
	crashed := func(at Time) func(*story) { return func(s *story) { crash(s.task(3, 0), 60*sec); s.refuse(at) } }
	lost := func(at Time) func(*story) {
		return func(s *story) { s.reach(s.task(3, 0), 60*sec, nil); s.fault(schedule.Unplug, 3, nil); s.refuse(at) }
	}
	cutData := func(at Time) func(*story) {
		return func(s *story) { s.reach(s.task(3, 0), 60*sec, nil); s.fault(schedule.CutData, 3, nil); s.refuse(at) }
	}
	stopped := func(spec schedule.Service) func(*story) {
		return func(s *story) { s.want(50*sec, spec); s.stop(s.a, 60*sec); s.refuse(61 * sec) }
	}
	lateOrder := func(at Time) func(*story) {
		return func(s *story) {
			s.fault(schedule.Unplug, 2, nil)
			crash(s.task(3, 80*sec), 115*sec)
			s.Faults = append(s.Faults, &Fault{Span: Span{110 * sec, 200 * sec}, Op: schedule.Kill, Node: 1})
			s.stop(s.a, at)
			s.refuse(at + sec)
		}
	}
	longStop := func(at Time) func(*story) {
		return func(s *story) {
			b := s.task(3, 0)
			s.reach(s.a, 59*sec, nil)
			s.reach(b, 60*sec, nil)
			crash(b, 60*sec)
			s.a.Signalled = 200 * sec
			s.refuse(62 * sec)
			s.refuse(at)
		}
	}
	duringLongStop := func(happens func(*story)) func(*story) {
		return func(s *story) { longStop(90 * sec)(s); happens(s) }
	}
	churn := func(s *story) {
		s.Tasks = append(s.Tasks, &Task{Node: 3, Slot: 2, Started: 70 * sec, Live: never, Signalled: 75 * sec, Ended: 75 * sec})
	}
	update := func(s *story) { s.want(75*sec, schedule.Default) }
	crashes := func(n Time) func(*story) {
		return func(s *story) {
			s.want(0, schedule.Service{schedule.Attempts: 1})
			for i := range n {
				crash(s.task(3, (i+1)*10*sec), (i+2)*10*sec)
			}
		}
	}
	drained := func(node string) func(*story) {
		return func(s *story) {
			crashes(3)(s)
			s.want(25*sec, schedule.Service{schedule.Attempts: 1})
			s.intent().Commands = []schedule.Step{{Op: schedule.Drain}}
			s.intent().Nodes[node] = Node{Worker: true, Drained: true, Since: 25 * sec, Deadline: time.Minute}
		}
	}
	held := func(op schedule.Op, until Time) func(*story) {
		return func(s *story) {
			b := s.task(3, 0)
			s.reach(b, 60*sec, nil)
			for at := range Time(120) {
				s.reach(s.a, (at+5)*sec, nil)
			}
			if s.Held = []*Held{{Span{10 * sec, until}, 1, b}}; op == schedule.Busy {
				s.fault(op, 0, b)
			} else {
				s.fault(op, 3, nil)
			}
		}
	}
	for _, c := range []struct {
		name   string
		tell   func(*story)
		excuse promise.Excuse
		broken sim.Rule
	}{
		{"refused without a fault", func(s *story) { s.refuse(60 * sec) }, promise.None, sim.Request},
		{"refused before the first pass", func(s *story) { s.refuse(0) }, promise.NoHealthyTask, ""},
		{"node without power", func(s *story) { s.fault(schedule.PowerOff, 1, nil); s.refuse(70 * sec) }, promise.NodeOff, ""},
		{"routes lost in a restart", func(s *story) { s.fault(schedule.Stop, 1, nil); s.refuse(125 * sec) }, promise.None, sim.Request},
		{"silence empties the pool", func(s *story) { s.fault(schedule.Freeze, 2, nil); s.refuse(80 * sec) }, promise.None, sim.Request},
		{"frozen routes", func(s *story) { s.fault(schedule.Freeze, 1, nil); crashed(90 * sec)(s) }, promise.NoDaemon, ""},
		{"stopped task is not relayed", func(s *story) { s.fault(schedule.Stop, 1, nil); s.stop(s.task(3, 0), 70*sec); s.refuse(90 * sec) }, promise.None, sim.Request},
		{"routes stay frozen", func(s *story) { s.fault(schedule.Freeze, 1, nil); crashed(125 * sec)(s) }, promise.None, sim.Request},
		{"failing task", failing(70 * sec), promise.Failing, ""},
		{"failing task stays", failing(72 * sec), promise.None, sim.Request},
		{"failing task stays on a busy machine", func(s *story) { s.Slack = time.Minute; failing(81 * sec)(s) }, promise.None, sim.Request},
		{"failing task stays with fail-open", func(s *story) { s.want(0, schedule.Default.With(failOpen)); failing(72 * sec)(s) }, promise.None, sim.Request},
		{"task before its ejection", ejecting(61 * sec), promise.NotEjected, ""},
		{"task is not ejected", ejecting(63 * sec), promise.None, sim.Request},
		{"failing task stays while another node is away", func(s *story) { s.fault(schedule.Kill, 4, nil); failing(72 * sec)(s) }, promise.None, sim.Request},
		{"task fails on a silent node", func(s *story) { s.fault(schedule.Kill, 3, nil); failing(72 * sec)(s) }, promise.SilentNode, ""},
		{"silent node keeps its traffic", func(s *story) { s.fault(schedule.Kill, 3, nil); failing(80 * sec)(s) }, promise.None, sim.Request},
		{"a 503 explains no refusal", func(s *story) { s.fault(schedule.Fail, 0, s.task(3, 0)); s.refuse(70 * sec) }, promise.None, sim.Request},
		{"only task fails", func(s *story) { s.fault(schedule.Fail, 0, s.a); s.refuse(125 * sec) }, promise.Recovering, ""},
		{"only task does not return", func(s *story) { s.fault(schedule.Fail, 0, s.a); s.refuse(135 * sec) }, promise.None, sim.Request},
		{"crashed task", crashed(61 * sec), promise.Crash, ""},
		{"crashed task stays", crashed(63 * sec), promise.None, sim.Request},
		{"lost machine", lost(61 * sec), promise.LostMachine, ""},
		{"lost machine stays", lost(63 * sec), promise.None, sim.Request},
		{"cut data path", cutData(74 * sec), promise.BrokenPath, ""},
		{"cut data path stays", cutData(76 * sec), promise.None, sim.Request},
		{"stop before a loss is known", func(s *story) { lost(70 * sec)(s); s.stop(s.a, 62*sec) }, promise.NoHealthyTask, ""},
		{"stop after a loss is known", func(s *story) { lost(70 * sec)(s); s.stop(s.a, 68*sec) }, promise.None, sim.Request},
		{"an order waits for the manager's return", lateOrder(210 * sec), promise.NoHealthyTask, ""},
		{"stop long after the manager's return", lateOrder(230 * sec), promise.None, sim.Request},
		{"the other task crashes during a drain", longStop(80 * sec), promise.None, ""},
		{"that drain does not end", longStop(90 * sec), promise.Stopping, sim.Request},
		{"satld stops another task during that drain", duringLongStop(churn), promise.Stopping, sim.Request},
		{"satld rolls back during that drain", duringLongStop(func(s *story) { update(s); s.intent().Commands = nil }), promise.Stopping, sim.Request},
		{"the operator updates during that drain", duringLongStop(update), promise.None, ""},
		{"another task crashes during that drain", duringLongStop(func(s *story) { churn(s); crash(s.Tasks[2], 75*sec) }), promise.None, ""},
		{"last task stopped", stopped(schedule.Service{schedule.Replicas: 1}), promise.None, sim.Request},
		{"stop-first", stopped(schedule.Service{schedule.Replicas: 1, schedule.StopFirst: 1}), promise.NoHealthyTask, ""},
		{"scaled to 0", stopped(schedule.Service{}), promise.NoHealthyTask, ""},
		{"gap before the successor", func(s *story) { s.task(3, 59*sec); s.stop(s.a, 60*sec); s.refuse(60 * sec) }, promise.None, sim.Request},
		{"traffic before a pass", func(s *story) { s.reach(s.a, 0, nil) }, promise.None, sim.Unproven},
		{"standby", func(s *story) { s.want(0, schedule.Service{schedule.Canaries: 1, schedule.Standby: 1}); s.task(3, 0) }, promise.None, sim.Unpromoted},
		{"two writers", func(s *story) { s.want(0, schedule.Service{schedule.Volume: 1}); s.task(3, sec) }, promise.None, sim.OneWriter},
		{"a connection leaves a failing task", held(schedule.Busy, 72*sec), promise.None, ""},
		{"it stays", held(schedule.Busy, never), promise.None, sim.Connection},
		{"it is reset before the fault", held(schedule.Busy, 30*sec), promise.None, sim.Connection},
		{"it leaves a lost machine", held(schedule.PowerOff, 64*sec), promise.None, ""},
		{"it leaves that late", held(schedule.PowerOff, 66*sec), promise.None, sim.Connection},
		{"it stays if only another service answers", func(s *story) {
			held(schedule.PowerOff, never)(s)
			for _, r := range s.Requests {
				if r.Task == s.Held[0].Task {
					r.Service, r.Task.Service = "other", "other"
				}
			}
		}, promise.None, ""},
		{"last attempt", crashes(2), promise.None, ""},
		{"one attempt more", crashes(3), promise.None, sim.Budget},
		{"one more on a drained node", drained("n3"), promise.None, ""},
		{"one more while another node is drained", drained("n2"), promise.None, sim.Budget},
		{"unhealthy", func(s *story) { s.fault(schedule.Fail, 0, s.a); s.stop(s.a, 70*sec) }, promise.None, ""},
		{"unhealthy without a leader", func(s *story) {
			s.fault(schedule.Kill, 1, nil)
			s.fault(schedule.Fail, 0, s.a)
			s.stop(s.a, 70*sec)
		}, promise.None, sim.Irreplaceable},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &story{History: History{Intents: []*Intent{{Span: Span{From: -sec}}}}}
			s.want(0, schedule.Default)
			s.a = s.task(2, 0)
			c.tell(s)
			slices.SortStableFunc(s.Requests, func(a, b *Request) int { return cmp.Compare(a.From, b.From) })
			tally, broken := Judge(&s.History)
			var got sim.Rule
			for _, v := range broken {
				got += v.Rule
			}
			if got != c.broken || c.excuse != promise.None && tally.Failed[c.excuse] != 1 {
				t.Errorf("got %v and %v, want the excuse %q and the broken rule %q", tally, broken, c.excuse, c.broken)
			}
		})
	}
}
