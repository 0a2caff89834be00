// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/advisory"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/jail"
)

// jailAnnotation is the prefix of the labels in which the images of daemonless name their needs, as "required" or "true".
const jailAnnotation = "org.freebsd.jail."

// noProbeKind returns the kind of noProbeWarning. The specification has it at each update of a plain service, but
// the deploy of a file updates all its services.
func noProbeKind(spec *swarm.ServiceSpec) satl.WarningKind {
	if policy.Of(spec.Labels).Level == policy.Full || spec.Labels[dockerlabel.Stack] != "" {
		return satl.WarningLasting
	}
	return satl.WarningChange
}

// noProbeWarning warns about a service that publishes ports and has no probe. It suggests one if it can.
func noProbeWarning(spec *swarm.ServiceSpec, published string, image v1.Config) remedy.Advice {
	text := healthcheck.NoProbeWarning(spec.Name, published, policy.Of(spec.Labels).Level)
	if hint := probeSpec(spec).InheritHint(image.Healthcheck); hint != "" {
		return ask(spec, text+hint, remedy.ProbeInherit.On())
	}
	if probe := labelProbe(image.Labels[advisory.Label]); probe != nil {
		text += "; its image's label " + advisory.Label
		if policy.Of(spec.Labels).Probe.ImageLabel && probeSpec(spec).UsesImageCommand() {
			return ask(spec, text+" feeds only the status and updates, and suggests this probe for the traffic", probe...)
		}
		return ask(spec, text+" suggests this probe", probe...)
	}
	if port, found := portToProbe(spec); found {
		return ask(spec, text+"; add a probe", remedy.ProbeTCP.To(fmt.Sprint(port)))
	}
	return remedy.Say(text)
}

// portToProbe returns the first TCP port of a service from a file, unless the file has said something about probes.
func portToProbe(spec *swarm.ServiceSpec) (port uint32, found bool) {
	c := spec.TaskTemplate.ContainerSpec
	disabled := c.Healthcheck != nil && len(c.Healthcheck.Test) > 0
	for name := range c.Labels {
		disabled = disabled || strings.HasPrefix(name, healthcheck.LabelPrefix) && name != healthcheck.LabelInherit
	}
	ports := publishedPorts(spec)
	i := slices.IndexFunc(ports, func(p healthcheck.PublishedPort) bool { return p.Proto == "" || p.Proto == "tcp" })
	if spec.Labels[dockerlabel.Stack] == "" || disabled || i < 0 {
		return 0, false
	}
	return ports[i].Target, true
}

// labelProbe returns the probe for a value of advisory.Label, or nil if there is none.
func labelProbe(value string) []remedy.Change {
	check, ok := advisory.Parse(value)
	port := remedy.ProbePort.To(fmt.Sprint(check.Port))
	switch {
	case !ok:
		return nil
	case check.Command != "":
		return []remedy.Change{remedy.ProbeCommand.To(check.Command)}
	case check.Scheme == "https":
		return []remedy.Change{remedy.ProbeHTTPS.To(check.Path), port}
	}
	return []remedy.Change{remedy.ProbeHTTP.To(check.Path), port}
}

// providedParams are the needs that every jail meets. It has its own System V IPC.
var providedParams = []string{"allow.chflags", "allow.raw_sockets", "allow.sysvipc"}

// missingParamWarnings names the jail parameters that an image asks for and that its container does not set.
// They are privileges, so only the user can grant them.
func missingParamWarnings(image string, imageLabels, labels, annotations map[string]string) (warnings []string) {
	if platform.OS != "freebsd" {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(imageLabels)) {
		param, isParam := strings.CutPrefix(key, jailAnnotation)
		asked := isParam && (imageLabels[key] == "required" || imageLabels[key] == "true")
		decided := labels[jailPrefix+param] != "" || annotations[key] != "" || slices.Contains(providedParams, param)
		if asked && !decided && jail.CheckParams(map[string]string{param: "true"}) == nil {
			warnings = append(warnings, fmt.Sprintf("image %s asks for the jail parameter %s, and may fail without it: grant it with the container label %s%s=true",
				image, param, jailPrefix, param))
		}
	}
	return warnings
}
