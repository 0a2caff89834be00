// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// AddressUser names who has an address in a network, and will not give it up for a service. It returns "" if that is no one.
// Other services count only while they are not about to leave: keeps reports that by their names.
func AddressUser(tx store.ReadTx, n *api.Network, addr netip.Addr, keeps func(service string) bool) (string, error) {
	wanted := overlayAddr{networkID: n.ID, addr: addr}
	for node := range storepeek.EachNode(tx) {
		for _, at := range node.Attachments {
			switch {
			case !slices.Contains(addressesOf([]*api.NetworkAttachment{at}), wanted):
			case ofContainer(at):
				return "a container on node " + swarmspec.NodeName(node), nil
			default:
				return "node " + swarmspec.NodeName(node), nil
			}
		}
	}
	for t := range storepeek.EachTask(tx) {
		stays := t.DesiredState <= api.TaskStateRunning && t.Status.State <= api.TaskStateRunning
		if stays && keeps(t.ServiceAnnotations.Name) && slices.Contains(addressesOf(t.Networks), wanted) {
			return "a task of service " + t.ServiceAnnotations.Name, nil
		}
	}
	claims, err := readClaimsIn(tx, n)
	if c := claims[n.ID][addr]; c.VIP {
		return "the virtual IP of service " + c.ServiceName, err
	}
	return "", err
}
