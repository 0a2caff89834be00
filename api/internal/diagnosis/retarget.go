// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/portaddr"
	"satld/internal/model/remedy"
	"satld/internal/model/route"
)

// portLabels are the settings that name the port of a probe.
var portLabels = []remedy.Setting{remedy.ProbePort, remedy.ProbeTCP, remedy.ReadyPort, remedy.ReadyTCP}

// portAliases are other spellings of remedy.ProbePort.
var portAliases = []string{healthcheck.LabelPrefix + "port", healthcheck.LabelPrefix + "https.port"}

// useOpenPort returns the advice for a task that listens on other ports than the one which its spec names.
func useOpenPort(t *api.Task, closed uint16, open []uint16) []problem.Statement {
	ports := specPorts(t)
	// A port that is published already serves something else, unless only a probe has the wrong one.
	port := open[0]
	if i := slices.IndexFunc(open, func(port uint16) bool { return (leadingTo(ports, port) == nil) == (leadingTo(ports, closed) != nil) }); i >= 0 {
		port = open[i]
	}
	var changes []remedy.Change
	var byHand []string
	if wrong := leadingTo(ports, closed); wrong != nil {
		if entries := retargeted(wrong, port); entries != nil {
			changes = append(changes, remedy.Retarget(closed, entries))
		} else {
			byHand = append(byHand, "the target of its published port")
		}
	}
	spec := healthcheck.SpecOf(t)
	for _, s := range portLabels {
		if path := s.Path(); spec.Labels[path[len(path)-1]] == fmt.Sprint(closed) {
			changes = append(changes, s.To(fmt.Sprint(port)))
		}
	}
	for _, alias := range portAliases {
		if spec.Labels[alias] == fmt.Sprint(closed) {
			changes = append(changes, remedy.Change{Setting: remedy.ProbePort, Value: fmt.Sprint(port), Replaces: []string{"label " + alias}})
		}
	}
	routed := spec.RouteHost != "" && condition.Of(t).RoutePort == closed
	if routed && (len(changes) == 0 || route.PortIn(spec.Labels) == closed) {
		changes = append(changes, remedy.RoutePort.To(fmt.Sprint(port)))
	}
	probes, _ := healthcheck.Resolve(spec) // valid when it was created
	if slices.ContainsFunc(probes.All(), func(s healthcheck.Settings) bool {
		return commandPort(s.Argv) == closed || s.Kind == healthcheck.GRPC && s.Port == closed
	}) || len(changes)+len(byHand) == 0 {
		byHand = append(byHand, "the port of its probe")
	}
	f := given{Port: closed, Target: port, Names: byHand}
	if len(changes) == 0 {
		return []problem.Statement{problem.ChangeByHand.With(f)}
	}
	steps := []problem.Statement{problem.UseOpenPort.With(given{Port: closed, Target: port, Changes: changes})}
	if len(byHand) > 0 {
		steps = append(steps, problem.AlsoByHand.With(f))
	}
	return steps
}

// specPorts returns the ports of a task as they were asked for: one that the cluster has picked has no number.
func specPorts(t *api.Task) []*api.PortConfig {
	switch e := t.Endpoint; {
	case e == nil:
		return nil
	case e.Spec != nil && len(e.Spec.Ports) > 0:
		return e.Spec.Ports
	}
	return t.Endpoint.Ports
}

func leadingTo(ports []*api.PortConfig, target uint16) (found []*api.PortConfig) {
	for _, p := range ports {
		if p.Protocol == api.ProtocolTCP && p.TargetPort == uint32(target) {
			found = append(found, p)
		}
	}
	return found
}

// retargeted returns ports with another target in the short syntax, or nil if that cannot express them.
func retargeted(ports []*api.PortConfig, target uint16) (entries []string) {
	for _, p := range ports {
		if p.PublishMode != api.PublishModeIngress {
			return nil
		}
		port := portaddr.Port{Published: p.PublishedPort, Target: uint32(target), Proto: swarm.PortConfigProtocolTCP}
		for _, addr := range portaddr.Addrs(p.Name) {
			entry := portaddr.Binding{Port: port, Addr: addr}.String()
			entries = append(entries, strings.TrimPrefix(strings.TrimSuffix(entry, "/tcp"), ":"))
		}
	}
	return entries
}
