// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/swarmspec"
	"satld/traffic"
)

// requiredServices has the names, in lower case, of the services that tasks may require. Nodes must know of
// their tasks, even if they share no network.
type requiredServices map[string]bool

func requiredBy(tasks []*api.Task) requiredServices {
	names := requiredServices{}
	for _, t := range tasks {
		if t.Status.State > api.TaskStateRunning {
			continue
		}
		for _, name := range swarmspec.RequiredBy(t) {
			inStack := swarmspec.InStack(t.ServiceAnnotations.Labels[swarmspec.LabelStack], name, func(string) bool { return true })
			names[strings.ToLower(name)], names[strings.ToLower(inStack)] = true, true
		}
	}
	return names
}

// backend is swarmspec.RemoteBackend, with what nodes must know of a task of a required service.
func (names requiredServices) backend(t *api.Task) (b traffic.Backend, ok bool) {
	b, reachable := swarmspec.RemoteBackend(t)
	if len(names) == 0 || !names[strings.ToLower(b.ServiceName)] {
		return b, reachable
	}
	if !reachable {
		b.Ports = nil
	}
	if p, err := healthcheck.Resolve(healthcheck.SpecOf(t)); err == nil { // else its node rejects it
		b.Detection = p.Detection()
	}
	return b, true
}
