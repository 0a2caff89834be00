// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/swarmspec"
	"satld/traffic"
)

// requiredServices has the names, in lower case, of the services that tasks may require. Nodes must know of
// their tasks, even if they share no network.
type requiredServices struct {
	names   map[string]int      // how often each one is in byTask
	byTask  map[string][]string // only for tasks that require any
	changed bool                // a name was added or removed
}

func newRequiredServices() requiredServices {
	return requiredServices{names: make(map[string]int), byTask: make(map[string][]string)}
}

// set takes the new version of a task, or nil if it was removed.
func (r *requiredServices) set(id string, t *api.Task) {
	var names []string
	if t != nil && t.Status.State <= api.TaskStateRunning {
		for _, name := range swarmspec.RequiredBy(t) {
			inStack := swarmspec.InStack(t.ServiceAnnotations.Labels[dockerlabel.Stack], name, func(string) bool { return true })
			names = append(names, strings.ToLower(name), strings.ToLower(inStack))
		}
	}
	for _, name := range names {
		r.names[name]++
		r.changed = r.changed || r.names[name] == 1
	}
	for _, name := range r.byTask[id] {
		if r.names[name]--; r.names[name] == 0 {
			delete(r.names, name)
			r.changed = true
		}
	}
	if delete(r.byTask, id); names != nil {
		r.byTask[id] = names
	}
}

// backend is swarmspec.RemoteBackend, with what nodes must know of a task of a required service.
func (r *requiredServices) backend(t *api.Task) (b traffic.Backend, ok bool) {
	required := len(r.names) > 0 && r.names[strings.ToLower(t.ServiceAnnotations.Name)] > 0
	if !required && !swarmspec.InOverlay(t) {
		return b, false
	}
	b, reachable := swarmspec.RemoteBackend(t)
	if !required || b.TaskID == "" {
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
