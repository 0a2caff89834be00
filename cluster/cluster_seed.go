// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/swarmspec"
)

// defaultVXLANPort is the UDP port of overlay networks, as in Docker.
const defaultVXLANPort = 4789

// clusterSeed has the settings that a cluster gets when it is created, and keeps. Zero values
// select the defaults.
type clusterSeed struct {
	Pools      []netip.Prefix `json:"pools,omitempty"`      // for the subnets of overlay networks
	SubnetSize uint32         `json:"subnetSize,omitempty"` // prefix length of such a subnet
	VXLANPort  uint32         `json:"vxlanPort,omitempty"`  // UDP port of overlay networks
	// Networks are the networks of this node alone (driver bridge), which it keeps when it
	// leaves a cluster. Each is an encoded api.Network.
	Networks [][]byte `json:"networks,omitempty"`
}

func (s clusterSeed) createNetworks(tx store.Tx) error {
	for _, encoded := range s.Networks {
		n := new(api.Network)
		if err := n.Unmarshal(encoded); err != nil {
			return fmt.Errorf("decode a network of this node: %w", err)
		}
		if err := store.CreateNetwork(tx, n); err != nil && !errors.Is(err, store.ErrExist) && !errors.Is(err, store.ErrNameConflict) {
			return fmt.Errorf("create network %s: %w", n.Spec.Annotations.Name, err)
		}
	}
	return nil
}

// localNetworks returns the networks in a store that exist on this node alone, encoded.
func localNetworks(s *store.MemoryStore) (encoded [][]byte, err error) {
	s.View(func(tx store.ReadTx) {
		all, _ := store.FindNetworks(tx, store.All) // fails only for invalid selectors
		for _, n := range all {
			if swarmspec.IsOverlay(n) {
				continue
			}
			var b []byte
			if b, err = n.Marshal(); err != nil {
				return
			}
			encoded = append(encoded, b)
		}
	})
	return encoded, err
}
