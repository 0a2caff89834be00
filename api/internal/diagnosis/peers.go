// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"iter"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/traits"
	"satld/orchestrator/links"
	"satld/swarmspec"
)

// hiddenFromPeers reports whether the service's tasks seem to have peers that cannot resolve them before they
// pass. all has the services of the cluster.
func hiddenFromPeers(in *Input, all iter.Seq[*api.Service]) bool {
	spec := &in.Service.Spec
	_, decided := spec.Annotations.Labels[healthcheck.LabelNotReady]
	if decided || traits.LifetimeOf(spec).IsJob() || spec.Task.GetContainer() == nil {
		return false
	}
	if swarmspec.ResolvesToReplica(spec) {
		return false
	}
	if len(in.Tasks) == 0 || slices.ContainsFunc(in.Tasks, in.serves) {
		return false
	}
	if replicated := spec.GetReplicated(); replicated == nil || replicated.Replicas > 1 {
		return links.ConnectsTo(spec, spec)
	}
	for other := range all {
		if other.ID != in.Service.ID && arePeers(spec, &other.Spec) {
			return true
		}
	}
	return false
}

// arePeers reports whether two services of a stack have the same image, and are numbered or name each other.
func arePeers(a, b *api.ServiceSpec) bool {
	other := b.Task.GetContainer()
	if other == nil || other.Image != a.Task.GetContainer().Image {
		return false
	}
	if a.Annotations.Labels[dockerlabel.Stack] != b.Annotations.Labels[dockerlabel.Stack] {
		return false
	}
	if unnumbered(a.Annotations.Name) == unnumbered(b.Annotations.Name) {
		return true // a file may have the addresses
	}
	return links.ConnectsTo(a, b) && links.ConnectsTo(b, a)
}

// unnumbered returns a name without the number at its end: "etcd" for etcd-1.
func unnumbered(name string) string { return strings.TrimRight(name, "0123456789-_") }
