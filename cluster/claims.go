// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/network"
)

// readClusterClaims returns what nodes need to know about claims.
func readClusterClaims(store.ReadTx) network.ClusterClaims { return network.ClusterClaims{} }
