// SPDX-License-Identifier: BSD-2-Clause

// Package policy says what satld does for a service beyond the specification and Swarm. Admission derives a policy for
// each revision, and stores it with the spec. The leader copies it to each task. All other code reads it with Of.
//
// Rules: docs/reference/health/defaults.md.
package policy

import "maps"

// Label names the preset of a service. The same label of the cluster is the default.
const Label = "satl.preset"

// The values of Label.
const (
	Production = "production"
	None       = "none" // overrules the cluster's
)

// LabelEject turns the checks for ejection on or off, for a service or as the default of a cluster.
const LabelEject = "satl.traffic.eject"

// RecoveryLimit is how long a task with data may take to start.
const RecoveryLimit = "15m"

// Policy is what applies to a service and its tasks.
type Policy struct {
	Level
	Rules
	// Derived has the settings in the stored spec that are satld's, and not the user's.
	Derived Settings
}

// Of returns the policy in the labels of a service, or a task's copy of them.
func Of(labels map[string]string) Policy {
	p := Policy{Derived: Listed(labels[LabelDerived], "")}
	switch {
	case labels[Label] == Production:
		p.Level = Full
	case p.Derived.Has(RolloutRules):
		p.Level = SafeRollouts
	}
	p.Rules = p.Grants()
	return p
}

// Inherited returns the labels of a service, with those of its cluster that apply to running tasks at once.
func Inherited(labels, cluster map[string]string) map[string]string {
	all := map[string]string{}
	if cluster[Label] == Production && labels[Label] == "" {
		all[Label] = Production
	}
	if eject := cluster[LabelEject]; eject == "true" || eject == "" && all[Label] == Production {
		all[LabelEject] = "true"
	}
	if len(all) == 0 {
		return labels
	}
	maps.Copy(all, labels)
	return all
}

// Level selects the rules. Records hold the numbers, so they never change.
type Level int

// The levels.
const (
	Specification Level = iota // with Swarm's rollouts
	Full                       // the default of a Compose project
	SafeRollouts               // the default of other services, whose probes keep the specification's verdicts
)

// Named returns the level that Label has chosen in the labels of a service or a cluster.
func Named(labels map[string]string) (level Level, chosen bool) {
	if labels[Label] == Production {
		return Full, true
	}
	return Specification, labels[Label] == None
}

// String returns the name of a level for users.
func (l Level) String() string {
	return [...]string{Specification: None, Full: Production, SafeRollouts: "safe-rollouts"}[l]
}

// Grants returns the rules of a level.
func (l Level) Grants() Rules {
	if l == Specification {
		return Rules{}
	}
	all := l == Full
	return Rules{
		Probe:   Probe{WeighsLoad: all, Early: all, ImageLabel: all, ShortTimes: all},
		Rollout: Rollout{Proves: true, KeepsMajority: true},
		Restart: Restart{StandsIn: all, ExcusesStarts: all, AwaitsSchedule: true},
		Traffic: Traffic{WatchesSockets: true},
	}
}

// Derives returns the settings that satld chooses at a level.
func (l Level) Derives() Settings {
	return [...]Settings{Full: OfRollouts | OfTraffic | OfProbe, SafeRollouts: OfRollouts}[l]
}

// Rules are the parts of a policy that no setting of a spec expresses. With the zero value, none applies.
type Rules struct {
	Probe   Probe
	Rollout Rollout
	Restart Restart
	Traffic Traffic
}

// Probe has the rules for judging a task's health.
type Probe struct {
	WeighsLoad bool // a busy task is told from a broken one, and may keep its traffic
	Early      bool // a starting task is probed as soon as it listens
	ImageLabel bool // the health label of its image is checked
	ShortTimes bool // unset times are those of a published service, and stand for Docker's during the start
}

// Rollout has the rules for updates and planned stops.
type Rollout struct {
	Proves        bool // a release must prove itself, takes the traffic by a switch, and stays watched
	KeepsMajority bool // of replicas with their own data
}

// Restart has the rules for starting and replacing tasks.
type Restart struct {
	StandsIn       bool // an unhealthy task is stopped only once another serves in its place
	ExcusesStarts  bool // a task that has started before its dependency spends no attempt, even of a limited number
	AwaitsSchedule bool // a cron job does not run at its creation
}

// Traffic has the rules for choosing endpoints.
type Traffic struct {
	WatchesSockets bool // tasks that listen are preferred, and those that never do count as workers
}
