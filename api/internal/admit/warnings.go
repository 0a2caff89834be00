// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/swarmspec"
)

// specWarnings returns warnings about valid specs that cannot work as written.
func specWarnings(spec *swarm.ServiceSpec, probe healthcheck.Policy) Warnings {
	var all []remedy.Advice
	if probe.Probed {
		if !policy.Of(spec.Labels).Derived.Has(policy.UpdateMonitor) {
			all = append(all, monitorWarning(spec, "update", remedy.UpdateMonitor, spec.UpdateConfig, probe.Settings))
		}
		if !policy.Of(spec.Labels).Derived.Has(policy.RollbackMonitor) {
			all = append(all, monitorWarning(spec, "rollback", remedy.RollbackMonitor, spec.RollbackConfig, probe.Settings))
		}
		all = append(all, startWarning(spec, probe.Settings), returnWarning(spec, probe.Settings))
	}
	all = append(all, windowWarning(spec), rebalanceWarning(spec), resourceWarning(spec), driverOptsWarning(spec), proxyProtocolWarning(spec, probe))
	return append(advise(satl.WarningLasting, spec.Name, all...), advise(satl.WarningRollout, spec.Name, orderWarning(spec), sharedVolumeWarning(spec))...)
}

// startWarning warns if a long interval is the only time to start that a healthcheck gives. Docker waits that
// long between the first probes too, but satld does not.
func startWarning(spec *swarm.ServiceSpec, probe healthcheck.Settings) remedy.Advice {
	hc := spec.TaskTemplate.ContainerSpec.Healthcheck
	if hc == nil || hc.Interval <= healthcheck.DefaultInterval || hc.StartInterval != 0 {
		return nil
	}
	hasTime := max(probe.StartPeriod, probe.StartLimit, probe.First) > 0 || probe.ReplaceAfter > 0
	if hasTime || probe.Profile != healthcheck.Docker || probe.Action != healthcheck.Replace {
		return nil
	}
	text := fmt.Sprintf("service %s: a task is replaced unless it passes within %v of its start, although Docker would allow %v: "+
		"give it that time", spec.Name, time.Duration(probe.Retries)*probe.StartInterval, healthcheck.Sustained(probe))
	return ask(spec, text, remedy.StartPeriod.To(healthcheck.Sustained(probe).String()))
}

var (
	startFirst = remedy.UpdateOrder.To(swarm.UpdateOrderStartFirst)
	stopFirst  = remedy.UpdateOrder.To(swarm.UpdateOrderStopFirst)
)

// resourceWarning warns if a service reserves generic resources. Nodes offer none, so that the
// scheduler never places its tasks.
func resourceWarning(spec *swarm.ServiceSpec) remedy.Advice {
	if r := spec.TaskTemplate.Resources; r == nil || r.Reservations == nil || len(r.Reservations.GenericResources) == 0 {
		return nil
	}
	return remedy.Sayf("service %s reserves generic resources, which no node of satld offers: its tasks stay pending", spec.Name)
}

// driverOptsWarning warns about options for a network's driver. Only those with fixed addresses
// have an effect on single services.
func driverOptsWarning(spec *swarm.ServiceSpec) remedy.Advice {
	for _, n := range spec.TaskTemplate.Networks {
		for _, option := range slices.Sorted(maps.Keys(n.DriverOpts)) {
			if slices.Contains(fixedaddr.Options, option) {
				continue
			}
			return remedy.Sayf("service %s: driver options of its networks, such as %s, have no effect", spec.Name, option)
		}
	}
	return nil
}

// proxyProtocolWarning warns if the label that asks for a PROXY protocol header has no effect,
// or if the probe cannot pass with it.
func proxyProtocolWarning(spec *swarm.ServiceSpec, probe healthcheck.Policy) remedy.Advice {
	if !expectsHeader(spec) {
		return nil
	}
	published := false
	for _, p := range publishedPorts(spec) {
		if p.Proto != "" && p.Proto != "tcp" {
			continue
		}
		published = true
		for _, s := range probe.All() {
			if s.Kind.Connects() && s.Kind != healthcheck.TCP && uint32(s.Port) == p.Target {
				return remedy.Sayf("service %s: its probe connects to port %d without the PROXY protocol header that clients' connections have: "+
					"let the program serve another port without it, and probe that (label %s)", spec.Name, p.Target, portLabel(s))
			}
		}
	}
	if !published {
		return remedy.Sayf("service %s publishes no TCP port: label %s has no effect", spec.Name, swarmspec.LabelProxyProtocol)
	}
	return nil
}

// portLabel returns the label with the port of an HTTP or gRPC probe.
func portLabel(s healthcheck.Settings) string {
	if s.Kind == healthcheck.GRPC {
		return s.Prefix() + "grpc"
	}
	return s.Prefix() + "http.port"
}

// expectsHeader reports whether connections to the service's TCP ports begin with a PROXY
// protocol header.
func expectsHeader(spec *swarm.ServiceSpec) bool {
	return spec.Labels[swarmspec.LabelProxyProtocol] != ""
}

// monitorWarning warns if a rollout stops monitoring a new task before the task can
// turn unhealthy: the update would complete, and its tasks would fail afterwards. A
// task is monitored for max(Monitor, Delay). Without an update config there is no
// warning, because the user did not choose the default of 5 s.
func monitorWarning(spec *swarm.ServiceSpec, kind string, setting remedy.Setting, c *swarm.UpdateConfig, probe healthcheck.Settings) remedy.Advice {
	if c == nil || probe.Action != healthcheck.Replace { // only replaced tasks can fail a rollout
		return nil
	}
	monitor := cmp.Or(c.Monitor, swarmspec.Duration(defaults.Service.Update.Monitor))
	failures := max(probe.Retries, probe.ReplaceAfter)
	needed := healthcheck.SustainedReplace(probe)
	needed += min(probe.StartPeriod, math.MaxInt64-needed)
	if max(monitor, c.Delay) >= needed {
		return nil
	}
	text := fmt.Sprintf("service %s: %s monitor %v is shorter than the %v that its probe needs to fail "+
		"(start period %v + %d x interval %v): a bad %s may complete before its tasks turn unhealthy; "+
		"monitor for at least that long",
		spec.Name, kind, monitor, needed, probe.StartPeriod, failures, probe.Interval, kind)
	return ask(spec, text, setting.To(needed.String()))
}

// windowWarning warns if failures leave the window of a restart budget before they
// reach its limit, or if satld does not count as many failures as the limit allows.
func windowWarning(spec *swarm.ServiceSpec) remedy.Advice {
	p := spec.TaskTemplate.RestartPolicy
	if p == nil || p.MaxAttempts == nil || *p.MaxAttempts == 0 || p.Window == nil || *p.Window == 0 {
		return nil
	}
	if *p.MaxAttempts > restart.MaxWindowed {
		return remedy.Sayf("service %s: at most %d restart attempts are counted in a window: the limit is %d in %v, not %d",
			spec.Name, restart.MaxWindowed, restart.MaxWindowed, *p.Window, *p.MaxAttempts)
	}
	if restart.BackoffOf(spec.Labels).Max > 0 {
		return backoffWarning(spec, *p.MaxAttempts, *p.Window)
	}
	delay := RestartDelay(spec)
	// Window > MaxAttempts x Delay, without overflow.
	if delay == 0 || uint64((*p.Window-1)/delay) >= *p.MaxAttempts {
		return nil
	}
	return windowAdvice(spec, *p.Window, fmt.Sprintf("max attempts x delay (%d x %v)", *p.MaxAttempts, delay))
}

// windowAdvice is the warning about a restart window that is not longer than the time that the attempts take.
func windowAdvice(spec *swarm.ServiceSpec, window time.Duration, attempts string) remedy.Advice {
	text := fmt.Sprintf("service %s: restart window %v is not longer than %s: "+
		"failures leave the window before they reach the limit, so restarts may never stop; use a longer window, or count all failures", spec.Name, window, attempts)
	return ask(spec, text, remedy.RestartWindow.To("0s"))
}

// orderWarning warns if order start-first cannot work because both tasks need the
// same port of the host. The old task is then stopped first.
func orderWarning(spec *swarm.ServiceSpec) remedy.Advice {
	port, held := traits.OfRequest(spec).Held(traits.HostPort)
	if !held || !startsFirst(spec.UpdateConfig) && !startsFirst(spec.RollbackConfig) {
		return nil
	}
	return remedy.Sayf("service %s: order start-first needs a second free node, because two tasks on one node cannot share port %s (mode host): "+
		"without one the old task is stopped first", spec.Name, port.Name)
}

// rebalanceWarning warns if a service asks for moves that it will not get. A move without an overlap would be an outage.
func rebalanceWarning(spec *swarm.ServiceSpec) remedy.Advice {
	if spec.Labels[orchestrator.LabelRebalance] != "true" || facts.IsScaledToZero(spec) || !traits.OfRequest(spec).Singleton {
		return nil
	}
	text := fmt.Sprintf("service %s has one replica and the update order stop-first, so %s does not move it; "+
		"if two copies may run for a moment, start the new one first", spec.Name, orchestrator.LabelRebalance)
	return ask(spec, text, startFirst)
}

// sharedVolumeWarning warns if order start-first runs two tasks with the files of one database. With other data, the user
// has chosen the overlap, and the description of the service says what it means.
func sharedVolumeWarning(spec *swarm.ServiceSpec) remedy.Advice {
	if traits.RequestLifetime(spec).IsJob() || !startsFirst(spec.UpdateConfig) && !startsFirst(spec.RollbackConfig) {
		return nil
	}
	all := traits.OfRequest(spec).Data
	i := slices.IndexFunc(all, func(data traits.Data) bool { return data.Exclusive() && isDatabase(data) })
	if i < 0 {
		return nil
	}
	text := fmt.Sprintf("service %s: with order start-first, an update runs two tasks with %s at the same time, which damages most databases: "+
		"mount it with :ro if they only read it, or stop the old task first", spec.Name, dataName(all[i]))
	return ask(spec, text, stopFirstAlways(spec)...)
}

// stopFirstAlways returns the changes after which neither updates nor rollbacks overlap.
func stopFirstAlways(spec *swarm.ServiceSpec) (changes []remedy.Change) {
	if startsFirst(spec.UpdateConfig) {
		changes = append(changes, stopFirst)
	}
	if startsFirst(spec.RollbackConfig) {
		changes = append(changes, remedy.RollbackOrder.To(swarm.UpdateOrderStopFirst))
	}
	return changes
}

func dataName(data traits.Data) string {
	if data.IsVolume() {
		return data.String()
	}
	return "the writable bind mount " + data.String()
}

func startsFirst(c *swarm.UpdateConfig) bool {
	return c != nil && c.Order == swarm.UpdateOrderStartFirst
}
