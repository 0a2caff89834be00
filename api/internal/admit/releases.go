// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/taskopts"
	"satld/swarmspec"
)

// releaseWarnings warns of nodes whose release does not know a label of a service.
func (k *Checker) releaseWarnings(spec *swarm.ServiceSpec) (warnings []string) {
	labels := make(map[string]string)
	maps.Copy(labels, spec.Labels)
	maps.Copy(labels, spec.TaskTemplate.ContainerSpec.Labels)
	names := slices.DeleteFunc(ownLabels(labels), func(name string) bool { return engineLabelFor(name, labels[name]) == "" })
	if len(names) == 0 {
		return nil
	}
	for _, n := range objects.Nodes(k.Cluster) {
		unknown := func(name string) bool { return lacksEngineLabel(n, engineLabelFor(name, labels[name])) }
		if i := slices.IndexFunc(names, unknown); i >= 0 {
			warnings = append(warnings, fmt.Sprintf("service %s: node %s runs a release of satld that does not know label %s: upgrade it", spec.Name, swarmspec.NodeName(n), names[i]))
		}
	}
	return warnings
}

// engineLabelFor returns an engine label of the releases that know a label, or "" if none is needed.
func engineLabelFor(name, value string) string {
	switch {
	case name == healthcheck.LabelRequires, name == executor.LabelStopCommand, healthcheck.IsReadyLabel(name):
		return swarmspec.CanariesLabel
	case name == taskopts.Label, name == healthcheck.LabelInherit && checkBoolean(value) != "":
		return taskopts.Label
	}
	return ""
}

// lacksEngineLabel reports whether a node has described itself without a label.
func lacksEngineLabel(n *api.Node, label string) bool {
	return swarmspec.EngineLabel(n, swarmspec.AddrLabel) != "" && swarmspec.EngineLabel(n, label) == ""
}
