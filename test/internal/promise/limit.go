// SPDX-License-Identifier: BSD-2-Clause

// Package promise has what the simulation and the chaos test share to judge requests: the times that the
// manual promises, the excuses for a failed request, and the table that counts them.
package promise

import (
	"cmp"
	"time"

	"satld/test/internal/schedule"
)

// Limit is how long satld may take to react to an event.
type Limit struct {
	Promised time.Duration // by the manual
	margin   time.Duration // for the judge's own ticks, and for news to reach the other nodes
}

// Allowed returns how long a judge waits.
func (l Limit) Allowed() time.Duration { return l.With(0) }

// With adds the slack of a busy machine to Allowed. The result is at most twice the promise.
func (l Limit) With(slack time.Duration) time.Duration {
	return min(l.Promised+l.margin+slack, 2*l.Promised)
}

// then returns the limit of two reactions, one after the other.
func (l Limit) then(next Limit) Limit {
	return Limit{l.Promised + next.Promised, l.margin + next.margin}
}

// The promises of docs/reference/cluster.md.
var (
	// MachineLoss: "Within 2 s, the other nodes send new connections to other tasks."
	MachineLoss = Limit{2 * time.Second, 500 * time.Millisecond}
	// LinkLoss: "Within 12 s, each node stops sending new connections to the other's tasks." The same polls
	// find a node without satld.
	LinkLoss = Limit{12 * time.Second, time.Second}
	// PathLoss is the same promise, if only the overlay traffic fails.
	PathLoss = Limit{12 * time.Second, 3 * time.Second}
	// Repair: "After you repair a broken path, traffic flows again within 8 seconds." That is the data path.
	// The judges also apply it to a link, and to a daemon or a leader that returns.
	Repair = Limit{8 * time.Second, 2 * time.Second}
	// NewAddress: "The other nodes use the new address within 30 seconds."
	NewAddress = Limit{30 * time.Second, 5 * time.Second}
	// Reset: "Open connections are reset within 5 s" of the loss of a machine.
	Reset = Limit{Promised: 5 * time.Second}
)

// The promises of other pages.
var (
	// AtOnce, in docs/reference/health/traffic.md: "Ports and names follow a verdict at once. They do not wait
	// for the cluster's leader." The manual has no figure, so this is the judges' reading.
	AtOnce = Limit{Promised: time.Second}
	// ManagerSwitch, in docs/reference/cluster.md: "Its workers switch to another manager within 10 seconds".
	ManagerSwitch = Limit{10 * time.Second, 2 * time.Second}
	// DiskReport, in docs/reference/health/status.md: "The managers learn of a full disk within 25 seconds."
	DiskReport = Limit{Promised: 25 * time.Second}
	// NameTTL, in docs/reference/dns.md: "with a TTL of at most 5 s".
	NameTTL = Limit{Promised: 5 * time.Second}
	// Drain, in docs/reference/health/stopping.md: "but for at most 20 s". The hand-over follows.
	Drain = Limit{20 * time.Second, 3 * time.Second}
	// StopNotice, in docs/reference/known-issues.md: a node without a manager "delays each planned stop on other
	// nodes by up to 30 seconds".
	StopNotice = Limit{30 * time.Second, time.Second}
	// ScaleDownWait, on the same page: a scale-down "waits up to 5 minutes for the repair".
	ScaleDownWait = Limit{Promised: 5 * time.Minute}
	// LateProbe, in docs/reference/health/overload.md: "one more probe waits for up to 30 s".
	LateProbe = Limit{Promised: 30 * time.Second}
	// AfterOutage, in docs/reference/known-issues.md: "satld waits 10 seconds before it resets connections".
	AfterOutage = Limit{Promised: 10 * time.Second}
)

// Grace is the time from a task's stop signal to SIGKILL.
func Grace(spec schedule.Service) Limit {
	return Limit{Promised: time.Duration(cmp.Or(spec[schedule.Grace], 10)) * time.Second}
}

// Symptom is how a task fails.
type Symptom int

// The symptoms.
const (
	Errors Symptom = iota // it answers 503
	Hangs                 // or it fails only after the probe's timeout
)

// Ejection is the limit in docs/reference/health/broken-tasks.md: "1 s if it refuses connections or answers with
// errors, and 3 s if it hangs".
func Ejection(s Symptom) Limit {
	if s == Hangs {
		return Limit{3 * time.Second, time.Second}
	}
	return Limit{time.Second, time.Second}
}

// Withdrawal is the limit in docs/reference/health/healthchecks.md: "a task leaves traffic as soon as its last
// retry has failed". With the default probe, that is 10 s for errors and 16 s for a task that hangs.
func Withdrawal(spec schedule.Service, s Symptom) Limit {
	p := slowestProbe(spec)
	round := p.interval
	if s == Hangs {
		round += p.timeout
	}
	return Limit{retries * round, AtOnce.Promised}
}

// Return is the limit on the same page: "A withdrawn task returns after one pass". A probe that hangs may
// have begun just before the task recovered.
func Return(spec schedule.Service) Limit {
	p := slowestProbe(spec)
	return Limit{p.timeout + p.interval, AtOnce.Promised}
}

// retries is the default of a published service, which no schedule changes.
const retries = 2

type probe struct{ interval, timeout time.Duration }

// slowestProbe returns the longest times of a service's probes. A readiness probe always has the defaults.
func slowestProbe(spec schedule.Service) probe {
	defaults := probe{5 * time.Second, 3 * time.Second}
	if !spec.Has(schedule.Interval) {
		return defaults
	}
	interval := time.Duration(spec[schedule.Interval]) * time.Second
	own := probe{interval, min(interval, 30*time.Second)}
	if !spec.Has(schedule.Readiness) {
		return own
	}
	return probe{max(own.interval, defaults.interval), max(own.timeout, defaults.timeout)}
}
