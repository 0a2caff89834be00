// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/hostgroup"
	"satld/internal/store/storepeek"
)

// readApart returns a note if a service runs on another node than the first of its peers in the host's network, or nil.
// A service with constraints is where its user wants it.
func readApart(in *Input, tx store.ReadTx) *problem.Problem {
	own := onlyNode(in.Tasks)
	if own == "" || len(in.Nodes) < 2 || hostgroup.Constrained(&in.Service.Spec) {
		return nil
	}
	for _, peer := range hostgroup.Peers(tx, in.Service) {
		theirs := onlyNode(storepeek.TasksOf(tx, peer.ID))
		if theirs == "" {
			continue
		}
		pinned := hostgroup.Pinned(tx, in.Service)
		if theirs == own || pinned && !hostgroup.Pinned(tx, peer) { // then the peer should follow
			return nil
		}
		f := given{Node: in.Host(own), Service: peer.Spec.Annotations.Name, Text: in.Host(theirs)}
		if pinned {
			return in.has(problem.PinnedApart.With(f))
		}
		return in.has(problem.RunsApart.With(f))
	}
	return nil
}

// readAwaitedPeer returns why a service waits for the node of a peer in the host's network, or nil.
func readAwaitedPeer(in *Input, tx store.ReadTx) *problem.Problem {
	n, peer := hostgroup.Awaited(tx, in.Service, func(n *api.Node) bool { return whyUnavailable(n) == "" })
	if n == nil {
		return nil
	}
	return in.has(problem.PeerElsewhere.With(given{Service: peer.Spec.Annotations.Name, Node: objects.HostName(n), Text: whyUnavailable(n)}))
}

// onlyNode returns the node of the tasks that run and should stay, or "" if there is none or several.
func onlyNode(tasks []*api.Task) (id string) {
	for _, t := range tasks {
		if t.Status.State != api.TaskStateRunning || t.DesiredState != api.TaskStateRunning {
			continue
		}
		if id != "" && id != t.NodeID {
			return ""
		}
		id = t.NodeID
	}
	return id
}
