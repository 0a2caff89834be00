// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/internal/model/datapath"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// pathProblems describes the broken data paths that nodes have reported. A node that is down cannot take its report back.
func pathProblems(nodes map[string]*api.Node) (lines []string) {
	up := func(id string) bool { return nodes[id] != nil && nodes[id].Status.State != api.NodeStatus_DOWN }
	name := func(id string) string { return fault.Line(objects.HostName(nodes[id])) }
	reported := make(map[string][]datapath.Problem)
	for id, n := range nodes {
		if !up(id) {
			continue
		}
		problems, err := datapath.Decode(swarmspec.EngineLabel(n, datapath.Label))
		if err != nil {
			lines = append(lines, "node "+name(id)+" reports broken data paths in an unknown form: see `satl info` there")
			continue
		}
		for _, p := range problems {
			p.Nodes = slices.DeleteFunc(p.Nodes, func(other string) bool { return !up(other) })
			reported[id] = append(reported[id], p)
		}
	}
	slices.Sort(lines)
	return append(lines, datapath.Summarize(reported, name)...)
}
