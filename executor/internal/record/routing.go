// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"slices"
	"strings"

	"satld/healthcheck/taskhealth"
	"satld/internal/model/route"
)

// Routing is what a task's record has about the routes of its service.
type Routing struct {
	Routed    bool   `json:",omitempty"` // service label satl.route
	ProbeHost string `json:",omitempty"` // the Host header of its first route when the task was created
	ImagePort uint16 `json:",omitempty"` // the only TCP port that its image exposes
	FoundPort uint16 `json:",omitempty"` // the only one that it listens on
}

// RoutePort returns the port that the task's routes lead to, or 0 if it has none or that is not known.
//
// Rule: docs/reference/routes.md, "The port".
func (r Record) RoutePort() uint16 {
	if !r.Routing.Routed {
		return 0
	}
	return cmp.Or(r.declaredPort(), r.Routing.FoundPort)
}

// declaredPort returns the port for routes that the spec or the image names, or 0.
func (r Record) declaredPort() uint16 {
	port := route.PortIn(r.Config.Labels)
	for _, s := range r.Probing().All() {
		if s.Kind.Connects() && s.TLS == nil {
			port = cmp.Or(port, s.Port)
		}
	}
	return cmp.Or(port, r.Routing.ImagePort)
}

// SeeksPort reports whether the task's sockets have yet to show where its routes lead. A port that serves is kept,
// whatever else the task opens later.
func (r Record) SeeksPort() bool {
	if !r.Routing.Routed || r.declaredPort() != 0 || r.Phase.Stops() {
		return false
	}
	return r.Routing.FoundPort == 0 || !r.Phase.Passed() || r.Closed.HasRoute()
}

// Route returns taskhealth.Facts.Route.
func (r Record) Route() taskhealth.Route {
	if !r.Routing.Routed {
		return taskhealth.Route{}
	}
	port := r.RoutePort()
	return taskhealth.Route{Exists: true, Port: port, Unprobed: !slices.Contains(r.ProbedPorts(), port)}
}

// HasOutsideClients reports whether its own node sends it the clients of published ports or routes.
func (r Record) HasOutsideClients() bool { return len(r.Ports) > 0 || r.Routing.Routed }

// OnlyExposedPort returns the TCP port that an image exposes, or 0 unless there is exactly one.
func OnlyExposedPort(exposed map[string]struct{}) (only uint16) {
	for name := range exposed {
		port, err := route.ParsePort(strings.TrimSuffix(name, "/tcp"))
		switch {
		case strings.HasSuffix(name, "/udp"), err == nil && port == only:
		case err != nil, only != 0: // a range, or a second port
			return 0
		default:
			only = port
		}
	}
	return only
}
