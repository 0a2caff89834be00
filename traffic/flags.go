// SPDX-License-Identifier: BSD-2-Clause

package traffic

import "satld/internal/model/condition"

// Nodes exchange a backend's state as flags. Only this file reads and writes those; all other code uses a
// condition.Standing or a condition.Choice.

// detail is the part of a standing that the flags cannot express.
type detail struct {
	withdrawn    bool // as opposed to starting
	inPenalty    bool
	appUnhealthy bool
	load         condition.Load
	reach        condition.Reach
	closed       condition.Closed
	replaces     string
}

// Standing returns what is known about the backend.
func (b Backend) Standing() condition.Standing {
	s := condition.Standing{Stop: b.Stage.Stop(), AppUnhealthy: b.detail.appUnhealthy, Load: b.detail.load, Reach: b.detail.reach}
	s.Closed, s.Replaces = b.detail.closed, b.detail.replaces
	switch {
	case !b.Process:
		s.Traffic = condition.NoProcess
	case b.Serving:
		s.Traffic = condition.Serves
	case b.Fit:
		s.Traffic = condition.Standby
	case b.Unhealthy:
		s.Traffic = condition.Fallback
	case b.detail.withdrawn || s.Stop != condition.Live:
		s.Traffic = condition.Excluded
	default:
		s.Traffic = condition.Starting
	}
	switch {
	case b.Failing && b.detail.inPenalty:
		s.Checks = condition.InPenalty
	case b.Failing:
		s.Checks = condition.ChecksFail
	}
	if b.LastResort {
		s.Reach.Daemon = condition.DaemonSilent
	}
	if b.Lost {
		s.Reach.Machine = condition.MachineLost
	}
	if b.Lost && b.Stage == Ended {
		s.Reach.Daemon = condition.DaemonDown
	}
	s.Reach.NoAddress = b.Remote && len(b.Endpoints) == 0
	return s
}

// With returns the backend with another standing.
func (b Backend) With(s condition.Standing) Backend {
	b.Process = s.Traffic != condition.NoProcess
	b.Serving = s.Traffic == condition.Serves
	b.Fit = s.Traffic == condition.Standby
	b.Unhealthy = s.Traffic == condition.Fallback
	b.Failing = s.Checks != condition.ChecksPass
	b.Stage = StageOf(s.Stop)
	b.Ejected, b.LastResort, b.Lost = false, false, false
	s.Reach.NoAddress = false // it follows from the endpoints
	b.detail = detail{
		withdrawn: s.Traffic == condition.Excluded && s.Stop == condition.Live,
		inPenalty: s.Checks == condition.InPenalty, appUnhealthy: s.AppUnhealthy, load: s.Load, reach: s.Reach,
		closed: s.Closed, replaces: s.Replaces,
	}
	return b
}

// Withheld returns the backend of a task that must not serve, whatever its probes say.
func (b Backend) Withheld() Backend { return b.With(b.Standing().Withheld()) }

// AsStandby returns the backend of an ordinary task as that of a canary without traffic.
func (b Backend) AsStandby() Backend {
	b.Standby, b.Fit, b.Serving, b.Unhealthy = true, b.Serving, false, false
	return b
}

// decided returns the backend with its choice in its flags, for readers that do not call condition.Pick.
// These cannot express that only the published ports avoid it.
func (r *record) decided() Backend {
	c := r.choice
	s := condition.Standing{Traffic: c.Traffic, Stop: c.Address, Checks: c.Checks}
	switch {
	case !c.Alive():
		s.Traffic, s.Checks = condition.NoProcess, condition.ChecksPass
	case c.Reason.OutOfReach(), c.Reason.GivesWay():
		s = s.Withheld()
	case c.Named() && c.Load != condition.Calm:
		s.Traffic, s.Checks = condition.Serves, condition.ChecksPass // the flags cannot say why it stays
	}
	b := r.With(s)
	b.Ejected, b.LastResort, b.Lost = c.Reason == condition.ReasonEjected, c.LastResort(), c.Lost()
	return b
}

// reported returns a backend of this node as others need it: with its standing, from which they make their own choice.
func (r *record) reported() Backend {
	b := r.Backend
	b.Ejected = r.choice.Reason == condition.ReasonEjected
	return b
}

// frozen returns a backend for a Snapshot. A table that has only its flags makes the same choice again.
func (r *record) frozen() Backend {
	b := r.decided()
	b.Failing, b.Ports, b.detail = b.Ejected, nil, detail{}
	return b
}

// ejectedAsGiven returns the backend such that condition.Pick leaves it out if it is Ejected, and ejects it for nothing else.
func (b Backend) ejectedAsGiven() Backend {
	if b.Ejected {
		return b.Withheld()
	}
	b.Failing = false
	return b
}

// StageOf returns a stage as nodes exchange it.
func StageOf(s condition.Stage) Stage {
	switch s {
	case condition.Live:
		return ""
	case condition.Draining:
		return Draining
	case condition.HandedOver:
		return HandedOver
	}
	return Ended
}

// Stop is the inverse of StageOf. A stage of a later release counts as the first one.
func (s Stage) Stop() condition.Stage {
	switch s {
	case "":
		return condition.Live
	case HandedOver:
		return condition.HandedOver
	case Ended:
		return condition.Ended
	}
	return condition.Draining
}
