// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/datapath"
)

// Reports of and about nodes that are down or removed are out of date.
func TestPathProblems(t *testing.T) {
	nodes := make(map[string]*api.Node)
	for id, label := range map[string]string{
		"a":    `[{"Port":4789,"Loss":2,"Nodes":["b","down","removed"]}]`,
		"b":    "",
		"c":    "{",
		"down": `[{"Port":4789,"Loss":2,"Nodes":["c"]}]`,
	} {
		nodes[id] = &api.Node{ID: id, Description: &api.NodeDescription{Hostname: id, Engine: &api.EngineDescription{Labels: map[string]string{datapath.Label: label}}}}
	}
	nodes["down"].Status.State = api.NodeStatus_DOWN
	if got := pathProblems(nodes); len(got) != 2 || !strings.HasPrefix(got[0], "node c reports") || !strings.Contains(got[1], "between node a and b, although") {
		t.Errorf("got %q", got)
	}
}
