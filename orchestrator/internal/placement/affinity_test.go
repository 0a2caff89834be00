// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/portaddr"
)

func portOn(addr string) option {
	return func(t *api.Task) { port(t); t.Endpoint.Ports[0].Name = "@addresses=" + addr }
}

func slot(n uint64) option { return func(t *api.Task) { t.Slot = n } }

func TestHostPortsOnAddresses(t *testing.T) {
	for name, test := range map[string]func(*cluster){
		"different addresses share a node": func(c *cluster) {
			c.add(1, other, portOn("192.0.2.1"))
			c.add(1, portOn("192.0.2.2"))
			c.expect("c")
		},
		"all addresses against one": func(c *cluster) {
			c.add(1, other, portOn("192.0.2.1"))
			c.add(1, port, on("c"))
			c.expect("", "host-mode port already in use on 1 node")
		},
		"a successor waits for the port on the node with the address": func(c *cluster) {
			first := c.add(1, slot(1), portOn("192.0.2.1"))
			c.add(1, slot(1), portOn("192.0.2.1"))
			c.expect("c", "no suitable node (host-mode port already in use on 1 node)")
			c.change(first, failed)
			c.expect("c")
		},
		"further replicas run elsewhere": func(c *cluster) {
			c.add(1, slot(1), portOn("192.0.2.1"))
			c.add(1, slot(2), portOn("192.0.2.1"))
			c.expect("ac")
		},
		"constraints come first": func(c *cluster) {
			c.add(1, portOn("192.0.2.1"), where("node.id==d"))
			c.expect("d")
		},
		"the node with the address is drained": func(c *cluster) {
			c.changeNode("c", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain })
			c.add(1, portOn("192.0.2.1"))
			c.expect("a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, Run, func(c *cluster) {
				c.changeNode("c", func(n *api.Node) { n.Description.Engine.Labels[portaddr.EngineLabel] = "192.0.2.1 192.0.2.2" })
				test(c)
			})
		})
	}
}
