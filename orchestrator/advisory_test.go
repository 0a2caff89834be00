// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/orchestrator/task"
)

func withAdvisory(f advisory.Finding, d advisory.Doubt) condition.Condition {
	return condition.Condition{Accepts: true, Advisory: advisory.State{Finding: f, Doubt: d, Port: 80, Since: time.Now()}}
}

func advised(f advisory.Finding, d advisory.Doubt) func(*api.Task) script {
	return func(t *api.Task) script { return runsWith(withAdvisory(f, d))(t) }
}

func TestHealthLabelJudgesUpdates(t *testing.T) {
	answers, refused := advised(advisory.Answers, advisory.NoDoubt), advised(advisory.Refused, advisory.NoDoubt)
	recovering := withAdvisory(advisory.Refused, advisory.NoDoubt)
	recovering.Advisory.Lasting, recovering.Advisory.Lately = true, true
	for name, c := range map[string]struct {
		old, next func(*api.Task) script
		why       string // of the rollback; "" if the update completes
	}{
		"both answer":              {answers, answers, ""},
		"it never listens":         {answers, refused, "nothing listens at the health URL"},
		"in the host's network":    {answers, advised(advisory.Refused, advisory.Unclear), "nothing listens at the health URL"},
		"it keeps crashing":        {answers, advised(advisory.Restarts, advisory.NoDoubt), "keeps crashing"},
		"it has just recovered":    {runsWith(recovering), refused, "nothing listens at the health URL"},
		"the user moves its port":  {answers, advised(advisory.Refused, advisory.Unrelated), ""},
		"the user has own probe":   {answers, accepting, ""},
		"the URL had moved before": {advised(advisory.Refused, advisory.Unclear), advised(advisory.Refused, advisory.Unclear), ""},
		"it always gives an error": {advised(advisory.ServerError, advisory.NoDoubt), advised(advisory.ServerError, advisory.NoDoubt), ""},
		"the label is new":         {accepting, refused, ""},
	} {
		for order, change := range map[string]func(*api.ServiceSpec){"start-first": nil, "with data": withData} {
			t.Run(name+"/"+order, func(t *testing.T) {
				simulate(t, 1, func(s *sim) {
					s.keepNoHistory()
					s.establish(presetSpec(1, inWaves, change), byImage(map[string]func(*api.Task) script{"v1": c.old, "v2": c.next}))
					s.image("v2")
					if c.why == "" {
						s.expectEnd(2*presetWindow, updateCompletes)
						return
					}
					want := updateRollsBack
					if change != nil { // the task still runs, and may write
						want = api.UpdateStatus_PAUSED
					}
					s.expectEnd(2*task.StartLimit, want)
					if why := s.service().UpdateStatus.Message; !strings.Contains(why, c.why) {
						t.Errorf("%s\n%s", why, s.dump())
					}
				})
			})
		}
	}
}

func (s *sim) keepNoHistory() {
	s.update(func(tx store.Tx) error {
		clusters, err := store.FindClusters(tx, store.All)
		if err != nil {
			return err
		}
		clusters[0].Spec.Orchestration.TaskHistoryRetentionLimit = 0
		return store.UpdateCluster(tx, clusters[0])
	})
}

func TestHealthLabelWaitsForASlowStart(t *testing.T) {
	scripts := map[string]func(*api.Task) script{"v1": advised(advisory.Answers, advisory.NoDoubt), "v2": advised(advisory.Refused, advisory.NoDoubt)}
	startLimit := func(spec *api.ServiceSpec) {
		spec.Task.GetContainer().Labels = map[string]string{"satl.health.inherit": "auto", "satl.health.start-limit": "15m"}
	}
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(1, inWaves, withData, startLimit), byImage(scripts))
		s.image("v2")
		slow := s.awaitNew(1)
		time.Sleep(14 * time.Minute)
		if s.status() != api.UpdateStatus_UPDATING.String() {
			t.Fatalf("before its first answer: %s", s.dump())
		}
		s.reportCondition(slow, withAdvisory(advisory.Answers, advisory.NoDoubt))
		s.expectEnd(2*presetWindow, updateCompletes)
	})
}

func TestCanaryOwesAnAnswer(t *testing.T) {
	scripts := map[string]func(*api.Task) script{"v1": advised(advisory.Answers, advisory.NoDoubt), "v2": advised(advisory.Refused, advisory.NoDoubt)}
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(2, inWaves, labels(traits.LabelCanaries, "1")), byImage(scripts))
		s.image("v2")
		s.awaitNew(1)
		if s.promote() == nil {
			t.Error("it was promoted")
		}
		s.expectEnd(2*task.StartLimit, updateRollsBack)
	})
}
