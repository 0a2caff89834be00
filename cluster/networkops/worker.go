// SPDX-License-Identifier: BSD-2-Clause

package networkops

import (
	"strconv"

	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/swarmspec"
)

// joined describes the networks of a worker, which has no store, by its bridges. That needs no manager.
func (c *Catalog) joined() (all []*api.Network) {
	for _, n := range c.bridges.List() {
		if n.ID != network.DefaultID {
			all = append(all, asStored(n))
		}
	}
	return all
}

// asStored returns the part of a network's object that its bridge knows.
func asStored(n network.Network) *api.Network {
	overlay := n.VNI != 0
	driver, mtu := &api.Driver{Name: "bridge", Options: map[string]string{}}, n.MTU
	if overlay {
		driver.Name, mtu = "overlay", n.CarrierMTU
	}
	if n.OnLAN() {
		driver.Name, driver.Options[swarmspec.ParentOption] = swarmspec.LANDriver, n.Parent
	}
	if mtu != 0 {
		driver.Options[swarmspec.MTUOption] = strconv.Itoa(mtu)
	}
	if n.Encrypted {
		driver.Options[swarmspec.EncryptedOption] = ""
	}
	return &api.Network{ID: n.ID, Spec: api.NetworkSpec{
		Annotations: api.Annotations{Name: n.Name}, DriverConfig: driver,
		Internal: n.Internal, Ipv6Enabled: n.Subnet6.IsValid(), Ingress: overlay && n.Isolated,
	}}
}
