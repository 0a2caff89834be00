// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"

	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// refusal is why a task fits on no node.
type refusal struct {
	kinds taskstate.Refusals
	text  string // Docker's
}

// typedFilter records the kind of a filter's refusals, of which SwarmKit's pipeline only has a text.
type typedFilter struct {
	scheduler.Filter
	kind    taskstate.Refusals
	refused *refusal
}

func (f typedFilter) Check(n *scheduler.NodeInfo) bool {
	fits := f.Filter.Check(n)
	if !fits {
		f.refused.kinds |= f.kind
	}
	return fits
}

// readyFilter also refuses nodes that shut down.
type readyFilter struct{ scheduler.ReadyFilter }

func (f *readyFilter) Check(n *scheduler.NodeInfo) bool {
	return f.ReadyFilter.Check(n) && !swarmspec.ShutsDown(n.Node)
}

func takesTasks(n *api.Node) bool { return new(readyFilter).Check(&scheduler.NodeInfo{Node: n}) }

// portFilter replaces the check of SwarmKit's filter, which reads a private field of NodeInfo.
type portFilter struct {
	scheduler.HostPortFilter
	used func(node string, p *api.PortConfig) bool
	task *api.Task
}

func (f *portFilter) SetTask(t *api.Task) bool {
	f.task = t
	return f.HostPortFilter.SetTask(t)
}

func (f *portFilter) Check(n *scheduler.NodeInfo) bool {
	return !slices.ContainsFunc(hostPorts(f.task), func(p *api.PortConfig) bool { return f.used(n.ID, p) })
}
