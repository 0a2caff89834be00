// SPDX-License-Identifier: BSD-2-Clause

package task

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/route"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// wrongAddressLimit is how long a task may listen on a published port at an address that clients do not reach.
// Databases do so while they create their files.
const wrongAddressLimit = 30 * time.Second

// IsOffered reports whether a task has a published port or a route.
func IsOffered(t *api.Task) bool {
	return t.Endpoint != nil && len(t.Endpoint.Ports) > 0 || route.In(t.ServiceAnnotations.Labels)
}

// HasClosedPort reports whether nothing accepts clients at one of a task's published ports, or at that of its routes.
func HasClosedPort(t *api.Task) bool {
	r := condition.Of(t).Ports
	return r != nil && len(r.Closed) > 0
}

// ClosedPortsMatter reports whether the closed ports of a task look like a mistake, and not like ports that it
// opens on demand or does not use. fronted says that its service seems to be behind a proxy.
func ClosedPortsMatter(t *api.Task, fronted bool) bool {
	if !HasClosedPort(t) || traits.TaskLifetime(t).IsJob() {
		return false
	}
	r := condition.Of(t).Ports
	if r.HasRoute() {
		return true
	}
	// With these rights it may pass packets on, which needs no socket.
	routes := func(c string) bool { return c == "ALL" || strings.HasSuffix(c, "NET_ADMIN") }
	if c := t.Spec.GetContainer(); c != nil && slices.ContainsFunc(c.CapabilityAdd, routes) {
		return false
	}
	if fronted && r.WrongTarget() {
		return false // its clients may come through the other service, and advice would publish it past that
	}
	return !r.Some || r.Closed[0].Bound != condition.Nowhere || len(r.Instead) > 0
}

// Refuses reports whether a task accepts clients at none of its published ports and has no others, or none of its routes.
func Refuses(t *api.Task, fronted bool) bool {
	r := condition.Of(t).Ports
	return ClosedPortsMatter(t, fronted) && (!r.Some || r.HasRoute())
}

// ClosedSince returns since when a task has had a closed port, and by when it should have opened that.
func ClosedSince(t *api.Task, now time.Time) (since, due time.Time) {
	r := condition.Of(t).Ports
	since = r.Since
	if since.Before(CreatedAt(t)) || since.After(now) { // the clock of its node is wrong
		since = Entered(t)
	}
	due = since.Add(StartLimit)
	if r.Closed[0].Bound != condition.Nowhere {
		due = since.Add(wrongAddressLimit)
	}
	// A derived start limit is a guess, and a task that has passed its probe and listens elsewhere has refuted it.
	guessed := policy.Of(t.ServiceAnnotations.Labels).Derived.Has(policy.StartLimit | policy.Recovery | policy.ReadyStartLimit)
	if !guessed || len(r.Instead) == 0 {
		due = loop.Later(due, StartedAt(t).Add(DeclaredStart(t)))
	}
	return since, due
}

// DeclaredStart returns how long the spec or the image of a task says that its start may take, or 0.
func DeclaredStart(t *api.Task) time.Duration {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // valid when it was created
	var ready time.Duration
	if c := t.Spec.GetContainer(); c != nil {
		ready, _ = time.ParseDuration(c.Labels[healthcheck.ReadyPrefix+"start-limit"]) // or else 0
	}
	return max(p.Settings.StartPeriod, p.Settings.StartLimit, ready, healthcheck.ReportedStart(t))
}
