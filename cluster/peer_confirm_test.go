// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/traffic"
)

// filteredTraffic is a table with a packet filter, which only Flush writes.
type filteredTraffic struct {
	*fakeTraffic
	filter atomic.Pointer[[]traffic.Backend]
}

func (f *filteredTraffic) Flush(context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	remote := f.remote
	f.filter.Store(&remote)
	return nil
}

// When ConfirmTraffic returns, the packet filters of a manager and of a worker without tasks
// hold a task's stage. Nodes that are gone do not delay it.
func TestConfirmTraffic(t *testing.T) {
	t.Parallel()
	var tables []*filteredTraffic
	var nodes []*running
	for i := range 3 {
		table := &filteredTraffic{fakeTraffic: newFakeTraffic()}
		n := startNode(t, stateDir(t), newFake(), func(c *Config) { c.Traffic = table })
		tables, nodes = append(tables, table), append(nodes, n)
		if i > 0 {
			join(t, n, nodes[0], api.NodeRoleWorker)
		}
	}
	task := publisher(t, nodes[0], nodes[2])
	tables[2].setServing(task, true) // or else a poll could find that it has ended
	eventually(t, 20*time.Second, "all nodes know each other and the task", func() string {
		for i, n := range nodes {
			page, _ := n.m().traffic.Applied.Get()
			if len(page.Nodes) != 3 || i < 2 && !tables[i].awaitRemote(task, true, time.Second) {
				return fmt.Sprint(page)
			}
		}
		return ""
	})
	confirm := func(stage traffic.Stage, on ...*filteredTraffic) {
		t.Helper()
		tables[2].mu.Lock()
		tables[2].own = []traffic.Backend{{TaskID: task, Process: true, Stage: stage}} // and no report is sent
		tables[2].mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := nodes[2].ConfirmTraffic(ctx); err != nil {
			t.Fatal(err)
		}
		for _, table := range on {
			if filter := table.filter.Load(); filter == nil || !slices.ContainsFunc(*filter, func(b traffic.Backend) bool {
				return b.TaskID == task && b.Stage == stage && !b.Serving
			}) {
				t.Errorf("after stage %s: %+v", stage, filter)
			}
		}
	}
	confirm(traffic.Draining, tables[0], tables[1])
	if err := nodes[0].stop(); err != nil {
		t.Fatal(err)
	}
	confirm(traffic.HandedOver, tables[1])
}
