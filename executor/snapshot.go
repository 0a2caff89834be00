// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/spec"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/jail/logfile"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// Snapshot is the state of a container at one moment.
type Snapshot struct {
	ID           string
	Name         string   // without the leading slash: web.1.<task id>
	Aliases      []string // other names of it: web.1
	Image        string   // as requested
	ImageID      string
	Created      time.Time
	State        State
	Started      time.Time
	Finished     time.Time
	ExitCode     int
	OOMKilled    bool
	Error        string // why it could not start, or how it ended
	Pid          int
	RestartCount int
	FollowsApp   bool   // its traffic depends on the health of its application
	Stopping     bool   // it was told to stop
	Root         string // the path of its "/" on this host; "" while it is not running
	LogPath      string // its output for log shippers: see Config.JSONLogDir

	// These are of its task, and empty for `run`.
	TaskID, ServiceID, ServiceName, NodeID string
	Slot                                   uint64

	// A stack's task also has the name and labels of a container of Docker Compose.
	ComposeName   string
	ComposeNames  []string // ComposeName, and its container_name if it has one
	ComposeLabels map[string]string

	Standby bool // it is a canary that gets no traffic

	// Config and HostConfig have defaults filled in.
	Config       *container.Config
	HostConfig   *container.HostConfig
	Endpoints    []Endpoint           // the networks that it belongs to
	Networks     []network.Attachment // its interfaces there, while it runs
	HostNetwork  bool
	OnlyInternal bool // all its networks are internal: Ports are reserved, but not published
	Ports        []redirect.Port
	RouteHost    string // see healthcheck.Spec
	Mounts       []container.MountPoint
	Unnamed      map[string]string // the unnamed volumes that its replica keeps, by their targets
	Args         []string          // path and arguments of the main process

	// Health is nil if there is no probe.
	Health   *healthcheck.Health
	Settings *healthcheck.Settings // of its probe, with defaults; nil without one
	// Readiness and ReadySettings are the same for a readiness probe beside a liveness probe. One that
	// stands alone is in Health and Settings.
	Readiness     *healthcheck.Health
	ReadySettings *healthcheck.Settings

	Condition condition.Condition // whether it serves, and why not
	// Serving means that it gets new connections; otherwise NotServing says why it does not.
	Serving    bool
	NotServing string
	// FailOpen means that it gets connections although it is unhealthy: no task of its service
	// is healthy, and the service fails open.
	FailOpen bool

	ended      string // why its last run has failed
	unreadable bool   // its record is, so that it may not be what it seems
}

// CreateRequest holds the parameters of `docker create`. An empty name is replaced by a random
// one.
type CreateRequest struct {
	Name       string
	Config     *container.Config
	HostConfig *container.HostConfig
	Endpoints  []Endpoint // in the networks to join; none selects those of HostConfig.NetworkMode
}

// WaitResult is how a container ended, or why waiting for that failed.
type WaitResult struct {
	ExitCode int
	Err      error
}

// snapshot returns the current state of a container.
func (a *containerAPI) snapshot(c *Container) Snapshot {
	c.mu.Lock()
	r, pid := c.rec, c.pid
	c.mu.Unlock()
	health := a.probes.health(c)
	s := Snapshot{
		unreadable: r.Unreadable != nil,
		ID:         r.ID, Name: r.Name, Aliases: aliasesOf(r), Image: r.Image, ImageID: r.ImageID, Created: r.Created,
		State: r.State, Started: r.Started, Finished: r.Finished, ExitCode: r.ExitCode, OOMKilled: r.OOMKilled,
		Error: r.Error, Pid: pid, RestartCount: r.Restarts + int(r.Alone.Own.Count), Condition: a.backends.condition(r),
		TaskID: r.TaskID, ServiceID: r.ServiceID, ServiceName: r.ServiceName, NodeID: r.NodeID, Slot: r.Slot,
		Config: shownConfig(r), HostConfig: r.HostConfig, Ports: r.Ports, RouteHost: r.Routing.ProbeHost, Args: r.Args,
		Endpoints: r.Endpoints, Networks: a.networks.Attachments(r.RuntimeID()), HostNetwork: r.Host,
	}
	s.ComposeName, s.ComposeLabels = r.Compose().Name(), r.Compose().Labels(r.Config.Labels)
	s.ComposeNames = r.Compose().Names()
	s.LogPath = s.jsonLogPath(a.jsonLogDir)
	s.OnlyInternal = !a.backends.canPublish(s.Networks)
	if s.Stopping = r.Phase.Stops(); r.State.Live() {
		s.Root = a.probes.hostRoot(r, pid)
	}
	for _, m := range r.Mounts {
		s.Mounts = append(s.Mounts, m.MountPoint)
	}
	s.Unnamed = keptVolumes(r)
	s.Health = health
	s.Readiness = a.probes.readiness(c)
	policy := r.Probing()
	if policy.Probed {
		s.Settings = &policy.Settings
	}
	if policy.Ready != nil {
		s.ReadySettings = &policy.Ready.Settings
	}
	if r.Ready.Pending && !r.Live.Pending && s.Readiness != nil {
		s.NotServing = a.backends.notServing(r, s.Readiness, *s.ReadySettings)
	} else {
		s.NotServing = a.backends.notServing(r, health, policy.Settings)
	}
	s.FollowsApp = r.FollowsApp
	s.Standby = r.Canary == swarmspec.CanaryStandby
	s.Serving = s.NotServing == ""
	if err := r.EndError(); err != nil {
		s.ended = err.Error()
	}
	s.FailOpen = a.backends.failsOpen(r)
	return s
}

// shownConfig returns the configuration with the defaults in effect for the host name and a task's
// probe.
func shownConfig(r Record) *container.Config {
	config := *r.Config
	config.Hostname = r.Hostname()
	if s, probed := r.Settings(); probed && r.TaskID != "" {
		config.Healthcheck = s.Shown(r.Config.Healthcheck)
	}
	return &config
}

// jsonLogPath returns the file in dir with a container's output in the format of Docker's json-file, or "" if it
// has none. The name is Docker's, because log shippers take the ID from it.
func (s Snapshot) jsonLogPath(dir string) string {
	if dir == "" || s.Started.IsZero() || s.HostConfig == nil || cmp.Or(s.HostConfig.LogConfig.Type, "json-file") != "json-file" {
		return ""
	}
	return filepath.Join(dir, s.ID, s.ID+"-json.log")
}

// LogRotation returns the size in bytes at which a file of the container's log is full, and how many are kept.
func (s Snapshot) LogRotation() (maxSize int64, maxFiles int, err error) {
	l, err := spec.ReadLogConfig(s.HostConfig.LogConfig)
	return cmp.Or(l.MaxSize, logfile.DefaultMaxSize), cmp.Or(l.MaxFiles, logfile.DefaultMaxFiles), err
}

// LogAttributes returns what `logs --details` shows before each line: the tag, and the labels and
// environment variables that the log options select.
func (s Snapshot) LogAttributes() map[string]string {
	shown := make(map[string]string)
	if s.HostConfig == nil || s.Config == nil || s.HostConfig.LogConfig.Type == "local" {
		return shown
	}
	env := make(map[string]string)
	for _, kv := range s.Config.Env {
		if name, value, set := strings.Cut(kv, "="); set {
			env[name] = value
		}
	}
	selectAttributes(shown, s.HostConfig.LogConfig, "labels", s.Config.Labels)
	selectAttributes(shown, s.HostConfig.LogConfig, "env", env)
	if s.HostConfig.LogConfig.Config["tag"] != "" {
		r := Record{ID: s.ID, Name: s.Name, Image: s.Image, ImageID: s.ImageID, Args: s.Args, Config: s.Config, HostConfig: s.HostConfig}
		if tag, err := spec.LogTag(r); err == nil && tag != "" {
			shown["tag"] = tag
		}
	}
	return shown
}

// selectAttributes copies what the options NAME and NAME-regex select.
func selectAttributes(to map[string]string, l container.LogConfig, option string, from map[string]string) {
	names := strings.Split(l.Config[option], ",")
	pattern := l.Config[option+"-regex"]
	re, err := regexp.Compile(pattern)
	for name, value := range from {
		if slices.Contains(names, name) || pattern != "" && err == nil && re.MatchString(name) {
			to[name] = value
		}
	}
}

// LogReadable reports whether `logs` works with the log driver of a container.
func LogReadable(l container.LogConfig) bool {
	disabled, _ := strconv.ParseBool(l.Config["cache-disabled"])
	return l.Type != "none" && (l.Type != "syslog" || !disabled)
}
