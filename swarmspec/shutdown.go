// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"github.com/moby/swarmkit/v2/api"
)

const (
	// ShutdownLabel is the engine label of a node whose machine is being shut down. Its next daemon does not have it.
	ShutdownLabel = "satl.shutdown"
)

// ShutsDown reports whether a node, which may be nil, has announced the shutdown of its machine.
func ShutsDown(n *api.Node) bool { return EngineLabel(n, ShutdownLabel) != "" }
