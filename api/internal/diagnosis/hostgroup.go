// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/hostgroup"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// readApart returns a note if a service runs on another node than the first of its peers in the host's network, or nil.
// A service with constraints is where its user wants it.
func (in Input) readApart(tx store.ReadTx) *satl.Note {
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
		advice := in.words().Restart() + " moves it there, if it fits."
		if pinned {
			advice = "Move the data of one of them to the other's node. `satl volume ls` lists the volumes."
		}
		return &satl.Note{Kind: satl.RunsApart, Advice: advice, Text: fault.Line(fmt.Sprintf(
			"it runs on node %s, so it does not reach %s on localhost, which runs on node %s", in.Host(own), peer.Spec.Annotations.Name, in.Host(theirs)))}
	}
	return nil
}

// readAwaitedPeer returns why a service waits for the node of a peer in the host's network, or "".
func (in Input) readAwaitedPeer(tx store.ReadTx) string {
	n, peer := hostgroup.Awaited(tx, in.Service, func(n *api.Node) bool { return whyUnavailable(n) == "" })
	if n == nil {
		return ""
	}
	return fault.Line(fmt.Sprintf("it shares the host's network with %s on node %s, which %s",
		peer.Spec.Annotations.Name, objects.HostName(n), whyUnavailable(n)))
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
