// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/util/loop"
)

// Fold returns the health after one more result. started is when the container's
// main process started. Every verdict is reached here, except that of a start whose
// time runs out between two probes: see expire. NextProbe and Required are left to
// the Monitor.
//
// Rules: docs/reference/health/healthchecks.md, "How results are judged".
func Fold(h Health, s Settings, started time.Time, r Result) Health {
	if r.Control {
		return h.controlled(r)
	}
	if h.FirstProbe.IsZero() {
		h.FirstProbe = r.Start
	}
	h.Log = appendLog(h.Log, r)
	h.Evidence = h.Evidence.with(r)
	h.controlDue = false
	h.startOver = s.StartByPeriod && r.End.Sub(started) >= s.StartPeriod
	excusedUntil := h.Required.ExcusedUntil
	h.Excused = !r.Passed() && r.Start.Before(excusedUntil)
	h.measure(r)
	h.noteBroken(s, r)
	h.revokeWaiver(s)
	dockerWaits := h.starting() && r.Start.Before(h.dockerGivesUp(s, started))
	switch {
	case h.final:
		// It is replaced, whatever its probes say now.
	case r.Passed(), r.Busy && !h.starting():
		h.countPass(s)
	case h.starting() && h.Excused:
		h.FailingStreak, h.FailingSince, h.StartBound = 0, time.Time{}, time.Time{}
	case h.starting() && s.guesses.Probe.Optional():
		h.Waived, h.StartBound = h.waives(s, started, r), time.Time{}
	case h.starting() && r.Start.Sub(loop.Later(started, excusedUntil)) < s.StartPeriod:
		// Inside the grace period: logged, but not counted.
	case dockerWaits && h.startLimited(s):
		// The limit must not end the start before the next probe.
		h.StartBound = loop.Later(h.startBound(s, started), r.End.Add(s.StartInterval).Add(DefaultInterval))
	case dockerWaits && h.FailingStreak+1 >= s.Retries:
		// The last retry is kept until Docker would use it.
	case h.startLimited(s):
		h.StartBound = h.startBound(s, started)
		if h.Required.patient(loop.Later(h.FirstProbe, excusedUntil), r.End) {
			break
		}
		h.controlDue = h.inGate(s) && h.Evidence.stableClientError(r) && r.Start.Sub(excusedUntil) >= (GateRun-1)*GateInterval
		if s.guesses.StartLimit && h.isBroken(s, r) {
			return h.failStart(fmt.Sprintf("%d probes in a row got an error that no slow start explains, %s", h.broken, lastProbe(r)), false)
		}
		if !h.StartBound.After(r.End) {
			return expire(h, s)
		}
	default:
		h.countFailure(s, r)
	}
	return h
}

// countPass ends the streak. A container that was withdrawn after its start is healthy again after
// ReturnAfter passes in a row.
func (h *Health) countPass(s Settings) {
	if h.EverHealthy && h.FailingStreak > 0 {
		h.Dips = appendDip(h.Dips, h.FailingSince)
	}
	if h.Passes++; h.Withdrawn && !h.starting() && h.Passes < s.ReturnAfter {
		h.Status = Unhealthy
	} else {
		h.Status, h.Withdrawn, h.Passes = Healthy, false, 0
	}
	h.EverHealthy, h.Waived, h.StartBound = true, false, time.Time{}
	h.FailingStreak, h.counted = 0, 0
	h.ReplaceReason, h.FailingSince = "", time.Time{}
}

// countFailure adds a failure to the streak and applies the thresholds. Toward a replacement, only the
// failures since the last excuse count.
func (h *Health) countFailure(s Settings, r Result) {
	h.Passes = 0
	if h.FailingStreak++; h.FailingStreak == 1 {
		h.FailingSince = r.Start
	}
	if h.FailingStreak >= s.Retries {
		h.Status, h.Withdrawn = Unhealthy, s.Action != None
	}
	if h.Excused || h.counted > 0 && h.countedSince.Before(h.Required.ExcusedUntil) {
		h.counted, h.ReplaceReason = 0, ""
	}
	if h.Excused {
		return
	}
	if h.counted++; h.counted == 1 {
		h.countedSince = r.Start
	}
	failures := h.FailingStreak
	if !h.Required.ExcusedUntil.IsZero() {
		failures = h.counted
	}
	if r.Patience > 0 && r.End.Sub(h.countedSince) < r.Patience {
		h.ReplaceReason = ""
		return
	}
	if h.Required.patient(h.countedSince, r.End) || s.Action != Replace {
		return
	}
	if limit := h.replaceAfter(s, r); failures >= limit && h.ReplaceReason == "" {
		h.ReplaceReason = fmt.Sprintf("%v: %s probes failed, %s", Unhealthy, tally(failures, limit), lastProbe(r))
	}
}

// expire returns the health of a container that has reached StartBound without a
// pass. At least one probe must have failed.
func expire(h Health, s Settings) Health {
	last := h.Log[len(h.Log)-1]
	if h.inGate(s) {
		return h.failStart(fmt.Sprintf("health gate not passed within %v, %s", GateBound, lastProbe(last)), true)
	}
	return h.failStart(fmt.Sprintf("no probe passed within %v of the first one, %s", s.StartLimit, lastProbe(last)), false)
}

// failStart returns the health of a container whose start has failed. If final, no
// later pass changes that.
func (h Health) failStart(why string, final bool) Health {
	h.Status, h.Withdrawn, h.ReplaceReason = Unhealthy, true, fmt.Sprintf("%v: %s", Unhealthy, why)
	h.StartBound, h.controlDue, h.final = time.Time{}, false, final
	return h
}

// controlled returns the health after a gate's control probe, which is sent after
// GateRun equal client errors. If the task itself gave an answer that does not
// pass, the gate ends early. Otherwise it goes on.
func (h Health) controlled(r Result) Health {
	h.controlDue = false
	h.Evidence.AnsweredBy = cmp.Or(r.By, probe.Unknown)
	if h.Evidence.AnsweredBy != probe.Application || r.Passed() {
		return h
	}
	h.Evidence.EndedEarly = true
	run := h.Evidence.ProbeSequence[len(h.Evidence.ProbeSequence)-1]
	return h.failStart(fmt.Sprintf("health gate ended early: %d probes in a row were answered %s", run.Count, run.Result), true)
}

// starting reports whether the container has never passed, under this daemon or an
// earlier one.
func (h Health) starting() bool { return !h.EverHealthy && !h.proved }

// inGate reports whether the container has yet to pass its gate.
func (h Health) inGate(s Settings) bool { return s.Profile == Gate && h.starting() }

// startLimited reports whether the start is judged by a time limit instead of by
// the number of failures.
func (h Health) startLimited(s Settings) bool {
	return h.starting() && h.ReplaceReason == "" && s.Action != None && (s.Profile == Gate || s.StartLimit > 0)
}

// startBound returns when the time limit on the start ends. It begins again after an excuse.
func (h Health) startBound(s Settings, started time.Time) time.Time {
	if s.Profile == Gate {
		return loop.Later(started, h.Required.ExcusedUntil).Add(GateBound)
	}
	return loop.Later(h.FirstProbe, h.Required.ExcusedUntil).Add(s.StartLimit)
}

// NextDelay returns the wait from the end of a probe to the next, or from the
// start of the main process to the first.
func NextDelay(h Health, s Settings) time.Duration {
	wait, fixed := s.Interval, s.FixedRate
	switch {
	case h.inGate(s):
		wait, fixed = GateInterval, true
	case !h.EverHealthy && !h.startOver && !h.Waived:
		wait = s.StartInterval
		if len(h.Log) == 0 && s.First != 0 {
			return s.First
		}
	}
	if last := len(h.Log) - 1; fixed && last >= 0 {
		return max(wait-h.Log[last].End.Sub(h.Log[last].Start), 0)
	}
	return max(wait, MinDuration)
}

// attemptTimeout returns the timeout of a probe that begins now.
func attemptTimeout(h Health, s Settings, started, now time.Time) time.Duration {
	if !h.inGate(s) {
		return h.Timeout(s)
	}
	return min(GateTimeout, max(h.startBound(s, started).Sub(now), GateMinTimeout))
}

// appendLog returns a new log of the last MaxLog results.
func appendLog(log []Result, r Result) []Result {
	kept := log[max(0, len(log)-MaxLog+1):]
	return append(append(make([]Result, 0, len(kept)+1), kept...), r)
}
