// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/traits"
)

// LabelNameVIP makes the name of a service resolve to its virtual IP if it is "true". The same
// label of the cluster is the default.
const LabelNameVIP = "satl.dns.vip"

// keepsName reports whether the name of a service stays with a task that has passed its probe, while that runs and no
// other serves. A container of Docker Compose has its name for as long as it runs. A Sentinel that cannot resolve its
// primary during a failover records it twice.
func keepsName(spec *api.ServiceSpec) bool {
	labels := spec.Annotations.Labels
	if !facts.OfCompose(labels) {
		return false
	}
	if labels[LabelNameVIP] != "" {
		return BypassesVirtualIP(spec)
	}
	// With start-first, a client could keep the old address, which then leads to no successor.
	d := traits.OfService(spec)
	return d.Single && d.Order == traits.StopFirst
}

// BypassesVirtualIP reports whether a service's name has the address of its one replica in place of the virtual IP.
//
// A virtual IP hides the addresses of clients, and gives the server a second address. Both break databases that
// replicate between services. A single replica can do without: it has no other task to balance with, and a client that
// has resolved it once follows its address to the next task.
func BypassesVirtualIP(spec *api.ServiceSpec) bool {
	labels := spec.Annotations.Labels
	if !policy.Of(labels).Derived.Has(policy.NameVIP) {
		return false // the user has chosen what the name resolves to
	}
	if labels[traits.LabelCanaries] != "" {
		return false // the user wants two tasks to share the clients
	}
	d := traits.OfService(spec)
	if d.Members {
		return false // once it is scaled up, no other member answers at the address of the first
	}
	if c := spec.Task.GetContainer(); c != nil && !isDatabase(d) && (healthcheck.Spec{Labels: c.Labels}).SpeaksHTTP() {
		return false // its proxy must reach further replicas without a reload
	}
	return d.Single && !d.Lifetime.IsJob()
}

// ResolvesToReplica reports whether a name that bypasses the virtual IP also has a task that has yet to pass its probe.
// A database may need its peers to pass, and no other task could take its clients.
func ResolvesToReplica(spec *api.ServiceSpec) bool {
	return BypassesVirtualIP(spec) && isDatabase(traits.OfService(spec))
}

func isDatabase(d traits.Description) bool {
	_, hasData := d.Written()
	return hasData && d.Order == traits.StopFirst
}
