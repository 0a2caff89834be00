// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"strings"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/activity"
	"satld/internal/host/sockets"
	"satld/internal/model/guess"
)

var (
	timesOut    = probe.Result{ExitCode: -1, Phase: probe.PhaseRun}
	isRejected  = probe.Result{ExitCode: 1, Phase: probe.PhaseExit, Output: "rejecting connections"}
	unavailable = probe.Result{ExitCode: 1, Phase: probe.PhaseStatus, Outcome: "503"}
)

// conduct changes what the node sees of an idle server, which has failed its probe for so long.
type conduct func(s *taskhealth.Sight, failing time.Duration)

func rests(*taskhealth.Sight, time.Duration)             {}
func computes(s *taskhealth.Sight, d time.Duration)      { s.Activity.Used = d / 2 }
func isThrottled(s *taskhealth.Sight, d time.Duration)   { s.Activity.Waited = d }
func reads(s *taskhealth.Sight, d time.Duration)         { s.Activity.Bytes = uint64(d.Microseconds()) }
func awaitsDisk(s *taskhealth.Sight, _ time.Duration)    { s.Activity.Blocked = true }
func closesPort(s *taskhealth.Sight, _ time.Duration)    { s.Servers = nil }
func hidesActivity(s *taskhealth.Sight, _ time.Duration) { s.Activity = activity.Sample{} }
func usesHostNetwork(s *taskhealth.Sight, _ time.Duration) {
	*s = taskhealth.Sight{Activity: s.Activity}
}

// replica is a single replica with data that has passed its probe, which runs every 5 s.
type replica struct {
	*played
	failingSince time.Time
}

func newReplica(guessed, connects bool) *replica {
	rules := Rules{Spec: Spec{Interval: 5 * time.Second, Retries: 2}, Profile: Profile{ReplaceAfter: 60, Connects: connects}}
	rules.Guesses = guess.Set{ReplaceAfter: guessed}
	r := &replica{played: play(rules, taskhealth.Facts{}), failingSince: epoch.Add(5 * time.Second)}
	r.probe(probe.Result{}, rests)
	return r
}

// probe ends a probe, with as much of a sight as the attempt has asked for, and waits for the next.
func (r *replica) probe(result probe.Result, c conduct) outcome {
	result.Start, result.End = r.now, r.now
	e := Ended{Attempt: r.Attempt(Track{}, r.now), Result: result}
	look := e.Attempt.AfterFailure
	if result.Passed() {
		look = e.Attempt.AfterPass
	}
	if look.At != taskhealth.Nothing {
		e.Sight = taskhealth.Sight{Reading: taskhealth.Read, Activity: activity.Sample{At: r.now}}
		if look.At == taskhealth.Vitals {
			e.Sight.Servers, e.Sight.Processes = []sockets.Server{{Proto: "tcp"}}, []int{1}
		}
		c(&e.Sight, r.now.Sub(r.failingSince))
	}
	o := r.take(e)
	r.now = r.now.Add(5 * time.Second)
	return o
}

// fail returns how long after its first failure the task is condemned, and what it has last waited for.
func (r *replica) fail(result probe.Result, c conduct) (after time.Duration, awaited taskhealth.Recovery) {
	for {
		after, awaited = r.now.Sub(r.failingSince), r.Probes[0].Recovering()
		if r.probe(result, c).tells(taskhealth.Replace) || after > time.Hour {
			return after, awaited
		}
	}
}

func TestOnlyARecoveryGetsMinutes(t *testing.T) {
	const minutes = 295 * time.Second
	computesForAMinute := func(s *taskhealth.Sight, d time.Duration) { computes(s, min(d, time.Minute)) }
	readsInBursts := func(s *taskhealth.Sight, d time.Duration) { reads(s, d.Truncate(40*time.Second)) }
	for name, c := range map[string]struct {
		result  probe.Result
		conduct conduct
		after   time.Duration
		awaited taskhealth.Recovery
	}{
		"a hang":                         {timesOut, rests, hangRest, taskhealth.Undecided},
		"a hang in the host's network":   {timesOut, usesHostNetwork, hangRest, taskhealth.Undecided},
		"503 until a restart":            {unavailable, rests, hangRest, taskhealth.Undecided},
		"an error until a restart":       {isRejected, rests, errorRest, taskhealth.Undecided},
		"a hang after some work":         {timesOut, computesForAMinute, time.Minute + hangRest, taskhealth.UsesCPU},
		"503 while it loads its data":    {unavailable, reads, minutes, taskhealth.UsesDisk},
		"a recovery":                     {isRejected, computes, minutes, taskhealth.UsesCPU},
		"a recovery with pauses":         {isRejected, readsInBursts, minutes, taskhealth.UsesDisk},
		"a recovery at its CPU limit":    {timesOut, isThrottled, minutes, taskhealth.UsesCPU},
		"a recovery on a stalled disk":   {timesOut, awaitsDisk, minutes, taskhealth.UsesDisk},
		"the same with asynchronous I/O": {isRejected, closesPort, minutes, taskhealth.ClosedPort},
		"that in the host's network":     {isRejected, usesHostNetwork, minutes, taskhealth.Unreadable},
		"a node that cannot tell":        {timesOut, hidesActivity, minutes, taskhealth.Unreadable},
		"a node that cannot probe":       {probe.Result{ExitCode: -1, Phase: probe.PhaseSetup}, rests, minutes, taskhealth.Unreadable},
	} {
		r := newReplica(true, false)
		if after, awaited := r.fail(c.result, c.conduct); after != c.after || awaited != c.awaited {
			t.Errorf("%s: condemned after %v of waiting for %q, want %v and %q", name, after, awaited, c.after, c.awaited)
		}
		if why := r.Probes[0].ReplaceReason; strings.Contains(why, "no recovery") != (c.after < minutes) {
			t.Errorf("%s: %s", name, why)
		}
		if after, awaited := newReplica(false, false).fail(c.result, c.conduct); after != minutes || awaited != "" {
			t.Errorf("%s, with the user's time: condemned after %v of waiting for %q", name, after, awaited)
		}
	}
}

func TestHTTPProbeWaitsOnlyFor503WithWork(t *testing.T) {
	for _, c := range []struct {
		result  probe.Result
		conduct conduct
		want    time.Duration
	}{
		{unavailable, rests, hangRest},
		{unavailable, computes, 295 * time.Second},
		{probe.Result{ExitCode: 1, Outcome: "500"}, computes, 5 * time.Second},
	} {
		if after, _ := newReplica(true, true).fail(c.result, c.conduct); after != c.want {
			t.Errorf("%s: condemned after %v, want %v", c.result.Outcome, after, c.want)
		}
	}
}

func TestWorkLiftsTheReplacementOfAnIdleTask(t *testing.T) {
	r := newReplica(true, false)
	r.fail(isRejected, rests)
	if o := r.probe(isRejected, computes); !o.tells(taskhealth.Withdraw) {
		t.Errorf("it has begun to recover: %+v", o.actions)
	}
	if after, _ := r.fail(isRejected, computes); after != 295*time.Second {
		t.Errorf("condemned again after %v", after)
	}
}

func TestRestBeginsAgain(t *testing.T) {
	for name, interrupt := range map[string]func(*replica){
		"a pass":           func(r *replica) { r.probe(probe.Result{}, rests) },
		"a missing sample": func(r *replica) { r.probe(timesOut, hidesActivity) },
		"a pause": func(r *replica) {
			r.take(Pause{})
			r.now = r.now.Add(time.Minute)
			r.take(Resume{})
		},
	} {
		r := newReplica(true, false)
		for range 3 {
			r.probe(timesOut, rests)
		}
		interrupt(r)
		r.failingSince = r.now
		if after, _ := r.fail(timesOut, rests); after != hangRest {
			t.Errorf("condemned %v after %s", after, name)
		}
	}
}

// A server whose requests wait for another one is idle too, so a late probe still gets its time.
func TestIdleTaskIsInDoubtOnlyWithAQueue(t *testing.T) {
	for want, result := range map[taskhealth.Spared]probe.Result{taskhealth.InDoubt: timesOut, taskhealth.NotSpared: unavailable} {
		r := newReplica(true, false)
		r.facts = withPreset
		r.facts.Admitted = true
		r.probe(probe.Result{}, rests)
		if r.fail(result, rests); r.Standing.Spared != want {
			t.Errorf("%+v: spared is %d, want %d", result, r.Standing.Spared, want)
		}
	}
}
