// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/datapath"
)

// Node a reaches no other. It would be the first choice without that, because the others have more tasks.
func TestBrokenPathsStrandFewNodes(t *testing.T) {
	slot := func(n uint64) option {
		return func(t *api.Task) { t.Slot, t.Networks = n, []*api.NetworkAttachment{{}} }
	}
	for name, test := range map[string]func(*cluster){
		"the only replica stays with the majority": func(c *cluster) {
			c.add(1, slot(1), on("b"))
			c.add(1, slot(1))
			c.expect("bc")
		},
		"the second serves the rest": func(c *cluster) {
			c.add(9, other, on("a"))
			c.add(1, slot(1))
			c.add(1, slot(2))
			c.expect("ab")
		},
		"and so does its successor": func(c *cluster) {
			c.add(1, slot(1), on("b"))
			c.add(1, slot(2), on("a"))
			c.add(1, slot(2))
			c.expect("aab")
		},
		"unless it keeps failing there": func(c *cluster) {
			c.add(1, slot(1), on("b"))
			for range manyFailures {
				c.change(c.add(1, slot(2), on("a")), failed)
			}
			c.add(1, slot(2))
			c.expect("bc")
		},
		"a task without an overlay network goes anywhere": func(c *cluster) {
			c.add(1)
			c.expect("a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, runOwn, func(c *cluster) {
				report, err := datapath.Encode([]datapath.Problem{{Nodes: []string{"b", "c", "d"}}})
				if err != nil {
					c.Fatal(err)
				}
				c.changeNode("a", func(n *api.Node) { n.Description.Engine.Labels[datapath.Label] = report })
				for i, node := range []string{"b", "c", "d"} {
					c.add(i+1, other, on(node))
				}
				test(c)
			})
		})
	}
}
