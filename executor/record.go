// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/mounts"
	"satld/healthcheck"
	"satld/internal/atomicfile"
	"satld/internal/unreadable"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// recordVersion is raised when older daemons can no longer read the record.
const recordVersion = 2

// Record is what the state directory says about a container, so that the next daemon can take
// it over. It does not include health: each daemon probes for itself.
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

	Config         *container.Config
	HostConfig     *container.HostConfig
	Mounts         []MountPoint // besides those of HostConfig.Tmpfs; never changed in place
	RemoveVolumes  bool         // its anonymous volumes are removed with it
	Endpoints      []Endpoint   // none if it uses the network of the host or of another container
	Ports          []redirect.Port
	ProbePort      uint16 // for a probe that names no port
	Args           []string
	FailOpen       bool          // service label satl.traffic.fail-open
	NotReadyNames  bool          `json:"NotReady"` // service label satl.dns.not-ready: DNS lists the task while it starts
	Drain          time.Duration // service label satl.traffic.drain
	DrainFollows   bool          `json:",omitempty"` // there is no such label: the drain also lasts while clients use the task
	ReplaceLimited bool          `json:"InTurn"`     // service label satl.health.replace-parallelism: the leader must permit its replacement
	Requires       string        `json:",omitempty"` // service label satl.health.requires
	Stack          string        `json:",omitempty"` // in which the names of required services are looked up first
	Host           bool          // uses the host's own network stack

	State     State
	Frozen    bool   // paused by a commit or snapshot, not by a client: the next daemon resumes it
	Run       int    // number of this run; 0 if runs need no names of their own
	Root      string // path of the container's "/" on the host, in the last run
	Started   time.Time
	Finished  time.Time
	ExitCode  int
	OOMKilled bool
	Error     string
	Restarts  int // by the restart policy since a client started it; of a task, the failures before it

	// These are of the restart policy of a container of `run`: see planRestart.
	ManuallyStopped bool          // by a client
	RestartDelay    time.Duration // before the last restart
	RestartAt       time.Time     // when the next one is due, in the state Restarting

	// A client has sent this signal in this run: see endedBySignal.
	Signal   syscall.Signal `json:",omitzero"`
	SignalAt time.Time      `json:",omitzero"`

	Boot      string // Config.Boot when it started
	Phase     phase  // progress of this run
	Reason    string // why it is unhealthy, or was stopped for its health
	Killed    bool   `json:"-"` // SIGKILL is being sent; not saved, because the next daemon sees the result
	Unready   bool   // an operator has withdrawn the task from traffic
	InRollout bool   // a rollout created the task and still watches it
	Discarded bool   // its task is no longer assigned to this node: remove the container when it has ended

	Canary swarmspec.CanaryTraffic `json:",omitempty"` // until its task is promoted

	// Live is the verdict of its first or only probe, and Ready that of a readiness probe beside it.
	Live, Ready verdict `json:",omitzero"`
	Outage      Outage  `json:",omitzero"` // that excuses its failures; an ended run keeps its last one

	Alone alone `json:",omitzero"` // how its node restarts a task while there is no leader

	// SnapshotOf names the volumes of which a snapshot is being taken. The next daemon runs the
	// commands after it. The slice is never changed in place.
	SnapshotOf []string

	// These describe a stop in progress, so that the next daemon can finish it.
	StopSignal int           // 0: the container's own
	StopGrace  time.Duration // time between signal and SIGKILL; negative: never killed
	DrainBy    time.Time     // when the fixed part of the drain ends; zero: not begun, or no drain
	InUse      bool          `json:",omitempty"` // the drain has found clients
	HandedOver bool          `json:",omitempty"` // new connections to its addresses go to other tasks
	CommandAt  time.Time     `json:",omitzero"`  // when the stop command, and with it the grace period, began
	StopBy     time.Time     // when the grace period ends; zero: no signal sent yet, or never killed

	// These are not saved.
	failingProbes int    // how many of its probes have a streak of failures, also below their thresholds
	limitsRefused string // why the task keeps other limits than its spec has
	unreadable    error  // why its file, or that of its process, cannot be read; the record is then not saved

	resolved *healthcheck.Policy // what probing returns, which is fixed once the container exists
}

// runtimeID returns the name of the container's run in the runtime and the networks. That is
// the container's ID, but a jail has the ID of its task, as in SatL, and a number in later runs,
// because a dying jail blocks its name.
func (r Record) runtimeID() string {
	name := cmp.Or(r.Jail, r.ID)
	if r.Run < 2 {
		return name
	}
	return name + "-" + strconv.Itoa(r.Run)
}

// earlierRun returns the name of the run before the last one, or "".
func (r Record) earlierRun() string {
	if r.Run < 2 {
		return ""
	}
	r.Run--
	return r.runtimeID()
}

// endRun resets the fields that belong to one run.
func (r *Record) endRun() {
	r.Phase, r.Reason, r.Killed, r.Error = phaseStarting, "", false, ""
	r.StopSignal, r.StopGrace, r.DrainBy, r.StopBy = 0, 0, time.Time{}, time.Time{}
	r.InUse, r.HandedOver, r.failingProbes = false, false, 0
	r.OOMKilled, r.SnapshotOf, r.CommandAt = false, nil, time.Time{}
	r.Live, r.Ready, r.Outage = verdict{}, verdict{}, Outage{}
	r.Signal, r.SignalAt = 0, time.Time{}
}

// recordFile returns the path of a container's record.
func recordFile(dir, id string) string { return filepath.Join(dir, id, "container.json") }

// oldRecord returns the path of the previous version of the record.
func oldRecord(dir, id string) string { return recordFile(dir, id) + ".old" }

// fileMode is the mode of files in the state directory.
const fileMode = 0o600

// saveRecord replaces the record atomically. It does not wait until the data is on disk: a
// power failure ends the container anyway, and its task is then replaced.
func saveRecord(dir string, r Record) error {
	r.Version = recordVersion
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode record of container %s: %w", r.ID, err)
	}
	path := recordFile(dir, r.ID)
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = atomicfile.LinkOld(path, oldRecord(dir, r.ID))
	}
	if err == nil {
		err = atomicfile.Write(path, data, fileMode)
	}
	if err != nil {
		return fmt.Errorf("save record of container %s: %w", r.ID, err)
	}
	return nil
}

// loadRecords reads all records. strays are directories without one, left by an interrupted
// creation or removal. damaged describes lost and damaged records; the daemon starts in spite
// of them: see loadRecord.
func loadRecords(dir string) (records []Record, strays []string, damaged, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil, nil
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("read containers: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		r, damage, err := loadRecord(dir, e.Name())
		if errors.Is(err, fs.ErrNotExist) {
			strays = append(strays, e.Name())
			continue
		}
		if err != nil {
			return nil, nil, nil, err
		}
		damaged = errors.Join(damaged, damage)
		records = append(records, r)
	}
	return records, strays, damaged, nil
}

// errDamaged means that the content of a record is not what was written.
var errDamaged = errors.New("damaged")

// loadRecord reads the record of a container, or the previous one if that is lost, damaged or
// unreadable; damage then says why. If neither is usable, it returns the record of a container that
// ended with an error: it is stopped, because its settings are unknown, and its root is kept until
// an operator removes it. An unreadable file may be intact, and is left for a later daemon. err is
// fs.ErrNotExist if there is no record, and never reports damage.
func loadRecord(dir, id string) (r Record, damage, err error) {
	var readErr error
	for _, path := range []string{recordFile(dir, id), oldRecord(dir, id)} {
		r, err = readRecord(path, id)
		switch {
		case err == nil:
			r.unreadable = readErr
			return r, damage, nil
		case unreadable.Is(err):
			readErr = cmp.Or(readErr, err)
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errDamaged):
			return Record{}, nil, err
		}
		damage = errors.Join(damage, err)
	}
	if readErr == nil && !errors.Is(damage, errDamaged) {
		return Record{}, nil, damage
	}
	return Record{
		ID: id, Name: shortID(id), State: Exited, ExitCode: -1, Error: "record damaged: the container was stopped and its files were kept",
		Config: &container.Config{}, HostConfig: &container.HostConfig{}, unreadable: readErr,
	}, damage, nil
}

func readRecord(path, id string) (r Record, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Record{}, fmt.Errorf("read record of container %s: %w", id, err)
	}
	var flags phaseFlags // in records of older daemons
	if err := cmp.Or(json.Unmarshal(data, &r), json.Unmarshal(data, &flags)); err != nil {
		return Record{}, fmt.Errorf("read record %s: %w: %w", path, errDamaged, err)
	}
	if flags != (phaseFlags{}) {
		r.Phase, r.Reason = flags.phase()
	}
	if r.Mounts == nil && r.HostConfig != nil {
		r.Mounts = mounts.Recorded(r.HostConfig)
	}
	if r.Version < 2 {
		var networks separateNetworks
		if err := json.Unmarshal(data, &networks); err != nil {
			return Record{}, fmt.Errorf("read record %s: %w: %w", path, errDamaged, err)
		}
		r.Endpoints = networks.endpoints()
	}
	if r.Version > recordVersion {
		return Record{}, fmt.Errorf("read record %s: version %d was written by a newer satld", path, r.Version)
	}
	if r.ID != id {
		return Record{}, fmt.Errorf("read record %s: %w: it belongs to container %q", path, errDamaged, r.ID)
	}
	return r, nil
}
