// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/raft"
)

// rolesPeriod is how often roles are checked without an event, in case an event was missed.
const rolesPeriod = time.Second

// roleStep is one step towards a node's desired role.
type roleStep struct {
	node string
	do   roleAction
}

type roleAction int

const (
	promote   roleAction = iota // allow a manager's certificate
	leaveRaft                   // remove the node from the raft members
	stepDown                    // the node is this one: another manager must lead first
	demote                      // allow only a worker's certificate
)

func (a roleAction) String() string {
	return [...]string{"promote", "leave raft", "step down", "demote"}[a]
}

// planRoles returns the steps that bring nodes to their desired roles. A node to be demoted
// first leaves raft and then gets a worker's certificate. Raft members whose node no longer
// exists are removed. No step leaves raft without a reachable majority.
func planRoles(nodes []*api.Node, members []raft.Server, self string) (steps []roleStep) {
	in := make(map[string]bool, len(members))
	known := make(map[string]bool, len(nodes))
	for _, m := range members {
		in[m.ID] = true
	}
	leave := func(id string) {
		switch {
		case !raft.CanLeave(members, id):
		case id == self:
			steps = append(steps, roleStep{id, stepDown})
		default:
			steps = append(steps, roleStep{id, leaveRaft})
		}
	}
	for _, n := range nodes {
		known[n.ID] = true
		switch {
		case n.Spec.DesiredRole == n.Role:
		case n.Spec.DesiredRole == api.NodeRoleManager:
			steps = append(steps, roleStep{n.ID, promote})
		case in[n.ID]:
			leave(n.ID)
		default:
			steps = append(steps, roleStep{n.ID, demote})
		}
	}
	for _, m := range members {
		if !known[m.ID] && m.ID != self {
			leave(m.ID)
		}
	}
	return steps
}

// roleManager gives nodes their desired roles.
type roleManager struct {
	store *store.MemoryStore
	raft  *raft.Proposer
	self  string
	log   *slog.Logger
}

func (r *roleManager) run(ctx context.Context) error {
	storewatch.Repeat(ctx, r.store, rolesPeriod, func() {
		if err := r.pass(ctx); err != nil && ctx.Err() == nil && !errors.As(err, new(*raft.WriteError)) {
			r.log.Error("cannot change role of node", "err", err)
		}
	}, api.EventUpdateNode{}, api.EventDeleteNode{})
	return nil
}

// pass takes all steps that are possible now.
func (r *roleManager) pass(ctx context.Context) error {
	var nodes []*api.Node
	r.store.View(func(tx store.ReadTx) { nodes = storepeek.Nodes(tx) })
	var errs []error
	for _, s := range planRoles(nodes, r.raft.Members(), r.self) {
		r.log.Info("changing role of node", "node_id", s.node, "step", s.do.String())
		switch s.do {
		case promote:
			errs = append(errs, r.setRole(s.node, api.NodeRoleManager))
		case demote:
			errs = append(errs, r.setRole(s.node, api.NodeRoleWorker))
		case leaveRaft:
			err := r.raft.RemoveMember(ctx, s.node)
			if err == nil {
				// Do not wait for the next pass. The node renews its certificate as soon
				// as it learns its desired role, and loses seconds if it then
				// gets the old role again.
				err = r.setRole(s.node, api.NodeRoleWorker)
			}
			errs = append(errs, err)
		case stepDown:
			return errors.Join(append(errs, r.raft.StepDown())...)
		}
	}
	return errors.Join(errs...)
}

// setRole allows a node to get a certificate for its desired role.
func (r *roleManager) setRole(id string, role api.NodeRole) error {
	return r.store.Update(func(tx store.Tx) error {
		node := store.GetNode(tx, id)
		if node == nil || node.Spec.DesiredRole != role {
			return nil // changed since the plan: the next pass decides
		}
		node.Role = role
		return store.UpdateNode(tx, node)
	})
}

// demoteOthers makes all managers except one workers. That manager continues
// alone: the votes and logs of the others are no longer valid.
func demoteOthers(tx store.Tx, self string) error {
	for _, n := range storepeek.Nodes(tx) {
		if n.ID == self || n.Role != api.NodeRoleManager && n.Spec.DesiredRole != api.NodeRoleManager {
			continue
		}
		n = n.Copy()
		n.Role, n.Spec.DesiredRole, n.ManagerStatus = api.NodeRoleWorker, api.NodeRoleWorker, nil
		if err := store.UpdateNode(tx, n); err != nil {
			return err
		}
	}
	return nil
}
