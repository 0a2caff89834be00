// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/host/oom"
	"satld/internal/model/condition"
	"satld/internal/model/remedy"
	"satld/swarmspec"
)

const shortageAdvice = "Find the largest tasks with `satl stats` on the node, and limit their memory, or give the node more memory."

// shortOfMemory warns of a node whose kernel has lately killed processes for lack of memory.
func shortOfMemory(n *api.Node, _ time.Time) []satl.NodeFault {
	if swarmspec.EngineLabel(n, oom.Label) == "" {
		return nil
	}
	text := fmt.Sprintf("node %s was short of memory, and the kernel has killed processes of containers. %s", objects.HostName(n), shortageAdvice)
	return []satl.NodeFault{{Kind: satl.FaultMemory, Text: text, Warning: true}}
}

// killedForMemory returns the problem of a task that the kernel has killed, for its node's memory or at its own limit.
func (in Input) killedForMemory(spec *api.TaskSpec, nodeShort bool) *satl.Problem {
	if !nodeShort {
		return in.outOfMemory(spec)
	}
	return &satl.Problem{
		Kind: satl.OutOfMemory, Cause: "out of memory: killed because its node was short of memory",
		Evidence: []string{"the kernel killed it, although it had reached no limit of its own"}, Advice: shortageAdvice,
	}
}

// leastGuess is the lowest memory limit that advice proposes. Few runtimes start with much less.
const leastGuess = 128 * units.MiB

// moreMemory returns the end of a sentence that asks for twice the highest limit that is known to be too low.
func (in Input) moreMemory(limit int64) string {
	guess := max(2*limit, 2*in.undid.tooLittle, leastGuess)
	return " to a first guess" + in.how(remedy.MemoryLimit.To(fmt.Sprintf("%dM", (guess+units.MiB-1)/units.MiB)))
}

// oomAdvice returns the advice for a task that has lost a process for lack of memory.
func (in Input) oomAdvice() string {
	if r := in.Service.Spec.Task.Resources; r != nil && r.Limits != nil && r.Limits.MemoryBytes > 0 {
		return "Reduce what it uses, or raise its memory limit" + in.moreMemory(r.Limits.MemoryBytes)
	}
	return "Reduce what it uses, or give the node more memory."
}

// survivedKill returns the note on a task that runs on after a kill for memory.
func (in Input) survivedKill(t *api.Task) (kind satl.NoteKind, text, advice string) {
	why, advice := "for memory", in.oomAdvice()
	if condition.Of(t).NodeShort {
		why, advice = "because its node was short of memory", shortageAdvice
	}
	text = fmt.Sprintf("the kernel has killed a process of task %s %s, and the task runs on", in.taskName(t.Slot, t.NodeID), why)
	return satl.OOMKill, text, advice
}
