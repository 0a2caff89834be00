// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/revision"
)

// withFirstDeploy runs a test on a new service whose tasks follow a script.
func withFirstDeploy(t *testing.T, first func(*api.Task) script, run func(s *sim)) {
	t.Helper()
	simulate(t, 1, func(s *sim) {
		s.setScript(first)
		s.create(simSpec(1, nil))
		run(s)
	})
}

// expectLasting checks each second that the revisions stay as they are.
func (s *sim) expectLasting(d time.Duration, want string) {
	s.t.Helper()
	for range d / time.Second {
		s.expectRevisions(want, "none")
		time.Sleep(time.Second)
	}
}

func TestBrokenFirstDeployFailsUntilItRecovers(t *testing.T) {
	for name, broken := range map[string]func(*api.Task) script{
		"non-zero exit": failsAfter(time.Second),
		"no such image": func(*api.Task) script { return script{reject: "no such image"} },
	} {
		withFirstDeploy(t, broken, func(s *sim) {
			time.Sleep(20 * time.Second)
			s.expectLasting(time.Minute, "v1 failed")
			if r := s.revisions().Current(); !strings.Contains(r.Reason, name) || r.Works {
				t.Errorf("%s: %+v", name, r)
			}
			s.scaleTo(2)
			s.setScript(good)
			time.Sleep(3 * time.Minute)
			if s.expectRevisions("v1 completed", "v1"); !s.revisions().Current().Works {
				t.Errorf("%s: it does not count as working", name)
			}
		})
	}
}

func TestReplacedFirstDeployStaysFailed(t *testing.T) {
	withFirstDeploy(t, byImage(map[string]func(*api.Task) script{"v1": failsAfter(time.Second)}), func(s *sim) {
		time.Sleep(time.Minute)
		s.image("v2")
		time.Sleep(time.Minute)
		s.expectRevisions("v1 failed, v2 completed", "v1")
	})
}

func TestSlowFirstDeployHasNotFailed(t *testing.T) {
	withFirstDeploy(t, func(*api.Task) script { return script{prepare: 20 * time.Second, start: 30 * time.Second} }, func(s *sim) {
		s.expectLasting(45*time.Second, "v1 rolling out")
		s.awaitServing("v1", 1)
		s.expectLasting(time.Minute, "v1 completed")
	})
}

func TestLaterCrashesDoNotFailAFirstDeploy(t *testing.T) {
	withFirstDeploy(t, failsAfter(time.Hour), func(s *sim) {
		s.awaitServing("v1", 1)
		s.setScript(failsAfter(time.Second))
		time.Sleep(time.Hour)
		s.expectLasting(5*time.Minute, "v1 completed")
	})
}

func TestFirstDeployThatRefusesItsClientsFails(t *testing.T) {
	closed := []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}
	for name, c := range map[string]struct {
		ports condition.Ports
		after time.Duration
	}{
		"it listens elsewhere": {condition.Ports{Closed: closed, Instead: []uint16{3000}}, time.Minute},
		"it listens nowhere":   {condition.Ports{Closed: closed}, 10 * time.Minute},
	} {
		withFirstDeploy(t, runsWith(condition.Condition{Ports: &c.ports}), func(s *sim) {
			s.expectLasting(c.after, "v1 rolling out")
			time.Sleep(5 * time.Second)
			if s.expectLasting(time.Minute, "v1 failed"); !strings.Contains(s.revisions().Current().Reason, "port 80") {
				t.Errorf("%s: %+v", name, s.revisions().Current())
			}
			s.reportCondition(s.serving()[0], condition.Condition{})
			s.expectLasting(time.Minute, "v1 completed")
		})
	}
}

// Its rollout has nothing to protect, so that completes.
func TestUpdateThatKeepsAWrongPortFails(t *testing.T) {
	ports := &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}, Instead: []uint16{3000}}
	withFirstDeploy(t, runsWith(condition.Condition{Ports: ports}), func(s *sim) {
		time.Sleep(2 * time.Minute)
		s.image("v2")
		time.Sleep(2 * time.Minute)
		s.expectRevisions("v1 failed, v2 failed", "v1")
	})
}

func TestPortThatClosesLaterDoesNotFailAFirstDeploy(t *testing.T) {
	withFirstDeploy(t, good, func(s *sim) {
		time.Sleep(time.Hour)
		ports := &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}, Since: time.Now()}
		s.reportCondition(s.serving()[0], condition.Condition{Ports: ports})
		s.expectLasting(11*time.Minute, "v1 completed")
	})
}

func TestUnusedPortDoesNotFailAFirstDeploy(t *testing.T) {
	ports := &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 2222, Target: 22}}, Some: true}
	withFirstDeploy(t, runsWith(condition.Condition{Ports: ports}), func(s *sim) {
		s.awaitServing("v1", 1)
		s.expectLasting(11*time.Minute, "v1 completed")
	})
}

func TestFirstDeployThatWaitsInVainFails(t *testing.T) {
	scripts := byImage(map[string]func(*api.Task) script{
		"crashes": func(*api.Task) script {
			return script{start: -1, lives: time.Second, err: "task: non-zero exit (3)", code: 3}
		},
		"slow": func(*api.Task) script { return script{prepare: 3 * time.Minute} },
	})
	after := func(name string) specChange { return labels(depends.LabelAfter, name) }
	for name, c := range map[string]struct {
		deploy func(*sim)
		want   string
	}{
		"it crashes":                {func(s *sim) { s.deployOther("dep", "crashes") }, "failed"},
		"it waits for a broken one": {func(s *sim) { s.deployOther("dep", "v1", after("db")); s.deployOther("db", "crashes") }, "failed"},
		"it does not exist":         {func(*sim) {}, "failed"},
		"it is slow":                {func(s *sim) { s.deployOther("dep", "slow") }, "rolling out"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(scripts)
				c.deploy(s)
				s.create(simSpec(1, after("dep")))
				time.Sleep(70 * time.Second)
				s.expectLasting(time.Minute, "v1 "+c.want)
				s.deployOther("db", "v1")
				s.deployOther("dep", "v1")
				s.awaitServing("v1", 1)
				s.expectLasting(time.Minute, "v1 completed")
			})
		})
	}
}

// A command that waits for a scale-up reads this, because the revision stays completed.
func TestBrokenAtNeedsASecondFailure(t *testing.T) {
	withFirstDeploy(t, failsAfter(time.Hour), func(s *sim) {
		time.Sleep(2*time.Hour + time.Minute)
		if at := s.revisions().Current().BrokenAt; !at.IsZero() {
			t.Errorf("a crash an hour counts as broken, at %v", at)
		}
		s.setScript(failsAfter(time.Second))
		s.scaleTo(2)
		time.Sleep(10 * time.Second)
		if r := s.revisions().Current(); time.Since(r.BrokenAt) > 5*time.Second || r.Outcome != revision.Completed {
			t.Errorf("after a scale-up that crashes: %+v", r)
		}
	})
}
