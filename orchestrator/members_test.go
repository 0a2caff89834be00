// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
)

func withMembers(spec *api.ServiceSpec) {
	withVolume(spec)
	spec.Task.GetContainer().Mounts[0].Source = "data{{.Task.Slot}}"
}

// simulateMembers runs a test with three serving members, of which number i is on node ni.
func simulateMembers(t *testing.T, spec api.ServiceSpec, run func(s *sim)) {
	t.Helper()
	simulate(t, 3, func(s *sim) {
		s.setScript(slow)
		s.create(spec)
		for n := range 3 { // one at a time, which fixes their nodes
			s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas++ })
			s.awaitServing("v1", n+1)
		}
		s.watch.reset()
		run(s)
	})
}

func (s *sim) member(slot uint64) *api.Task {
	return firstOf(s.serving(), func(t *api.Task) bool { return t.Slot == slot })
}

// keepAway ends a member, whose successor waits for its volume until s.hold("").
func (s *sim) keepAway(node string) {
	before := len(s.serving())
	s.hold(node)
	s.await(time.Minute, "the member is away", func() bool { return len(s.serving()) == before-1 })
}

func (s *sim) awaitedMembers() string {
	return rolloutstate.Of(s.service().UpdateStatus).AwaitedMembers
}

func TestPlannedStopsWaitForAMember(t *testing.T) {
	for name, c := range map[string]struct {
		begin    func(*sim)
		says     func(*sim) string
		done     func(*sim) bool
		overrule func(*sim)
	}{
		"update": {
			func(s *sim) { s.image("v2") },
			(*sim).awaitedMembers,
			func(s *sim) bool { return s.images("v2") == 3 },
			func(s *sim) { s.change(func(spec *api.ServiceSpec) { spec.Update.Parallelism = 0 }) },
		},
		"drain": {
			func(s *sim) { s.drain("n1") },
			func(s *sim) string { return s.drainOf("n1").Tasks[0].Detail },
			func(s *sim) bool { return len(s.drainOf("n1").Tasks) == 0 },
			func(s *sim) { s.labelNode("n1", LabelDrainDeadline, "0s") },
		},
	} {
		wait := func(s *sim) {
			s.keepAway("n3")
			c.begin(s)
			time.Sleep(2 * view.DefaultDrainDeadline)
			s.wantFewest(2)
			if got := c.says(s); !strings.Contains(got, "web.3") {
				s.t.Errorf("it waits for %q", got)
			}
		}
		t.Run(name, func(t *testing.T) {
			simulateMembers(t, specWith(0, withMembers), func(s *sim) {
				wait(s)
				s.hold("")
				s.await(2*time.Minute, "it goes on", func() bool { return c.done(s) && s.awaitedMembers() == "" })
				s.wantFewest(2)
			})
		})
		t.Run(name+", overruled", func(t *testing.T) {
			simulateMembers(t, specWith(0, withMembers), func(s *sim) {
				wait(s)
				c.overrule(s)
				s.await(time.Minute, "a member stops", func() bool { return s.watch.fewest() < 2 })
			})
		})
	}
}

func TestRollbackWaitsForAMember(t *testing.T) {
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.mu.Lock()
		s.held = map[uint64]bool{3: true}
		s.mu.Unlock()
		s.fail(s.member(3))
		s.rollback()
		s.await(time.Minute, "it names the member", func() bool { return s.awaitedMembers() == "web.3" })
		s.hold("")
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.wantFewest(2)
	})
}

func TestMembersStopOneAtATime(t *testing.T) {
	for name, disturb := range map[string]func(*sim){
		"parallelism 2": func(s *sim) {
			s.change(func(spec *api.ServiceSpec) { spec.Update.Parallelism, spec.Task.GetContainer().Image = 2, "v2" })
		},
		"two drains":            func(s *sim) { s.drain("n1"); s.drain("n2") },
		"a drain and an update": func(s *sim) { s.drain("n3"); s.image("v2") },
	} {
		t.Run(name, func(t *testing.T) {
			simulateMembers(t, specWith(0, withMembers), func(s *sim) {
				disturb(s)
				s.await(2*time.Minute, "two are replaced", func() bool { return s.watch.total() >= 5 && len(s.serving()) == 3 && s.status() != "UPDATING" })
				s.wantFewest(2)
			})
		})
	}
}

func TestSilentMemberDoesNotCount(t *testing.T) {
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		s.lost.Store("n3", true)
		s.drain("n1")
		time.Sleep(20 * time.Second)
		s.wantFewest(3)
	})
}

func TestDrainSparesAMemberThatMayOnlyBeBusy(t *testing.T) {
	for name, c := range map[string]struct {
		condition  condition.Condition
		soon, late bool // whether it is spared
	}{
		"broken":      {condition.Condition{Health: condition.Replaceable}, false, false},
		"in doubt":    {condition.Condition{Health: condition.Replaceable, Stalled: true}, true, false},
		"passes late": {condition.Condition{Health: condition.Failing, Overload: condition.ProbeTimesOut}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulateMembers(t, specWith(0, withMembers), func(s *sim) {
				member := s.member(1)
				spared := func(after time.Duration) bool {
					time.Sleep(after)
					return slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.ID == member.ID && isLive(x) })
				}
				s.keepAway("n3")
				s.drain("n1")
				s.reportCondition(member, c.condition)
				if soon, late := spared(condition.Patience/2), spared(condition.Patience); soon != c.soon || late != c.late {
					t.Errorf("spared at first: %t, later: %t", soon, late)
				}
			})
		})
	}
}

// To a new leader, a member's status is as old as the last one's loss.
func TestUpdateAwaitsTheReportOfABrokenMember(t *testing.T) {
	for name, recovered := range map[string]bool{"recovered": true, "still broken": false} {
		t.Run(name, func(t *testing.T) {
			simulateMembers(t, specWith(0, withMembers), func(s *sim) {
				member := s.member(2)
				stays := func() bool {
					time.Sleep(20 * time.Second)
					return slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.ID == member.ID && isLive(x) })
				}
				s.keepAway("n3")
				s.reportCondition(member, condition.Condition{Health: condition.Replaceable})
				s.node("n2", func(n *api.Node) { n.Status.State = api.NodeStatus_UNKNOWN })
				s.image("v2")
				if !stays() {
					t.Fatalf("the member is stopped before its node has reported\n%s", s.dump())
				}
				s.up("n2")
				if recovered {
					s.reportCondition(member, condition.Condition{})
				}
				if stays() != recovered {
					t.Errorf("the member stays: %t\n%s", !recovered, s.dump())
				}
			})
		})
	}
}

func TestOtherServicesNeedNoMajority(t *testing.T) {
	for name, spec := range map[string]api.ServiceSpec{"no preset": simSpec(0, withMembers), "no members": specWith(0, withVolume)} {
		t.Run(name, func(t *testing.T) {
			simulateMembers(t, spec, func(s *sim) {
				s.keepAway("n3")
				s.image("v2")
				s.awaitServing("v2", 2)
			})
		})
	}
}

func TestUpdateTakesABrokenMemberFirst(t *testing.T) {
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		s.reportCondition(s.member(2), condition.Condition{Health: condition.Replaceable})
		s.image("v2")
		s.awaitServing("v2", 1)
		if imageOf(s.member(2)) != "v2" {
			t.Error(s.dump())
		}
		s.awaitStatus(api.UpdateStatus_COMPLETED)
	})
}

// The correction of a wrong setting helps only once a majority has it.
func TestBrokenMembersAreUpdatedTogether(t *testing.T) {
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		s.setScript(func(*api.Task) script { return script{start: -1} })
		for _, x := range s.serving() {
			s.reportCondition(x, condition.Condition{Health: condition.Replaceable})
		}
		s.image("v2")
		s.await(10*time.Second, "all start", func() bool {
			return len(slices.DeleteFunc(s.tasks(), func(x *api.Task) bool { return x.Status.State != api.TaskStateStarting })) == 3
		})
	})
}

func TestLastMemberIsNotKilledForItsProbe(t *testing.T) {
	alone := func(s *sim) *api.Task {
		s.keepAway("n2")
		s.keepAway("n3")
		last := s.member(1)
		s.reportCondition(last, condition.Condition{Health: condition.Replaceable, Stalled: true})
		time.Sleep(traits.MemberPatience / 2)
		if s.permitsStop(last) {
			s.t.Error("it is replaced while the others are away")
		}
		return last
	}
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		last := alone(s)
		s.setScript(func(*api.Task) script { return script{start: -1} })
		s.hold("")
		if took := s.await(time.Minute, "it is replaced although the others are back", func() bool { return s.permitsStop(last) }); took < rejoinTime {
			t.Errorf("it got %v to find them", took)
		}
	})
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		last := alone(s)
		time.Sleep(traits.MemberPatience / 2)
		if !s.permitsStop(last) {
			t.Error("a hung replica that needs no others is never replaced")
		}
	})
}

func TestShutdownWaitsForAStartingMember(t *testing.T) {
	simulateMembers(t, specWith(0, withMembers), func(s *sim) {
		s.fail(s.member(3))
		s.await(time.Second, "its successor has a node", func() bool { return len(s.tasks()) == 4 && occupies(s.tasks()[3]) })
		s.announceShutdown("n1", true)
		s.await(time.Minute, "the node may stop its member", func() bool { return taskstate.Of(s.member(1)).Drain.Stays })
		if s.member(3) == nil {
			t.Error(s.dump())
		}
	})
}

func TestScalingRemovesTheHighestMember(t *testing.T) {
	simulateMembers(t, simSpec(0, withMembers), func(s *sim) {
		s.fail(s.member(1))
		s.awaitServing("v1", 3)
		s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 2 })
		s.awaitServing("v1", 2)
		if s.member(3) != nil {
			t.Error(s.dump())
		}
	})
}
