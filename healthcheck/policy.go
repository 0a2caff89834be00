// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/probe"
	"satld/internal/model/guess"
	"satld/internal/model/route"
)

// Spec is what declares a task's probe.
type Spec struct {
	Healthcheck *container.HealthConfig // nil is an empty one
	Labels      map[string]string       // the container's; only route.LabelPort and those below LabelPrefix and ReadyPrefix count
	TargetPort  uint16                  // the service's first target port, 0 without one; an HTTP probe's default
	Container   bool                    // it belongs to a container of `run`, not to a task
	Guesses     guess.Set               // which of these settings satld has chosen
	RouteHost   string                  // that of the service's first route, or ""; an HTTP probe's default
}

// Policy is how a task is probed and what follows from the results. Resolve
// makes it once from a spec; it is passed on by value and never changed. If
// there is no probe, everything but Warnings and Shown is zero.
type Policy struct {
	Probed   bool
	Settings Settings // for the Monitor, with every default filled in
	Warnings []string // for the author of the spec

	GatesRunning bool          // the task is RUNNING only after its first pass
	UnrouteAfter int           // failures in a row until it gets no traffic; 0 is never
	ReplaceAfter int           // failures in a row until it is replaced; 0 is never
	FirstProbe   time.Duration // from the start of the main process to the first probe
	StartTimeout time.Duration // how long a rollout waits for the first pass

	Text  string                  // what the probe does: "GET /health on port 80, 200-399 passes"
	Shown *container.HealthConfig // what inspect shows: the spec's, with the settings in effect

	// Ready is the readiness probe of a task that also has a liveness probe, else nil. GatesRunning and
	// StartTimeout above cover both. A readiness probe that stands alone is the Policy itself: see
	// Settings.Readiness.
	Ready *Policy
}

// Resolve decides everything about a task's probe. The task has no probe if its
// labels name none and its Test is empty, NONE or of an unknown kind, or if its
// profile is off. A spec with LabelInherit that has not been through WithImage
// has the timings of an image that sets none. The error is a *FieldError.
//
// Rules: docs/reference/health/healthchecks.md, docs/reference/health/profiles.md and docs/reference/health/containers.md.
func Resolve(spec Spec) (Policy, error) {
	p, err := resolveProbe(spec)
	if err != nil {
		return Policy{}, err
	}
	return p.withReadiness(spec)
}

// resolveProbe resolves the healthcheck and the labels below LabelPrefix.
func resolveProbe(spec Spec) (Policy, error) {
	s, probed, warnings, err := spec.resolve()
	if err != nil {
		return Policy{}, err
	}
	if !probed {
		return Policy{Warnings: warnings, Shown: spec.Healthcheck}, nil
	}
	if s.Kind.isHTTP() {
		if err := spec.completeRequest(&s); err != nil {
			return Policy{}, err
		}
	}
	p := Policy{
		Probed: true, Settings: s, Warnings: warnings,
		GatesRunning: s.GatesRunning(), FirstProbe: s.firstProbe(), StartTimeout: startTimeout(s),
		Text: s.text(), Shown: s.Shown(spec.Healthcheck),
	}
	if s.Action != None {
		p.UnrouteAfter = s.Retries
	}
	if s.Action == Replace {
		p.ReplaceAfter = s.replaceAfter()
	}
	return p, nil
}

// completeRequest gives an HTTP probe its default port and host. The port stays 0 if only the task's node can know that of the route.
func (spec Spec) completeRequest(s *Settings) error {
	followsRoute := spec.RouteHost != "" && s.Kind == HTTP
	if followsRoute {
		s.Port = cmp.Or(s.Port, route.PortIn(spec.Labels))
	}
	if s.Port = cmp.Or(s.Port, spec.TargetPort); s.Port == 0 && !followsRoute {
		return fieldError(labelPort, "is needed: the %s publishes no port to probe", spec.owner())
	}
	namesHost := slices.ContainsFunc(s.Header, func(h probe.Header) bool { return h.Name == "Host" })
	if followsRoute && !namesHost {
		s.Header = append(slices.Clip(s.Header), probe.Header{Name: "Host", Value: spec.RouteHost})
	}
	return nil
}

// owner returns the word for what declares the probe.
func (spec Spec) owner() string {
	if spec.Container {
		return "container"
	}
	return "service"
}

// firstProbe returns the wait from the start of the main process to the first probe.
func (s Settings) firstProbe() time.Duration {
	if s.First == AtOnce {
		return 0
	}
	return s.firstDelay()
}

// text describes what the probe does.
func (s Settings) text() string {
	switch s.Kind {
	case HTTP, HTTPS:
		port := "the port of its route"
		if s.Port != 0 {
			port = fmt.Sprint("port ", s.Port)
		}
		text := fmt.Sprintf("GET %s on %s%s, %v passes", s.Path, port, tlsText(s.TLS), s.Pass)
		if !s.Body.IsZero() {
			text += " if the body " + s.Body.String()
		}
		return text
	case GRPC:
		text := fmt.Sprintf("gRPC health check on port %d%s, SERVING passes", s.Port, tlsText(s.TLS))
		if s.Service != "" {
			text += fmt.Sprintf(" for service %q", s.Service)
		}
		return text
	case TCP:
		return fmt.Sprintf("a connection to port %d opens", s.Port)
	case File:
		return fmt.Sprintf("status file %s says healthy and is fresh", s.Path)
	}
	if s.Argv == nil {
		return "exit code 0 of the image's HEALTHCHECK"
	}
	return "exit code 0 of: " + strings.Join(s.Argv, " ")
}

// tlsText describes how a probe secures its connection, after its port.
func tlsText(c *probe.TLS) string {
	if c == nil {
		return ""
	}
	text := " over TLS"
	if c.ServerName != "" {
		text += " to " + c.ServerName
	}
	if c.CA == "" {
		return text + " (not verified)"
	}
	return text + " (verified by " + c.CA + ")"
}
