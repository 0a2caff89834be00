// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
)

// Container holds the facts about a container of this node that a verdict depends on.
type Container struct {
	ID      string
	Labels  map[string]string
	Created time.Time
	Started time.Time
	Running bool
	Ended   time.Time // zero before its end

	Probed bool // it has a probe, which may not have run yet
	Health taskhealth.Status

	// Set only for tasks of services.
	Slot       string // service and slot
	Stopping   bool   // it is being stopped
	FollowsApp bool   // its traffic depends on the verdict, which opts the application in

	// FileProblem is what is wrong with the status file of a running container with
	// LabelFile, or "".
	FileProblem string
}

// Declared says whether the cluster's services opt in for an application.
type Declared int

// The values of Declared.
const (
	Undeclared Declared = iota // no service belongs to it
	OptedOut                   // its services do not opt in
	OptedIn                    // its services opt in
)

// Values of satl.App.Rule. They have no data of the application, because untrusted clients can read them.
const (
	ruleUngated    = "the application did not opt in to be gated by its health"
	ruleHealthy    = "every container with a probe is healthy"
	ruleFile       = "the status file says healthy"
	ruleNone       = "no containers"
	ruleNoProbe    = "no container has a probe"
	ruleNotRunning = "a container with a probe is not running"
	ruleStarting   = "a container with a probe is starting"
	ruleUnhealthy  = "a container with a probe is unhealthy"
	ruleNoFile     = "the container with the status file is not running"
	ruleNotYet     = "not checked yet"
)

// endedRetention is how long a task that ended by itself makes its application unhealthy
// while it has no successor on this node. After that its successor probably runs on
// another node. Its record remains in the task history for much longer.
const endedRetention = time.Minute

// Judge returns the verdict on an application from all containers of this node. Each
// slot of a service counts as one container: while an old task still serves beside a
// new one that is starting, the old one counts.
func Judge(name string, declared Declared, all []Container, now time.Time) satl.App {
	v := satl.App{Name: name, Checked: now}
	var members []Container
	for _, c := range all {
		if slices.Contains(names(c.Labels), name) {
			members = append(members, c)
		}
	}
	counts := current(members, now)
	v.Gated = gated(declared, members, counts)
	if !v.Gated {
		v.Healthy, v.Rule = true, ruleUngated
		return v
	}
	if v.Rule = byFile(counts); v.Rule == "" {
		v.Rule = byProbes(counts)
	}
	v.Healthy = v.Rule == ruleHealthy || v.Rule == ruleFile
	return v
}

// gated reports whether an application has opted in, through its services or one of its
// containers. counts are the members that count now; if there are none, all members are
// considered. An unknown application is gated too: otherwise it would be healthy.
func gated(declared Declared, members, counts []Container) bool {
	if len(counts) == 0 {
		counts = members
	}
	return declared == OptedIn || declared == Undeclared && len(members) == 0 ||
		slices.ContainsFunc(counts, func(c Container) bool { return c.FollowsApp || OptsIn(c.Labels) })
}

// byFile returns the rule for an application with a status file, or "" without one.
func byFile(members []Container) (rule string) {
	for _, c := range members {
		switch {
		case c.Labels[LabelFile] == "":
		case !c.Running, c.stoppedUnhealthy():
			return ruleNoFile
		case c.FileProblem != "":
			return "status file: " + c.FileProblem
		default:
			rule = ruleFile
		}
	}
	return rule
}

// byProbes returns the rule for the worst state among the containers with a probe.
func byProbes(members []Container) (rule string) {
	if len(members) == 0 {
		return ruleNone
	}
	found := make(map[string]bool)
	for _, c := range members {
		switch {
		case !c.Probed:
		case !c.Running:
			found[ruleNotRunning] = true
		case c.Health == healthcheck.Unhealthy:
			found[ruleUnhealthy] = true
		case c.Health == healthcheck.Starting:
			found[ruleStarting] = true
		default:
			found[ruleHealthy] = true
		}
	}
	for _, rule := range []string{ruleNotRunning, ruleUnhealthy, ruleStarting, ruleHealthy} {
		if found[rule] {
			return rule
		}
	}
	return ruleNoProbe
}

// current returns the containers that count now: all that are not tasks, and at most
// one task for each slot.
func current(members []Container, now time.Time) (out []Container) {
	slots := make(map[string]Container)
	hasPredecessor := make(map[string]bool) // on this node, by slot
	var order []string
	for _, c := range members {
		switch best, seen := slots[c.Slot]; {
		case c.Slot == "":
			out = append(out, c)
		case c.Stopping && !c.stoppedUnhealthy(), !c.Running && !c.Ended.IsZero() && now.Sub(c.Ended) > endedRetention:
			// It is being replaced, or history. A task that is stopped because it is
			// unhealthy counts until its successor does.
		case !seen:
			order = append(order, c.Slot)
			slots[c.Slot] = c
		default:
			hasPredecessor[c.Slot] = true
			if c.outranks(best) {
				slots[c.Slot] = c
			}
		}
	}
	for _, slot := range order {
		if c := slots[slot]; hasPredecessor[slot] || !c.joins(members, now) {
			out = append(out, c)
		}
	}
	return out
}

// outranks reports whether a task stands for its slot rather than another one.
func (c Container) outranks(other Container) bool {
	if c.serves() != other.serves() {
		return c.serves()
	}
	return c.Created.After(other.Created)
}

// joins reports whether a task is starting beside an earlier one of its service that serves. That
// happens when an update or a drain moves its slot here, and takes nothing from this node.
func (c Container) joins(members []Container, now time.Time) bool {
	if !c.starting(now) {
		return false
	}
	heldBack := !c.Running && now.Sub(c.Created) > endedRetention // as by a paused rollout, so its sibling may be younger
	return slices.ContainsFunc(members, func(o Container) bool {
		earlier := !o.Started.IsZero() && o.Started.Before(c.Created)
		stays := o.serves() && !o.Stopping
		return o.service() == c.service() && (earlier || heldBack) && stays
	})
}

// service returns the part of Slot that names a task's service.
func (c Container) service() string {
	service, _, _ := strings.Cut(c.Slot, "/")
	return service
}

// starting reports whether a container has yet to run, to pass its probe or to write its status file.
func (c Container) starting(now time.Time) bool {
	if !c.Running {
		return c.Ended.IsZero()
	}
	if c.Probed && c.Health != healthcheck.Healthy {
		return c.Health == healthcheck.Starting
	}
	return c.FileProblem != "" && now.Sub(c.Started) < firstWrite
}

// serves reports whether a task runs and passes its probe and status file, if any.
func (c Container) serves() bool {
	return c.Running && (!c.Probed || c.Health == healthcheck.Healthy) && c.FileProblem == ""
}

// stoppedUnhealthy reports whether a task is being stopped because it is unhealthy.
func (c Container) stoppedUnhealthy() bool {
	return c.Stopping && c.Probed && c.Health == healthcheck.Unhealthy
}

// notChecked returns the verdict before the first pass, or when the last one is too
// old.
func notChecked(name string, age time.Duration) satl.App {
	v := satl.App{Name: name, Gated: true, Rule: ruleNotYet}
	if age > 0 {
		v.Rule = fmt.Sprintf("not checked for %v", age.Round(time.Second))
	}
	return v
}
