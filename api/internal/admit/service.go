// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"

	"satld/api/satl"
	"satld/cluster/networkops"
	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/guess"
	"satld/internal/model/portaddr"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
	"satld/internal/model/route"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// taskNetworks moves the networks of a spec into its template, and returns them.
func taskNetworks(spec *swarm.ServiceSpec) []swarm.NetworkAttachmentConfig {
	if len(spec.TaskTemplate.Networks) == 0 {
		spec.TaskTemplate.Networks = spec.Networks //nolint:staticcheck // deprecated, but old clients send it
	}
	spec.Networks = nil //nolint:staticcheck
	return spec.TaskTemplate.Networks
}

// Result is the result of checking a service spec.
type Result struct {
	Warnings  Warnings
	Applied   string // probe defaults for published services that were written into the spec
	Published string // "8080->80/tcp", for the log line

	Probe   healthcheck.Policy // with the values of the image, if the service inherits them and they are known
	Assumed bool               // they are not known
}

// Spec checks a service spec. It also writes the probe defaults of published services into it, and sorts its
// secrets and configs. It considers the HEALTHCHECK of the service's image if images, which may be nil, has it.
//
// It refuses, and never ignores, unsupported options that isolate, restrict or change
// a container. admitOptions has the exception.
func Spec(spec *swarm.ServiceSpec, images Images) (Result, error) {
	for _, c := range []struct {
		key   string // of a Compose file
		check func(*swarm.ServiceSpec) error
	}{
		{"", admitRuntime}, {"", admitName}, {"", admitServiceLabels}, {keyServiceLabels, admitScheduling}, {keyServiceLabels, admitCanaries}, {"labels", admitRequires},
		{"", admitContainer}, {"volumes", admitMounts}, {"deploy.resources", admitResources},
		{"deploy.restart_policy", admitRestart}, {keyServiceLabels, admitBackoff}, {"deploy.placement", admitPlacement}, {"logging", admitLogDriver}, {"ports", admitPorts},
		{"ports", admitPortAddresses}, {keyContainerLabels, admitRouteSettings},
	} {
		if err := c.check(spec); err != nil {
			return Result{}, inStack(spec, under(c.key, err))
		}
	}
	dropped, err := admitOptions(spec)
	if err != nil {
		return Result{}, inStack(spec, err)
	}
	a, err := admitHealth(spec, images)
	a.Warnings = slices.Concat(Say(satl.WarningLasting, spec.Name, serviceLabelWarnings(spec)...), dropped, a.Warnings)
	return a, inStack(spec, under("healthcheck", err))
}

// admitHealth validates the probe. A service that publishes a port gets tighter
// probe defaults, or a warning if it neither has a probe nor declines one. Further warnings are about
// settings that cannot work together.
func admitHealth(spec *swarm.ServiceSpec, images Images) (Result, error) {
	c := spec.TaskTemplate.ContainerSpec
	var a Result
	if ports := publishedPorts(spec); len(ports) > 0 {
		a.Published = healthcheck.PublishedText(ports)
		c.Healthcheck, a.Applied = healthcheck.TightenSpec(c.Healthcheck, c.Labels)
	}
	image, known := imageConfig(c.Image, images)
	probe, err := healthcheck.Resolve(probeSpec(spec))
	if err != nil {
		return Result{}, probeError(spec, err, image.ExposedPorts)
	}
	var missing remedy.Advice
	if inherits := probeSpec(spec).Inherits(); inherits && known {
		probe = withImage(spec, image.Healthcheck, probe)
		missing = nothingInheritedWarning(spec, probe, image.ExposedPorts)
	} else {
		a.Assumed = inherits
	}
	var unprobed remedy.Advice
	if a.Published != "" && !probe.Probed && !probeSpec(spec).WantsNoProbe() {
		unprobed = noProbeWarning(spec, a.Published, image)
	}
	ofImage := slices.Concat(missingParamWarnings(c.Image, image.Labels, c.Labels, nil), anonymousVolumeWarnings(spec, image.Volumes), imageConfigWarnings(spec, image))
	a.Probe = probe
	a.Warnings = slices.Concat(
		Say(satl.WarningLasting, spec.Name, probe.Warnings...),
		advise(satl.WarningLasting, spec.Name, missing),
		advise(noProbeKind(spec), spec.Name, unprobed),
		Say(satl.WarningLasting, spec.Name, ofImage...),
		specWarnings(spec, probe),
	)
	return a, nil
}

// probeSpec returns what declares the probe of a service.
func probeSpec(spec *swarm.ServiceSpec) healthcheck.Spec {
	c := spec.TaskTemplate.ContainerSpec
	return healthcheck.Spec{Healthcheck: c.Healthcheck, Labels: c.Labels, TargetPort: firstPort(spec), Guesses: guess.In(spec.Labels), RouteHost: route.FirstHost(spec.Labels)}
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
		return fault.NotSupported("plugin services are not supported")
	case t.Runtime == swarm.RuntimeNetworkAttachment || t.NetworkAttachmentSpec != nil:
		return fault.Invalid("invalid task spec: spec type %q not supported", swarm.RuntimeNetworkAttachment)
	case t.Runtime != "" && t.Runtime != swarm.RuntimeContainer:
		return fault.Invalid("unsupported runtime type: %q", t.Runtime)
	case t.ContainerSpec == nil:
		return fault.Invalid("invalid task spec: ContainerSpec is missing")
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
		return fault.Invalid("invalid service name %q: name must be 63 characters or fewer", spec.Name)
	case !serviceName.MatchString(spec.Name):
		return fault.Invalid("invalid service name %q: name must be valid as a DNS name component", spec.Name)
	}
	return nil
}

func admitPlacement(spec *swarm.ServiceSpec) error {
	if spec.TaskTemplate.Placement == nil {
		// SwarmKit panics if only tasks have one, for their volume or platform.
		spec.TaskTemplate.Placement = &swarm.Placement{}
	}
	return checkEach(spec.TaskTemplate.Placement.Constraints, func(one string) error {
		if _, err := constraint.Parse([]string{one}); err != nil {
			return fault.Invalid("invalid placement constraint: %v", err)
		}
		return nil
	})
}

func admitRestart(spec *swarm.ServiceSpec) error {
	p := spec.TaskTemplate.RestartPolicy
	if p == nil {
		return nil
	}
	if p.Delay != nil && *p.Delay < 0 {
		return fault.Invalid("invalid RestartPolicy: Delay cannot be negative")
	}
	if p.Window != nil && *p.Window < 0 {
		return fault.Invalid("invalid RestartPolicy: Window cannot be negative")
	}
	return nil
}

// admitAttachment returns an error if a service cannot be in a network.
func admitAttachment(spec *swarm.ServiceSpec, n *networkops.Network) error {
	switch {
	case n.IsNone():
		return fault.NotSupported("services without a network are not supported")
	case !n.IsHost():
		return nil
	case len(spec.TaskTemplate.Networks) > 1:
		return fault.Invalid("the host network cannot be combined with other networks")
	}
	return admitOnHost(spec)
}

// admitOnHost refuses what tasks cannot have in the host network. Their ports of mode host are
// discarded, like those of a container.
func admitOnHost(spec *swarm.ServiceSpec) error {
	if e := spec.EndpointSpec; e != nil && slices.ContainsFunc(e.Ports, func(p swarm.PortConfig) bool { return p.PublishMode != swarm.PortConfigPublishModeHost }) {
		return fault.Invalid("ports cannot be published in mode ingress by a service in the host network: its tasks listen on the host itself")
	}
	if spec.Labels[portaddr.Label] != "" {
		return fault.Invalid("ports cannot be restricted to an address in the host network: tasks listen on the host itself")
	}
	if c := canariesOf(spec.Labels); c.Count > 0 && c.Traffic == swarmspec.CanaryStandby {
		return fault.Invalid("label %s=%s cannot be used in the host network: clients reach its tasks directly", swarmspec.LabelCanaryTraffic, c.Traffic)
	}
	c, h := asContainer(spec.TaskTemplate.ContainerSpec)
	h.NetworkMode = dockernet.NetworkHost
	return checkOptions(c, h)
}

// unconvertible adds its key to an error of Docker's conversion, which has only a message.
func unconvertible(spec *swarm.ServiceSpec, err error) error {
	known := []swarm.RestartPolicyCondition{"", swarm.RestartPolicyConditionNone, swarm.RestartPolicyConditionOnFailure, swarm.RestartPolicyConditionAny}
	p := spec.TaskTemplate.RestartPolicy
	if p == nil || slices.Contains(known, p.Condition) || spec.Labels[dockerlabel.Stack] == "" {
		return err
	}
	return refusal.Refusal{Kind: refusal.BadRestartCondition, Key: "deploy.restart_policy.condition", Value: string(p.Condition)}.Mark(err)
}

// storedSpec converts an admitted spec for the store, with the options of mounts that Docker's
// conversion drops.
func storedSpec(spec *swarm.ServiceSpec) (*api.ServiceSpec, error) {
	out, err := convert.ServiceSpecToGRPC(*spec)
	if err != nil {
		return nil, unconvertible(spec, fault.Invalid("%v", err))
	}
	for i, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		stored := &out.Task.GetContainer().Mounts[i]
		stored.Consistency = api.Mount_MountConsistency(api.Mount_MountConsistency_value[strings.ToUpper(string(m.Consistency))])
		b := m.BindOptions
		if b == nil || !b.CreateMountpoint && !b.ReadOnlyNonRecursive && !b.ReadOnlyForceRecursive {
			continue
		}
		stored.BindOptions = cmp.Or(stored.BindOptions, &api.Mount_BindOptions{})
		stored.BindOptions.CreateMountpoint = b.CreateMountpoint
		stored.BindOptions.ReadOnlyNonRecursive = b.ReadOnlyNonRecursive
		stored.BindOptions.ReadOnlyForceRecursive = b.ReadOnlyForceRecursive
	}
	return &out, nil
}
