// SPDX-License-Identifier: BSD-2-Clause

// Package record holds what the state directory says about a container, its file format, and what follows from
// it alone: names, phases, restarts, and the condition that decides its traffic.
package record

import (
	"cmp"
	"strconv"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
	"satld/executor/internal/stop"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/guess"
	"satld/internal/model/mountowner"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/swarmspec"
	"satld/traffic"
	"satld/traffic/redirect"
)

// Record is what the state directory says about a container, so that the next daemon can take
// it over. It has what the judge of its health has found, but no results: each daemon probes for itself.
type Record struct {
	Version int
	ID      string
	Name    string
	Image   string
	ImageID string
	OS      string // of the image's configuration
	Created time.Time

	TaskID      string
	Jail        string `json:",omitempty"` // name of its jail, if that is not ID
	ServiceID   string
	ServiceName string
	NodeID      string
	Slot        uint64
	OneOff      bool `json:",omitempty"` // it runs a command of `service run`, and has no task

	Replica      replica.ID       `json:",omitempty"`
	TaskHostname traffic.Hostname `json:",omitzero"`

	Config         *container.Config
	HostConfig     *container.HostConfig
	Mounts         []mounts.MountPoint // besides those of HostConfig.Tmpfs; never changed in place
	RemoveVolumes  bool                // its anonymous volumes are removed with it
	Endpoints      []Endpoint          // none if it uses the network of the host or of another container
	Ports          []redirect.Port
	ProbePort      uint16 // for a probe that names no port
	Args           []string
	FailOpen       bool          // service label satl.traffic.fail-open
	NotReadyNames  bool          `json:"NotReady"` // service label satl.dns.not-ready: DNS lists the task while it starts
	Drain          time.Duration // service label satl.traffic.drain
	DrainFollows   bool          `json:",omitempty"` // there is no such label: the drain also lasts while clients use the task
	ReplaceLimited bool          `json:"InTurn"`     // service label satl.health.replace-parallelism: the leader must permit its replacement
	Requires       string        `json:",omitempty"` // service label satl.health.requires
	After          string        `json:",omitempty"` // the services that it starts after, separated by commas
	Stack          string        `json:",omitempty"` // in which the names of required services are looked up first
	Key            string        `json:",omitempty"` // service label satl.stack.service
	ContainerName  string        `json:",omitempty"` // service label satl.stack.container-name
	Host           bool          // uses the host's own network stack

	Eject           bool `json:",omitempty"` // service label satl.traffic.eject
	KeepConnections bool `json:",omitempty"` // service label satl.traffic.keep-connections
	FollowsApp      bool `json:",omitempty"` // service label satl.traffic.app-health

	Routing Routing `json:",omitzero"`

	Level      policy.Level `json:",omitzero"`
	Guesses    guess.Set    `json:",omitzero"`  // about its probe
	ImageProbe bool         `json:",omitempty"` // the command of a task's probe is that of its image
	OwnCommand bool         `json:",omitempty"` // it does not run the command of its image

	State     State
	Frozen    bool   // paused by a commit or snapshot, not by a client: the next daemon resumes it
	Run       int    // number of this run; 0 if runs need no names of their own
	Root      string // path of the container's "/" on the host, in the last run
	Started   time.Time
	Finished  time.Time
	ExitCode  int
	OOMKilled bool
	NodeShort bool `json:",omitempty"` // see oom.Kills
	Error     string
	Restarts  int // by the restart policy since a client started it; of a task, the failures before it

	// These are of the restart policy of a container of `run`: see PlanRestart.
	ManuallyStopped bool          // by a client
	RestartDelay    time.Duration // before the last restart
	RestartAt       time.Time     // when the next one is due, in the state Restarting

	// A client has sent this signal in this run: see EndedBySignal.
	Signal   syscall.Signal `json:",omitzero"`
	SignalAt time.Time      `json:",omitzero"`

	Boot      string // Config.Boot when it started
	Phase     Phase  // progress of this run
	Reason    string // why it is unhealthy, or was stopped for its health
	Killed    bool   `json:"-"` // SIGKILL is being sent; not saved, because the next daemon sees the result
	Unready   bool   // an operator has withdrawn the task from traffic
	InRollout bool   // a rollout created the task and still watches it
	Discarded bool   // its task is no longer assigned to this node: remove the container when it has ended
	OfCompose bool   `json:",omitempty"` // see facts.OfCompose
	Held      bool   `json:",omitempty"` // a client has stopped it, or is doing so, and its task does not end with it
	Suspended bool   `json:",omitempty"` // its last hold is or was that of a suspended task, so it needs no client's start

	Canary swarmspec.CanaryTraffic `json:",omitempty"` // until its task is promoted

	// These are about the proof of its release.
	Replaces     string   `json:",omitempty"` // see taskstate.Rollout
	DataOf       string   `json:",omitempty"` // likewise
	Baseline     string   `json:",omitempty"` // the fingerprint of that data before the first start, or "" if that is unknown
	Untouched    bool     `json:",omitempty"` // see condition.Condition
	Snapshots    []string `json:",omitempty"` // likewise
	OwnSnapshots bool     `json:",omitempty"` // no earlier task has taken them

	taskhealth.Findings
	Outage condition.Outage `json:",omitzero"` // that excuses its failures; an ended run keeps its last one
	App    condition.App    `json:",omitzero"`

	// These explain what is wrong with a run.
	Redirect  int              `json:",omitempty"` // see condition.Condition
	OOMKills  int              `json:",omitempty"` // its processes that were killed for memory, at the last count while it ran
	Starved   bool             `json:",omitempty"` // see condition.Condition
	FileLimit uint64           `json:",omitempty"` // see condition.Condition
	Defect    *program.Defect  `json:",omitempty"` // why its command could not be executed
	Space     []diskspace.Disk `json:",omitempty"` // of its volumes when it crashed; never changed in place

	Unwritable []mountowner.UnwritableMount `json:",omitempty"` // likewise, of its mounts

	Alone alone `json:",omitzero"` // how its node restarts a task while there is no leader

	// SnapshotOf names the volumes of which a snapshot is being taken. The next daemon runs the
	// commands after it. The slice is never changed in place.
	SnapshotOf []string

	// These describe a stop in progress, so that the next daemon can finish it.
	StopSignal int           // 0: the container's own
	StopGrace  time.Duration // time between signal and SIGKILL; negative: never killed
	stop.Progress

	// These are not saved.
	Pinned        bool   `json:"-"` // see condition.Condition
	LimitsRefused string `json:"-"` // why the task keeps other limits than its spec has
	Unreadable    error  `json:"-"` // why its file, or that of its process, cannot be read; the record is then not saved

	resolved *healthcheck.Policy // what Probing returns, which is fixed once the container exists
}

// RuntimeID returns the name of the container's run in the runtime and the networks. That is
// the container's ID, but a jail has the ID of its task, as in SatL, and a number in later runs,
// because a dying jail blocks its name.
func (r Record) RuntimeID() string {
	name := cmp.Or(r.Jail, r.ID)
	if r.Run < 2 {
		return name
	}
	return name + "-" + strconv.Itoa(r.Run)
}

// EarlierRun returns the name of the run before the last one, or "".
func (r Record) EarlierRun() string {
	if r.Run < 2 {
		return ""
	}
	r.Run--
	return r.RuntimeID()
}

// EndRun resets the fields that belong to one run.
func (r *Record) EndRun() {
	r.Phase, r.Reason, r.Killed, r.Error = PhaseStarting, "", false, ""
	r.StopSignal, r.StopGrace, r.Progress = 0, 0, stop.Progress{}
	r.Pinned, r.Signal, r.SignalAt = false, 0, time.Time{}
	r.OOMKilled, r.NodeShort, r.SnapshotOf = false, false, nil
	r.Findings = taskhealth.Findings{FastestPass: r.FastestPass, Struggled: r.Struggled}
	r.Outage, r.App = condition.Outage{}, condition.App{}
	r.Redirect, r.OOMKills, r.FileLimit, r.Defect, r.Space, r.Unwritable, r.Starved = 0, 0, 0, nil, nil, nil, false
}

// StoppedForShutdown reports whether satld stops the run, or has stopped it, because the machine shuts down.
func (r Record) StoppedForShutdown() bool {
	return r.Phase.Stops() && r.Error == condition.TextMachineRestarted
}

// Waits reports whether the container of a held task has stopped, and waits for a client to start it.
func (r Record) Waits() bool { return r.Held && r.State == Exited }

// ShortID returns the first 12 characters of an ID, as Docker shows it.
func ShortID(id string) string { return id[:min(len(id), 12)] }

// SlotName returns a task's name without its ID: web.1, or web.<node id> for a global service.
func (r Record) SlotName() string {
	if r.Slot != 0 {
		return r.ServiceName + "." + strconv.FormatUint(r.Slot, 10)
	}
	return r.ServiceName + "." + r.NodeID
}

// Hostname returns the container's host name, by default its short ID.
func (r Record) Hostname() string { return cmp.Or(r.Config.Hostname, ShortID(r.ID)) }

// Volumes returns the container's mounts of volumes.
func (r Record) Volumes() (list []mounts.MountPoint) {
	for _, m := range r.Mounts {
		if m.Type == mount.TypeVolume {
			list = append(list, m)
		}
	}
	return list
}

// ReservedPorts returns the published ports that no other container may use now. A container
// of `run` has ports only while it runs or starts. A task keeps them from its preparation to
// its end.
func (r Record) ReservedPorts() []redirect.Port {
	if r.TaskID != "" && !r.State.Live() && (r.State != Created || r.Phase.Stops()) {
		return nil
	}
	return r.Ports
}

// ReleasePorts frees the ports of a container of `run`.
func (r *Record) ReleasePorts() {
	if r.TaskID == "" {
		r.Ports = nil
	}
}
