// SPDX-License-Identifier: BSD-2-Clause

package schedule

import "time"

// Field is a part of a service's spec. Its value is a number, 0 or 1 for a switch, or one of the
// constants below.
type Field int

// The fields. A change of those before On always replaces the tasks.
const (
	Version   Field = iota // of the image
	App                    // how that behaves
	Readiness              // it has a readiness probe too
	Unroute                // unhealthy tasks are only withdrawn
	Volume                 // each slot has one, or a directory in its place
	Unnamed                // instead it has a replica ID and an unnamed volume. Without StopFirst, it leaves its order to the Preset
	Attempts               // MaxAttempts
	Force                  // ForceUpdate
	Port                   // added to the target port
	Network                // the number of an overlay network
	Address                // the last byte of its fixed address, which needs SubnetNetwork and one replica
	Files                  // that of a secret and a config
	HostPort               // it also publishes a port in host mode
	Grace                  // seconds until a stop ends with SIGKILL, instead of 10
	Interval               // seconds between probes, instead of the default
	Migration              // each deploy first writes a job, which the service starts after

	On      // the constraint
	PerNode // MaxReplicas
	Memory  // the limit, in units of 64 MiB
	Reserve // memory
	Spread  // it prefers to spread over labelled and other nodes

	Global
	Replicas
	StopFirst
	RollBackStopFirst // whatever the order of updates is, as by default
	Parallelism       // 0: all at once
	OnFailure
	UpdateDelay // seconds
	Tolerance   // MaxFailureRatio, in percent
	Canaries
	Standby      // canaries get no traffic
	PromoteAfter // seconds
	RequiresDB
	AfterDB
	ReplaceParallelism
	DrainTime // seconds
	FailOpen
	Eject
	KeepConnections
	Rebalance
	MaxDelay     // seconds up to which the restart delay doubles
	Note         // a label without a meaning
	LongRequests // some requests of its clients take many seconds
	AppHealth    // it is an application of its own, whose health its traffic follows
	Stacked      // it forms a stack with its migration, which is deployed and rolled back as a whole
	Preset       // it has the preset production
	Safe         // it has the default policy, with the pace of PresetWithPace. Without either field, it has the preset none
	Compose      // it has the mark of satl compose
	Derived      // it is given no replica ID for its Unnamed volume, as by `service create`
	Route        // the number of its route's host. Only the simulation plays it, and Generate leaves it to sim.WithRoutes

	// These are for the job.
	Every    // minutes between its runs
	Timeout  // seconds
	AfterWeb // it waits for that service

	fields
)

// The values of App.
const (
	Good       = iota
	Slow       // needs some seconds to start, and ignores its stop signal
	Leaking    // passes its probes once, and then fails as with FailSlowly until it ends
	ShortLived // crashes after 30 s
	WrongPort  // passes its probes, but does not listen where its published port leads
	Crashing   // exits before it answers
	Broken     // answers 503
	Missing    // is in no registry
)

// The values of Preset.
const (
	NoPreset        = iota
	PresetRules     // the start limit, the update's monitor and the restart delay stay as without it
	PresetWithTimes // it fills these in too, and a parallelism of 1 is an unset one
	PresetWithPace  // likewise, but only for the monitor and the parallelism
)

// The values of Volume.
const (
	NoVolume = iota
	NamedVolume
	Directory    // a bind mount, whose source the node creates
	SharedVolume // one for all such services, which form a stack. Each has one replica, and is not Stacked
)

// SubnetNetwork is the one value of Network for which the operator chooses the subnet.
const SubnetNetwork = 3

// The values of Unnamed, which say when a process writes to that volume.
const (
	NoUnnamed = iota
	WrittenAtStart
	WrittenAtStop // at its stop signal, as Redis does
	NeverWritten
)

// The values of Stacked.
const (
	NotStacked = iota
	AtOnce     // both are written in one transaction
	Led        // the leader writes the service when its migration has completed, as for a Compose project
	Atomically // like Led, and the leader undoes a deploy that fails or takes longer than AtomicTimeout
)

// AtomicTimeout is how long an atomic deploy may take.
const AtomicTimeout = 2 * time.Minute

// The values of Migration.
const (
	NoMigration = iota
	GoodMigration
	BadMigration
)

// The values of On.
const (
	OnAny = iota
	OnWorkers
	OnLabelled
)

// The values of Reserve.
const (
	Nothing = iota
	Little
	Much // a node has room for two such tasks
)

// The values of OnFailure.
const (
	PauseUpdate = iota
	RollBackUpdate
	ContinueUpdate
	PresetAction // the spec names none
)

var fieldNames = []string{
	Version: "version", App: "app", Readiness: "readiness", Unroute: "unroute", Volume: "volume", Attempts: "attempts", Force: "force",
	Port: "port", Network: "network", Address: "address", Files: "files", Reserve: "reserve", HostPort: "host-port", Grace: "grace", Interval: "interval", Migration: "migration",
	RollBackStopFirst: "roll-back-stop-first", Spread: "spread", UpdateDelay: "update-delay", Tolerance: "tolerance", MaxDelay: "max-delay",
	On: "on", PerNode: "per-node", Memory: "memory", Global: "global", Replicas: "replicas", StopFirst: "stop-first",
	Parallelism: "parallelism", OnFailure: "on-failure", Canaries: "canaries", Standby: "standby", PromoteAfter: "promote-after",
	RequiresDB: "requires-db", AfterDB: "after-db", ReplaceParallelism: "replace-parallelism", DrainTime: "drain-time",
	FailOpen: "fail-open", Eject: "eject", KeepConnections: "keep-connections", Rebalance: "rebalance", Note: "note", Stacked: "stacked",
	Unnamed: "unnamed", Preset: "preset", Safe: "safe", Compose: "compose", Derived: "derived", Route: "route", AppHealth: "app-health", LongRequests: "long-requests", Every: "every", Timeout: "timeout", AfterWeb: "after-web",
}

var valueNames = [fields][]string{
	App:       {Good: "good", Slow: "slow", Leaking: "leaking", ShortLived: "short-lived", WrongPort: "wrong-port", Crashing: "crashing", Broken: "broken", Missing: "missing"},
	Unnamed:   {NoUnnamed: "none", WrittenAtStart: "written-at-start", WrittenAtStop: "written-at-stop", NeverWritten: "never-written"},
	Migration: {NoMigration: "none", GoodMigration: "good", BadMigration: "bad"},
	On:        {OnAny: "any", OnWorkers: "workers", OnLabelled: "labelled"},
	Reserve:   {Nothing: "nothing", Little: "little", Much: "much"},
	OnFailure: {PauseUpdate: "pause", RollBackUpdate: "rollback", ContinueUpdate: "continue", PresetAction: "preset"},
}

// Setting gives a field a value.
type Setting struct {
	Field Field
	Value int
}

// Service has the value of each field.
type Service [fields]int

// Default is a service without settings. It has a published port and an HTTP probe.
var Default = Service{Version: 1, Replicas: 1, Parallelism: 1}

// With returns the service with the settings applied.
func (s Service) With(settings ...Setting) Service {
	for _, c := range settings {
		s[c.Field] = c.Value
	}
	return s
}

// Has reports whether a field is set.
func (s Service) Has(f Field) bool { return s[f] != 0 }

// HasRolloutRules reports whether the service has satld's rules for rollouts, and not Swarm's.
func (s Service) HasRolloutRules() bool { return s.Has(Preset) || s.Has(Safe) }

// Works reports whether the service's image can pass its probes, and so get traffic.
func (s Service) Works() bool { return s[App] <= WrongPort }

// FailsLater reports whether the service's image passes its probes only at first.
func (s Service) FailsLater() bool { return s[App] == Leaking || s[App] == ShortLived }

// Revision returns only the fields whose change always replaces the tasks.
func (s Service) Revision() Service {
	clear(s[On:])
	return s
}

// Template returns only the fields that are part of a task's spec.
func (s Service) Template() Service {
	clear(s[Global:])
	return s
}

// AllAtOnce reports whether an update of so many replicas stops them all before it starts new ones. Two
// tasks cannot have the same port on a host, whatever the order.
func (s Service) AllAtOnce(replicas int) bool {
	return (s.Has(StopFirst) || s.Has(HostPort)) && (!s.Has(Parallelism) || s[Parallelism] >= replicas)
}

// Fits reports whether a node has room for another task, beside those of this service and of all services.
func (s Service) Fits(own, all int) bool {
	return (!s.Has(PerNode) || own < s[PerNode]) && (!s.Has(HostPort) || own == 0) && (s[Reserve] != Much || all < 2)
}

// FitsAll reports whether so many replicas fit on so many empty nodes.
func (s Service) FitsAll(replicas, nodes int) bool {
	return nodes > 0 && s.Fits((replicas-1)/nodes, (replicas-1)/nodes)
}
