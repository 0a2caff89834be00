// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"cmp"
	"strings"
	"testing"
	"unicode"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// verdictsOf returns the verdict that follows each result, or "-". A result is l or r for a pass of the liveness or
// readiness probe, and a capital for a failure.
func verdictsOf(task Task, results string) string {
	p := &played{Task: task, now: epoch}
	p.take(Begin{Probe: Probe{Rules: Rules{Retries: 1, ReplaceAfter: 2}, Started: epoch}})
	p.take(Begin{Role: taskhealth.Ready, Probe: Probe{Rules: Rules{Retries: 1, Readiness: true, KeepsRunning: true}, Started: epoch}})
	names := map[taskhealth.Effect]string{taskhealth.Hold: "hold", taskhealth.Admit: "admit", taskhealth.Withdraw: "withdraw", taskhealth.Replace: "replace"}
	var all []string
	for _, result := range results {
		track, r, name := Track{}, probe.Result{}, "-"
		if unicode.ToLower(result) == 'r' {
			track.Role = taskhealth.Ready
		}
		if unicode.IsUpper(result) {
			r.ExitCode = 1
		}
		for _, a := range p.end(track, r).actions {
			name = cmp.Or(names[a.Do], name)
		}
		all = append(all, name)
	}
	return strings.Join(all, " ")
}

func TestProbesAreCombined(t *testing.T) {
	pending := taskhealth.Findings{Live: taskhealth.Verdict{Pending: true}, Ready: taskhealth.Verdict{Pending: true}}
	started := NewTask(taskhealth.Setup{}, pending, "")
	for name, c := range map[string]struct {
		task          Task
		results, want string
	}{
		"both must pass":                  {started, "lrl", "hold admit -"},
		"both must return":                {started, "rlRLrl", "hold admit withdraw withdraw withdraw admit"},
		"readiness lifts no replacement":  {started, "lrLLRrl", "hold admit withdraw replace replace replace admit"},
		"a reprieve before it is ready":   {started, "LLlr", "withdraw replace hold admit"},
		"an earlier daemon has condemned": {NewTask(taskhealth.Setup{}, taskhealth.Findings{}, "unhealthy"), "rLl", "replace replace admit"},
		"it needs no permission":          {NewTask(taskhealth.Setup{StopsAtOnce: true}, pending, ""), "lrLlLLl", "hold admit withdraw admit withdraw replace -"},
	} {
		if got := verdictsOf(c.task, c.results); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
