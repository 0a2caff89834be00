// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/host/platform"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/route"
	"satld/test/internal/schedule"
)

// What the tasks of a schedule's services get and must provide.
const (
	EnvService  = "SERVICE"  // the ID
	EnvSlot     = "SLOT"     // not a number in a global service
	EnvRevision = "REVISION" // for schedule.ParseService
	DataPath    = "/data"
	LivePath    = "/live"
	ReadyPath   = "/ready"
	TrialPath   = "/trial" // of schedule.Try; it passes only if the task's own probes fail
)

// NodeLabel is the label that schedule.Label sets.
const NodeLabel = "fit"

// settingsLabel keeps the settings in the spec, so that they follow a rollback.
const settingsLabel = "test.settings"

// Port returns the port that a service publishes.
func Port(name string) uint16 { return uint16(8080 + slices.Index(schedule.Services, name)) }

const hostFormat = "site%d.test"

// Host returns the host of a service's route, or "".
func Host(s schedule.Service) string {
	if !s.Has(schedule.Route) {
		return ""
	}
	return fmt.Sprintf(hostFormat, s[schedule.Route])
}

// TargetPort returns the port to which that leads.
func TargetPort(s schedule.Service) uint16 { return uint16(80 + s[schedule.Port]) }

// ListenPort returns the port on which tasks listen, and are probed.
func ListenPort(s schedule.Service) uint16 {
	if s[schedule.App] == schedule.WrongPort {
		return 3000
	}
	return TargetPort(s)
}

// Settings returns what a stored spec was made from.
func Settings(labels map[string]string, replicas uint64) (schedule.Service, error) {
	s, err := schedule.ParseService(labels[settingsLabel])
	s[schedule.Replicas] = int(replicas)
	if routes := route.Of(labels); err == nil && len(routes) > 0 {
		_, err = fmt.Sscanf(routes[0].Host, hostFormat, &s[schedule.Route])
	}
	return s, err
}

func (o *Operator) spec(name string, s schedule.Service) swarm.ServiceSpec {
	update := swarm.UpdateConfig{
		Parallelism: uint64(s[schedule.Parallelism]), Monitor: 5 * time.Second, Order: swarm.UpdateOrderStartFirst,
		FailureAction: swarm.UpdateFailureActionPause, Delay: seconds(s[schedule.UpdateDelay]), MaxFailureRatio: float32(s[schedule.Tolerance]) / 100,
	}
	if s.Has(schedule.StopFirst) {
		update.Order = swarm.UpdateOrderStopFirst
	} else if (s.Has(schedule.Unnamed) || s.Has(schedule.Address)) && s.Has(schedule.Preset) {
		update.Order = ""
	}
	if leavesPace(s) {
		update.Monitor = 0
	}
	rollback := update
	if s.Has(schedule.RollBackStopFirst) {
		rollback.Order = swarm.UpdateOrderStopFirst
	}
	switch s[schedule.OnFailure] {
	case schedule.RollBackUpdate:
		update.FailureAction = swarm.UpdateFailureActionRollback
	case schedule.ContinueUpdate:
		update.FailureAction = swarm.UpdateFailureActionContinue
	case schedule.PresetAction:
		update.FailureAction = ""
	}
	mode := swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(s[schedule.Replicas]))}}
	if s.Has(schedule.Global) {
		mode = swarm.ServiceMode{Global: &swarm.GlobalService{}}
	}
	ports := []swarm.PortConfig{{TargetPort: uint32(TargetPort(s)), PublishedPort: uint32(Port(name))}}
	if s.Has(schedule.HostPort) {
		ports = append(ports, swarm.PortConfig{TargetPort: ports[0].TargetPort, PublishedPort: ports[0].PublishedPort + 1000, PublishMode: swarm.PortConfigPublishModeHost})
	}
	spec := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name, Labels: serviceLabels(s)}, TaskTemplate: o.template(name, s),
		Mode: mode, UpdateConfig: &update, RollbackConfig: &rollback,
		EndpointSpec: &swarm.EndpointSpec{Ports: ports},
	}
	if leavesPace(s) {
		facts.StateOneByOne(&spec, false)
	}
	return spec
}

// leavesPace reports whether satld chooses the monitor time and the parallelism.
func leavesPace(s schedule.Service) bool {
	return s.Has(schedule.Safe) || s[schedule.Preset] >= schedule.PresetWithTimes
}

// keepsPlainTimes reports whether a service has the preset, but not its start limit and its restart delay.
func keepsPlainTimes(s schedule.Service) bool {
	return s.Has(schedule.Preset) && s[schedule.Preset] != schedule.PresetWithTimes
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func serviceLabels(s schedule.Service) map[string]string {
	s[schedule.Replicas] = 0                                                                             // scaling changes no label
	labels := map[string]string{settingsLabel: s.With(schedule.Setting{Field: schedule.Route}).String()} // a rollback may keep the route
	set := func(f schedule.Field, label, value string) {
		if s.Has(f) {
			labels[label] = value
		}
	}
	if s[schedule.Volume] == schedule.SharedVolume {
		labels["com.docker.stack.namespace"] = "sharers"
	}
	if s.Has(schedule.Canaries) {
		set(schedule.Canaries, "satl.update.canaries", strconv.Itoa(s[schedule.Canaries]))
		set(schedule.Standby, "satl.update.canary-traffic", "none")
		set(schedule.PromoteAfter, "satl.update.promote-after", fmt.Sprint(s[schedule.PromoteAfter], "s"))
	}
	if !s.HasRolloutRules() {
		labels[policy.Label] = policy.None
	}
	// The other fields overrule the preset, so that they mean the same with it.
	set(schedule.Preset, "satl.preset", "production")
	set(schedule.Preset, "satl.traffic.eject", "false")
	set(schedule.Preset, "satl.dns.vip", strconv.FormatBool(s.Has(schedule.Volume) || s.Has(schedule.Unnamed))) // these keep their addresses
	if keepsPlainTimes(s) || s.Has(schedule.Safe) {
		labels["satl.restart.max-delay"] = "5s"
	}
	set(schedule.RequiresDB, "satl.health.requires", "db")
	set(schedule.AfterDB, labelAfter, "db")
	set(schedule.ReplaceParallelism, "satl.health.replace-parallelism", strconv.Itoa(s[schedule.ReplaceParallelism]))
	set(schedule.DrainTime, "satl.traffic.drain", fmt.Sprint(s[schedule.DrainTime], "s"))
	set(schedule.FailOpen, "satl.traffic.fail-open", "true")
	if !s.Has(schedule.HostPort) {
		set(schedule.AppHealth, "satl.traffic.app-health", "true")
	}
	set(schedule.Eject, "satl.traffic.eject", "true")
	set(schedule.KeepConnections, "satl.traffic.keep-connections", "true")
	set(schedule.Route, route.Label, "http://"+Host(s))
	set(schedule.Rebalance, "satl.rebalance", "true")
	set(schedule.MaxDelay, "satl.restart.max-delay", fmt.Sprint(s[schedule.MaxDelay], "s"))
	if s.Has(schedule.Compose) {
		facts.MarkCompose(labels)
	}
	return labels
}

func (o *Operator) template(name string, s schedule.Service) swarm.TaskSpec {
	c := &swarm.ContainerSpec{
		Image:       o.Image(s),
		Env:         []string{EnvService + "={{.Service.ID}}", EnvSlot + "={{.Task.Slot}}", EnvRevision + "=" + s.Revision().String()},
		Labels:      map[string]string{"satl.health.http": LivePath},
		Healthcheck: &container.HealthConfig{Interval: seconds(s[schedule.Interval])},
	}
	if s.Has(schedule.AppHealth) {
		c.Labels["com.docker.compose.project"] = name
	}
	if s.Has(schedule.Grace) {
		c.StopGracePeriod = new(seconds(s[schedule.Grace]))
	}
	if s.Has(schedule.Readiness) {
		c.Labels["satl.ready.http"] = ReadyPath
	}
	if port := ListenPort(s); port != TargetPort(s) {
		c.Labels["satl.health.port"] = fmt.Sprint(port)
		if s.Has(schedule.Readiness) {
			c.Labels["satl.ready.port"] = fmt.Sprint(port)
		}
	}
	if s.Has(schedule.Unroute) {
		c.Labels["satl.health.action"] = "unroute"
	}
	if keepsPlainTimes(s) {
		c.Labels["satl.health.start-limit"] = "10s"
	}
	switch s[schedule.Volume] {
	case schedule.Directory:
		source := o.Disks + "/{{.Node.Hostname}}/srv/" + schedule.Original(name) + "-{{.Task.Slot}}"
		c.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: source, Target: DataPath, BindOptions: &mount.BindOptions{CreateMountpoint: true}}}
	case schedule.SharedVolume:
		c.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "shared", Target: DataPath}}
	case schedule.NamedVolume:
		c.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: schedule.Original(name) + "-{{.Task.Slot}}", Target: DataPath}}
	}
	if s.Has(schedule.Unnamed) {
		c.Mounts = []mount.Mount{{Type: mount.TypeVolume, Target: DataPath}}
	}
	placement := &swarm.Placement{MaxReplicas: uint64(s[schedule.PerNode])}
	switch s[schedule.On] {
	case schedule.OnWorkers:
		placement.Constraints = []string{"node.role==worker"}
	case schedule.OnLabelled:
		placement.Constraints = []string{"node.labels." + NodeLabel + "==true"}
	}
	if s.Has(schedule.Spread) {
		placement.Preferences = []swarm.PlacementPreference{{Spread: &swarm.SpreadOver{SpreadDescriptor: "node.labels." + NodeLabel}}}
	}
	reserved := []int64{schedule.Little: 8 << 20, schedule.Much: platform.TotalMemory() * 2 / 5}
	return swarm.TaskSpec{
		ContainerSpec: c, Placement: placement, ForceUpdate: uint64(s[schedule.Force]),
		Resources: &swarm.ResourceRequirements{
			Limits:       &swarm.Limit{MemoryBytes: int64(s[schedule.Memory]) << 26},
			Reservations: &swarm.Resources{MemoryBytes: reserved[s[schedule.Reserve]]},
		},
		RestartPolicy: &swarm.RestartPolicy{
			Condition: swarm.RestartPolicyConditionAny, Delay: new(5 * time.Second), MaxAttempts: new(uint64(s[schedule.Attempts])),
		},
	}
}
