// SPDX-License-Identifier: BSD-2-Clause

package judge_test

import (
	"fmt"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/policy"
)

func Example() {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	rules := judge.Rules{Spec: judge.Spec{Interval: 5 * time.Second, StartInterval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 2}}
	facts := taskhealth.Facts{OfService: true, Rules: policy.Full.Grants(), Admitted: true}
	task, _, _ := judge.Step(judge.Task{}, judge.Begin{Probe: judge.Probe{Rules: rules, Started: at(0)}, First: at(5)}, facts, at(0))

	regular, late := judge.Track{}, judge.Track{Purpose: judge.Late}
	pass, timeout := probe.Result{}, probe.Result{ExitCode: -1, Phase: probe.PhaseRun}
	for _, e := range []struct {
		track      judge.Track
		result     probe.Result
		start, end int64
	}{{regular, pass, 5, 5}, {regular, timeout, 10, 13}, {regular, timeout, 18, 21}, {late, pass, 13, 25}, {regular, timeout, 26, 29}} {
		e.result.Start, e.result.End = at(e.start), at(e.end)
		ended := judge.Ended{Track: e.track, Attempt: task.Attempt(e.track, at(e.start)), Result: e.result}
		next, orders, actions := judge.Step(task, ended, facts, at(e.end))
		task = next
		for _, o := range orders {
			if o.Do == judge.Try {
				fmt.Println(e.end, "probe late:", o.Track == late)
			}
		}
		for _, a := range actions {
			switch a.Do {
			case taskhealth.Admit:
				fmt.Println(e.end, "admit")
			case taskhealth.Replace:
				fmt.Println(e.end, "replace; spared:", a.Spared == taskhealth.InDoubt)
			}
		}
	}
	// Output:
	// 5 admit
	// 13 probe late: true
	// 21 replace; spared: true
	// 29 probe late: true
	// 29 admit
}
