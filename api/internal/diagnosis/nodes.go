// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/host/platform"
	"satld/internal/model/diskspace"
	"satld/internal/model/reason"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
	"satld/internal/util/release"
	"satld/orchestrator"
	"satld/swarmspec"
)

// nodeCheck returns faults of a node. It need not fill in their Node.
type nodeCheck func(n *api.Node, now time.Time) []satl.NodeFault

// nodeChecks returns the checks for a node. One that is down cannot take back what it has reported.
func (x Examiner) nodeChecks(n *api.Node) []nodeCheck {
	if n.Status.State == api.NodeStatus_DOWN {
		return []nodeCheck{
			nodeDown,
			tooOld,
			expiredCertificate,
		}
	}
	return []nodeCheck{
		tooOld,
		shuttingDown,
		unreachable,
		cloned,
		x.ignoredRules,
		x.shortDisks,
		x.waitingDrain,
		shortOfMemory,
		failingSnapshots,
		reportedFaults,
	}
}

// addFaults adds the faults of its nodes to a status.
func (x Examiner) addFaults(s *satl.Status, nodes map[string]*api.Node) {
	for i, shown := range s.Nodes {
		for _, check := range x.nodeChecks(nodes[shown.ID]) {
			for _, f := range check(nodes[shown.ID], s.At) {
				f.Node = shown.Name
				s.Faults = append(s.Faults, f)
				if f.Warning {
					s.Warnings = append(s.Warnings, f.Text)
					continue
				}
				s.Problems = append(s.Problems, f.Text)
				s.Nodes[i].Problem = cmp.Or(s.Nodes[i].Problem, f.Text)
			}
		}
	}
}

func nodeDown(n *api.Node, now time.Time) []satl.NodeFault {
	text := fmt.Sprintf("node %s is down, for %v", objects.HostName(n), max(now.Sub(downSince(n)), 0).Round(time.Second))
	return []satl.NodeFault{{Kind: satl.FaultDown, Text: text}}
}

// tooOld names a node that the leader refuses.
func tooOld(n *api.Node, _ time.Time) []satl.NodeFault {
	if n.Status.Message != release.TooOld {
		return nil
	}
	return []satl.NodeFault{{Kind: satl.FaultRelease, Text: "node " + objects.HostName(n) + " " + release.TooOld}}
}

func shuttingDown(n *api.Node, _ time.Time) []satl.NodeFault {
	if !swarmspec.ShutsDown(n) {
		return nil
	}
	text := fmt.Sprintf("node %s is shutting down, and takes no tasks: if its machine stays up, restart satld there", objects.HostName(n))
	return []satl.NodeFault{{Kind: satl.FaultShutdown, Text: text}}
}

// ignoredRules says why a node's packet filter ignores its rules.
func (x Examiner) ignoredRules(n *api.Node, _ time.Time) []satl.NodeFault {
	problem := swarmspec.EngineLabel(n, platform.FilterLabel)
	if n.ID == x.Cluster.NodeID() {
		problem = cmp.Or(x.FilterProblem(), problem)
	}
	if problem == "" || swarmspec.ShutsDown(n) {
		return nil
	}
	what := "published ports and virtual IPs"
	if reason.PortsBlocked.In(problem) {
		what = "published ports"
	}
	return []satl.NodeFault{{Kind: satl.FaultFilter, Text: fmt.Sprintf("%s fail on node %s: %s", what, objects.HostName(n), fault.Line(problem))}}
}

// shortDisks returns full disks as problems, and those that are almost full as warnings.
func (x Examiner) shortDisks(n *api.Node, _ time.Time) (faults []satl.NodeFault) {
	disks := diskspace.Decode(swarmspec.EngineLabel(n, diskspace.Label))
	if n.ID == x.Cluster.NodeID() { // a full disk cannot store the label
		disks = x.Disks()
	}
	for _, d := range disks {
		if d.Level == diskspace.Enough {
			continue
		}
		text := fault.Line(fmt.Sprintf("%s on node %s %s. %s", d.Name(), objects.HostName(n), d.State(), problem.SpaceAdvice(d)))
		faults = append(faults, satl.NodeFault{Kind: satl.FaultDisk, Text: text, Warning: d.Level == diskspace.Low})
	}
	return faults
}

// waitingDrain warns of the tasks that stay on a drained node for the sake of a majority. No deadline ends that wait.
func (x Examiner) waitingDrain(n *api.Node, now time.Time) (faults []satl.NodeFault) {
	if n.Spec.Availability != api.NodeAvailabilityDrain {
		return nil
	}
	var drain orchestrator.Drain
	leader := x.Cluster.LeaderID()
	x.Cluster.Store().View(func(tx store.ReadTx) { drain = orchestrator.DrainOf(tx, n.ID, leader, now) })
	for _, t := range drain.Tasks {
		if t.AwaitedMembers != "" {
			text := fmt.Sprintf("node %s is not drained yet: to keep a majority of the members serving, task %s waits for %s",
				objects.HostName(n), t.Name, t.AwaitedMembers)
			faults = append(faults, satl.NodeFault{Kind: satl.FaultDrain, Text: fault.Line(text), Warning: true})
		}
	}
	return faults
}

// failingSnapshots warns of the volumes whose last scheduled snapshot has failed.
func failingSnapshots(n *api.Node, _ time.Time) []satl.NodeFault {
	names := swarmspec.EngineLabel(n, volumeapi.FailingLabel)
	if names == "" {
		return nil
	}
	text := fmt.Sprintf("the last scheduled snapshot of %s on node %s failed. `satl volume ls` has the reason.",
		strings.ReplaceAll(names, ",", ", "), objects.HostName(n))
	return []satl.NodeFault{{Kind: satl.FaultSnapshot, Text: fault.Line(text), Warning: true}}
}
