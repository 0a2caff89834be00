// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"regexp"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/manager/constraint"

	"satld/healthcheck"
	"satld/internal/escape"
)

// admission is the result of checking a service spec.
type admission struct {
	warnings  []string
	applied   string // probe defaults for published services that were written into the spec
	published string // "8080->80/tcp", for the log line
}

// admit checks a service spec. It also writes the probe defaults of published
// services into it, and sorts its secrets and configs.
//
// It refuses, and never ignores, unsupported options that isolate, restrict or change
// a container.
func admit(spec *swarm.ServiceSpec) (admission, error) {
	for _, c := range []struct {
		key   string // of a Compose file
		check func(*swarm.ServiceSpec) error
	}{
		{"", admitRuntime}, {"", admitName}, {"labels", admitServiceLabels}, {"labels", admitScheduling},
		{"", admitContainer}, {"volumes", admitMounts}, {"deploy.resources", admitResources},
		{"deploy.restart_policy", admitRestart}, {"deploy.placement", admitPlacement}, {"logging", admitLogDriver}, {"ports", admitPorts},
	} {
		if err := c.check(spec); err != nil {
			return admission{}, inStack(spec, under(c.key, err))
		}
	}
	a, err := admitHealth(spec)
	a.warnings = escape.Lines(append(serviceLabelWarnings(spec), a.warnings...))
	return a, inStack(spec, under("healthcheck", err))
}

// admitHealth validates the probe. A service that publishes a port gets tighter
// probe defaults, or a warning if it has no probe. Further warnings are about
// settings that cannot work together.
func admitHealth(spec *swarm.ServiceSpec) (admission, error) {
	c := spec.TaskTemplate.ContainerSpec
	var a admission
	if ports := publishedPorts(spec); len(ports) > 0 {
		a.published = healthcheck.PublishedText(ports)
		c.Healthcheck, a.applied = healthcheck.TightenSpec(c.Healthcheck, c.Labels)
	}
	probe, err := effectiveProbe(spec)
	if err != nil {
		return admission{}, err
	}
	a.warnings = probe.Warnings
	if a.published != "" && !probe.Probed {
		a.warnings = append(a.warnings, healthcheck.NoProbeWarning(spec.Name, a.published))
	}
	a.warnings = append(a.warnings, specWarnings(spec, probe)...)
	return a, nil
}

// effectiveProbe resolves the probe of a spec.
func effectiveProbe(spec *swarm.ServiceSpec) (healthcheck.Policy, error) {
	c := spec.TaskTemplate.ContainerSpec
	probe, err := healthcheck.Resolve(healthcheck.Spec{Healthcheck: c.Healthcheck, Labels: c.Labels, TargetPort: firstPort(spec)})
	if err != nil {
		return healthcheck.Policy{}, errInvalid("%v", err)
	}
	return probe, nil
}

// firstPort returns the first target port of a service, or 0.
func firstPort(spec *swarm.ServiceSpec) uint16 {
	if spec.EndpointSpec == nil || len(spec.EndpointSpec.Ports) == 0 {
		return 0
	}
	return uint16(spec.EndpointSpec.Ports[0].TargetPort) // range checked by admitPorts
}

// admitRuntime refuses specs that do not run a container.
func admitRuntime(spec *swarm.ServiceSpec) error {
	switch t := &spec.TaskTemplate; {
	case t.Runtime == swarm.RuntimePlugin || t.PluginSpec != nil:
		return errNotSupported("plugin services are not supported")
	case t.Runtime == swarm.RuntimeNetworkAttachment || t.NetworkAttachmentSpec != nil:
		return errInvalid("invalid task spec: spec type %q not supported", swarm.RuntimeNetworkAttachment)
	case t.Runtime != "" && t.Runtime != swarm.RuntimeContainer:
		return errInvalid("unsupported runtime type: %q", t.Runtime)
	case t.ContainerSpec == nil:
		return errInvalid("invalid task spec: ContainerSpec is missing")
	}
	return nil
}

// serviceName matches valid service names. They are DNS labels, as in Docker.
var serviceName = regexp.MustCompile(`^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9]+)*$`)

func admitName(spec *swarm.ServiceSpec) error {
	switch {
	case spec.Name == "": // create generates one
		return nil
	case len(spec.Name) > 63:
		return errInvalid("invalid service name %q: name must be 63 characters or fewer", spec.Name)
	case !serviceName.MatchString(spec.Name):
		return errInvalid("invalid service name %q: name must be valid as a DNS name component", spec.Name)
	}
	return nil
}

func admitPlacement(spec *swarm.ServiceSpec) error {
	if spec.TaskTemplate.Placement == nil {
		// SwarmKit panics if only tasks have one, for their volume or platform.
		spec.TaskTemplate.Placement = &swarm.Placement{}
	}
	if _, err := constraint.Parse(spec.TaskTemplate.Placement.Constraints); err != nil {
		return errInvalid("invalid placement constraint: %v", err)
	}
	return nil
}

func admitRestart(spec *swarm.ServiceSpec) error {
	p := spec.TaskTemplate.RestartPolicy
	if p == nil {
		return nil
	}
	if p.Delay != nil && *p.Delay < 0 {
		return errInvalid("invalid RestartPolicy: Delay cannot be negative")
	}
	if p.Window != nil && *p.Window < 0 {
		return errInvalid("invalid RestartPolicy: Window cannot be negative")
	}
	return nil
}
