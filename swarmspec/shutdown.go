// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/taskstate"
)

const (
	// ShutdownLabel is the engine label of a node whose machine is being shut down. Its next daemon does not have it.
	ShutdownLabel = "satl.shutdown"
	// LabelStays is set on a task of such a node if no successor will serve before it has ended.
	LabelStays = taskstate.LabelStays
	// LabelAfter is the service label with the start order: see orchestrator.LabelAfter.
	LabelAfter = depends.LabelAfter
)

// ShutsDown reports whether a node, which may be nil, has announced the shutdown of its machine.
func ShutsDown(n *api.Node) bool { return EngineLabel(n, ShutdownLabel) != "" }
