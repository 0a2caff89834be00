// SPDX-License-Identifier: BSD-2-Clause

package peers

import "satld/internal/datapath"

// NoPath is the verdict on a task that serves, but whose traffic goes to others because the data path to it is broken.
const NoPath Verdict = "no data path to its node"

// Losses says which packets do not reach other nodes, by the IDs of the node and the network. It is never modified.
type Losses map[string]map[string]datapath.Loss
