// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
)

func TestAdviceForSlowProbes(t *testing.T) {
	const late, node, scale = condition.ProbeTimesOut, "node n1 is short of CPU", "update --replicas"
	timesOut := healthcheck.Evidence{Phase: probe.PhaseRun, ProbeSequence: []healthcheck.Run{{Result: "exit -1", Count: 3}}}
	failing, starved := condition.Condition{Health: condition.Failing}, condition.Condition{Health: condition.Failing, Starved: true}
	for name, c := range map[string]struct {
		condition      condition.Condition
		evidence       healthcheck.Evidence
		preset, second bool
		want, not      string
	}{
		"busy": {condition: condition.Condition{Overload: late}, preset: true, want: scale, not: node},
		"beside a calm task": {
			condition: condition.Condition{Health: condition.Failing, Overload: late}, preset: true, second: true, want: "update --force web", not: scale,
		},
		"late on a starved node":    {condition: condition.Condition{Overload: late, Starved: true}, want: node, not: scale},
		"starved":                   {condition: starved, evidence: timesOut, want: node, not: "hangs"},
		"starved, without evidence": {condition: starved, want: node, not: scale},
		"starved, but broken":       {condition: starved, evidence: exited(1, ""), want: "exit code 1", not: node},
		"a command":                 {condition: failing, evidence: timesOut, want: "load may be the reason", not: node},
		"a command with the preset": {condition: failing, evidence: timesOut, preset: true, want: "hangs", not: "load may be"},
	} {
		w := newWorld()
		w.command("CMD", "check")
		if c.preset {
			w.Service.Spec.Annotations.Labels = map[string]string{policy.Label: policy.Production}
		}
		if c.second {
			w.second()
		}
		task := w.task(api.TaskStateRunning, 500, 5)
		c.condition.Put(&task.Status)
		w.Evidence[task.ID] = c.evidence
		p := Of(w.Input).Problem
		if text := p.Cause + ". " + p.Advice; !strings.Contains(text, c.want) || strings.Contains(text, c.not) {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestOutOfMemoryNamesCommandProbe(t *testing.T) {
	for hc, want := range map[*api.HealthConfig]bool{nil: false, {Test: []string{"CMD", "check"}}: true} {
		p := killedForMemory(&newWorld().Input, &api.TaskSpec{
			Runtime:   &api.TaskSpec_Container{Container: &api.ContainerSpec{Healthcheck: hc}},
			Resources: &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 1 << 26}},
		}, false).Words()
		if strings.Contains(p.Advice, "probe") != want {
			t.Errorf("healthcheck %v: %s", hc, p.Advice)
		}
	}
}
