// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

func TestOnlyNodesKnownToWorkAreGreen(t *testing.T) {
	ready := func(id, name string) satl.NodeStatus {
		return satl.NodeStatus{ID: id, Name: name, State: swarm.NodeStateReady}
	}
	faulty := ready("2", "node2")
	faulty.Problem = "cannot publish ports"
	for name, c := range map[string]struct {
		other      satl.NodeStatus
		leaderless time.Time
		green      int
		text       string
	}{
		"with a leader":    {ready("2", "node2"), time.Time{}, 2, "node2 ready"},
		"with a problem":   {faulty, time.Time{}, 1, "node2 ready"},
		"without a leader": {ready("2", "node2"), now.Add(-time.Minute), 1, "node2 unknown since May 1 11:59:00 UTC"},
		"a namesake":       {ready("2", "node1"), now.Add(-time.Minute), 0, "node1 unknown"},
	} {
		d := newDaemon()
		d.answers["/satl/v1/status"] = satl.Status{At: now, Node: "node1", Leaderless: c.leaderless, Nodes: []satl.NodeStatus{ready("1", "node1"), c.other}}
		page := d.page(t, "/", "", http.StatusOK)
		if reads(t, page, c.text); strings.Count(page, `class="state healthy"`) != c.green {
			t.Errorf("%s: want %d green nodes:\n%s", name, c.green, page)
		}
	}
}
