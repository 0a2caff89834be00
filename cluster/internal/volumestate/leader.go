// SPDX-License-Identifier: BSD-2-Clause

// Package volumestate knows which node has which named volume. Each node reports its own, and the
// store keeps them, also while the node is down. A new volume is reported before its first task
// starts, so a successor finds it however soon that task fails.
//
// The same reports describe the sources of bind mounts (survey.go). The leader records which replica
// has written to which directory (uses.go), and to which unnamed volume (unnamed.go). Copies of a replica's
// volumes offer its identity to a new service (restore.go).
//
// While a volume is moved or rolled back, the leader holds it: its tasks are replaced at no cost to
// their budget, and their successors wait. One write ends the hold and decides where the volume is.
// The hold stays in the store until both nodes have finished the move. A new leader ends the holds
// of the last one, and nodes end moves that the leader does not know.
package volumestate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/raft"
	"satld/volume"
)

// Leader changes the state, on the leader.
type Leader struct {
	Store *store.MemoryStore
	Raft  *raft.Proposer
	Nudge func(nodeID string) // makes a node report its volumes now

	moves sync.Map // the IDs of the moves that this node coordinates
}

// BeginMove records that this node coordinates a move, until end is called.
func (l *Leader) BeginMove(id string) (end func()) {
	l.moves.Store(id, struct{}{})
	return func() { l.moves.Delete(id) }
}

func (l *Leader) begun(id string) bool {
	_, ok := l.moves.Load(id)
	return ok
}

// Hold stores a hold. The error is an errdefs.ErrConflict if the volume is already held.
func (l *Leader) Hold(hold Hold) error {
	return l.Store.Update(func(tx store.Tx) error {
		holds, err := readHolds(tx)
		if err != nil {
			return err
		}
		if reason := (State{Holds: holds}).Held(hold.Volume, hold.NodeID); reason != "" || store.GetResource(tx, hold.ID) != nil {
			return errdefs.ErrConflict.WithMessage("the volume is already held: " + reason)
		}
		if store.GetNode(tx, hold.NodeID) == nil {
			return errdefs.ErrNotFound.WithMessage("no such node: " + hold.NodeID)
		}
		return StoredHold{Hold: hold}.store(tx, nil)
	})
}

// Release ends holds, all or none, and tells the node that has to finish the move next. The nodes
// have to finish a move that was begun even if the volume stays where it is.
func (l *Leader) Release(movedTo string, ids ...string) error {
	var next string
	err := l.Store.Update(func(tx store.Tx) error {
		holds, err := readHolds(tx)
		for _, id := range ids {
			if err == nil {
				next, err = releaseHold(tx, holds, id, movedTo, l.begun(id))
			}
		}
		return err
	})
	if err == nil && next != "" {
		l.Nudge(next)
	}
	return err
}

func releaseHold(tx store.Tx, holds []StoredHold, id, movedTo string, isMove bool) (next string, err error) {
	i := slices.IndexFunc(holds, func(h StoredHold) bool { return h.ID == id })
	switch {
	case i < 0 && movedTo == "":
		return "", nil
	case i < 0:
		return "", errdefs.ErrNotFound.WithMessage("the cluster had another leader or none in the meantime: `satl volume ls` shows whether the volume has moved")
	}
	h, to := holds[i], cmp.Or(movedTo, holds[i].NodeID)
	switch {
	case h.decided() && h.MovedTo != to:
		return "", errdefs.ErrConflict.WithMessage(fmt.Sprintf("volume %s is on node %s now", h.Volume, h.MovedTo))
	case !h.decided() && movedTo == "" && !isMove:
		return "", store.DeleteResource(tx, id)
	case !h.decided() && movedTo != "" && store.GetNode(tx, movedTo) == nil:
		return "", errdefs.ErrNotFound.WithMessage("no such node: " + movedTo)
	case h.decided(): // a repeated call
		return to, nil
	}
	return to, h.end(tx, to)
}

// Receive stores a node's report on the leader, and returns the moves that the node has to
// finish.
func (l *Leader) Receive(ctx context.Context, caller string, in Report) (Answer, error) {
	for _, v := range in.Volumes {
		if err := volume.CheckName(v.Name); err != nil {
			return Answer{}, err
		}
	}
	for _, name := range in.Elsewhere {
		if err := volume.CheckName(name); err != nil {
			return Answer{}, err
		}
	}
	if in.Survey != nil && !in.Survey.valid() {
		return Answer{}, errdefs.ErrInvalidArgument.WithMessage("the report of bind mounts is too large")
	}
	// This comes first: a move that ends in the meantime is then in the store.
	unknown := slices.DeleteFunc(slices.Clone(in.Moves), l.begun)
	var out Answer
	var arrived []StoredHold
	err := l.Store.Update(func(tx store.Tx) error {
		out, arrived = Answer{}, nil
		if store.GetNode(tx, caller) == nil {
			return status.Errorf(codes.Unavailable, "node %s is not in the cluster yet", caller)
		}
		holds, err := readHolds(tx)
		if err != nil {
			return err
		}
		for _, hold := range holds {
			unknown = slices.DeleteFunc(unknown, func(id string) bool { return id == hold.ID })
			switch {
			case !slices.Contains(hold.Unfinished, caller):
			case slices.Contains(in.Finished, hold.ID):
				if hold.MovedTo == caller {
					arrived = append(arrived, hold)
				}
				err = errors.Join(err, hold.store(tx, slices.DeleteFunc(slices.Clone(hold.Unfinished), func(id string) bool { return id == caller })))
			case !hold.moved():
				out.NotMoved = append(out.NotMoved, hold.ID)
			case hold.finishes(caller):
				out.Moved = append(out.Moved, hold.ID)
			}
		}
		var surveyErr error
		out.Sources, surveyErr = storeSurvey(tx, caller, in, time.Now())
		return errors.Join(err, surveyErr, storeReport(tx, caller, in, arrived), storeClaims(tx, caller, in.Volumes, time.Now()))
	})
	if err != nil {
		return Answer{}, fmt.Errorf("store the volumes of node %s: %w", caller, err)
	}
	for _, hold := range arrived {
		if hold.moved() {
			go l.Nudge(hold.NodeID) // it can delete its data now
		}
	}
	if len(unknown) == 0 {
		return out, nil
	}
	// An old leader that was cut off would not know a move that the next one has decided.
	if err := l.Raft.VerifyLeader(ctx); err != nil {
		return Answer{}, err
	}
	out.NotMoved = append(out.NotMoved, unknown...)
	return out, nil
}

// storeReport stores the volumes that a node has reported, if they have changed. arrived are the
// holds of the moves to this node that it has just finished.
func storeReport(tx store.Tx, nodeID string, in Report, arrived []StoredHold) error {
	old, err := records.Get[nodeVolumes](tx, nodeID)
	if err != nil {
		return err
	}
	if in.Run == old.Run && in.Number < old.Number { // a later report has arrived earlier
		return nil
	}
	unlisted := Unlisted{Elsewhere: in.Elsewhere, Unknown: !in.Complete}
	if len(in.Volumes)+len(old.Volumes) == 0 && unlisted.equal(old.Unlisted) {
		return nil
	}
	users := volumeUsers(tx, nodeID)
	movedFrom, offered := make(map[string][]string), make(map[string][]Offer)
	for _, v := range old.Volumes {
		movedFrom[v.Name], offered[v.Name] = v.MovedFrom, v.Offers
		if _, used := users[v.Name]; !used {
			users[v.Name] = v.volumeUser
		}
	}
	for _, h := range arrived {
		movedFrom[h.Volume] = h.MovedFrom
	}
	volumes := make([]storedVolume, 0, len(in.Volumes))
	for _, v := range in.Volumes {
		offers, err := judgeOffers(tx, v, offered[v.Name])
		if err != nil {
			return err
		}
		volumes = append(volumes, storedVolume{v.Name, v.Anywhere, movedFrom[v.Name], offers, users[v.Name]})
	}
	if slices.EqualFunc(volumes, old.Volumes, storedVolume.equal) && unlisted.equal(old.Unlisted) {
		return nil
	}
	return records.Put(tx, volumesKind, nodeID, nodeVolumes{in.Run, in.Number, volumes, unlisted})
}

// volumeUsers returns who used the volumes of a node last, by volume.
func volumeUsers(tx store.ReadTx, nodeID string) map[string]volumeUser {
	node := store.GetNode(tx, nodeID)
	users := make(map[string]volumeUser)
	for _, t := range slices.SortedFunc(storepeek.EachTaskOn(tx, nodeID), records.OldestFirst) {
		for _, name := range NamesOf(t, node) {
			users[name] = volumeUser{t.ServiceAnnotations.Name, t.Slot}
		}
	}
	return users
}
