// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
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
