// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
)

// stoppedContainer returns the problem of a task whose container a client has stopped.
func (in Input) stoppedContainer(t *api.Task) *satl.Problem {
	slot := in.name() + "." + objects.SlotKey(t)
	return &satl.Problem{
		Kind: satl.Withdrawn, Cause: "its container was stopped through the API, for example by a backup tool",
		Advice: fmt.Sprintf("It stays stopped until you run %s on node %s, or `satl compose up` in the project's directory.", command("start", slot), in.Host(t.NodeID)),
	}
}
