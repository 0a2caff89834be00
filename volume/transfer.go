// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/util/fault"
)

// A move copies a volume to another node in passes, while containers use it. Before the last pass,
// Depart takes it from the containers of this node. Then the cluster decides where the volume is,
// and tells both nodes with Finish, perhaps much later.
//
// Each node keeps its part of a move in the name of the volume's record. The sending node has
// departing-ID.json from Depart to Finish, and the receiving one incoming-ID.json from the first pass
// to Finish. So at any moment one of them has all the data, and containers can use it on one node at
// most.

// Move is a move of a volume to another node that has not been completed on this one.
type Move struct {
	ID     string
	Volume string
	In     bool // the volume comes to this node
}

// moveID allows what can be part of a file's name.
var moveID = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,99}$`)

func checkMoveID(id string) error {
	if !moveID.MatchString(id) {
		return fault.Invalid("invalid ID of a move: %q", id)
	}
	return nil
}

// Moves returns the moves that Finish was not called for, in the order of the volumes. A restarted
// daemon still has them, except those for which it had only called Send: they have left nothing.
func (s *Store) Moves() []Move {
	s.mu.Lock()
	defer s.mu.Unlock()
	moves := make(map[Move]bool)
	for _, sender := range s.senders {
		moves[Move{ID: sender.move, Volume: sender.volume}] = true
	}
	for name, e := range s.volumes {
		if e.move != "" {
			moves[Move{ID: e.move, Volume: name}] = true
		}
	}
	for name, e := range s.arriving {
		moves[Move{ID: e.move, Volume: name, In: true}] = true
	}
	list := slices.AppendSeq(make([]Move, 0, len(moves)), maps.Keys(moves))
	slices.SortFunc(list, func(a, b Move) int {
		return cmp.Or(strings.Compare(a.Volume, b.Volume), strings.Compare(a.ID, b.ID))
	})
	return list
}

// lockMove takes the lock of a move, which is held during a pass.
func (s *Store) lockMove(ctx context.Context, id string) (unlock func(), err error) {
	return s.busy.LockContext(ctx, "/"+id) // which is no volume
}

// Depart reserves a volume for the last pass: no container can mount it until Finish. The error is
// an errdefs.ErrConflict, which names the containers, if it is mounted. Containers that have ended
// do not keep a volume on a node.
func (s *Store) Depart(ctx context.Context, name, moveID string) error {
	if err := checkMoveID(moveID); err != nil {
		return err
	}
	unlockSnapshots, err := s.history.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlockSnapshots()
	return s.exclusively(ctx, name, func() error {
		e := s.get(name)
		if e == nil {
			return s.noVolume(name)
		}
		if e.move == moveID && !e.removing {
			return nil
		}
		if err := e.usable(name); err != nil {
			return err
		}
		if err := s.checkStopped(e); err != nil {
			return err
		}
		if err := s.setState(name, e, func(r *record) { r.move = moveID }); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changed.Notify()
		return nil
	})
}

// Finish ends a move on this node. If the volume has moved, the receiving node makes it visible, and
// the other one deletes its data, with its snapshots. Otherwise the first deletes what it has
// received, and the other one lets containers use the volume again. It can be repeated, and does
// nothing for an unknown move. It waits for a pass that has not ended.
func (s *Store) Finish(ctx context.Context, moveID string, moved bool) error {
	unlock, err := s.lockMove(ctx, moveID)
	if err != nil {
		return err
	}
	defer unlock()
	for _, m := range s.Moves() {
		if m.ID != moveID {
			continue
		}
		if m.In {
			err = s.finishArrival(ctx, m.Volume, moved)
		} else {
			err = s.finishDeparture(ctx, m, moved)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finishDeparture ends a move on the sending node. Without Depart the volume stays, even if moved is set.
func (s *Store) finishDeparture(ctx context.Context, m Move, moved bool) error {
	unlockSnapshots, err := s.history.LockContext(ctx, m.Volume)
	if err != nil {
		return err
	}
	err = s.exclusively(ctx, m.Volume, func() error {
		e := s.get(m.Volume)
		if e == nil || e.move != m.ID {
			return nil
		}
		if moved || e.removing {
			return s.drop(ctx, m.Volume, e)
		}
		return s.setState(m.Volume, e, func(r *record) { r.move = "" })
	})
	unlockSnapshots()
	if err != nil {
		return err
	}
	s.mu.Lock()
	delete(s.senders, m.ID)
	s.changed.Notify()
	s.mu.Unlock()
	s.dropTemporary(ctx, m.Volume)
	return nil
}

// dropTemporary deletes the temporary snapshots of a volume, such as those of passes. If that fails, the
// next daemon does it.
func (s *Store) dropTemporary(ctx context.Context, name string) {
	if s.get(name) == nil {
		return
	}
	if err := s.resumeSnapshots(ctx, name); err != nil {
		s.log.Warn("cannot delete temporary snapshots", "volume", name, "err", err)
	}
}

// arrival returns a volume that comes from another node, or nil.
func (s *Store) arrival(name string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.arriving[name]
}

// finishArrival ends a move on the receiving node. The volume becomes visible only if the last pass
// was complete.
func (s *Store) finishArrival(ctx context.Context, name string, moved bool) error {
	err := s.exclusively(ctx, name, func() error {
		e := s.arrival(name)
		switch {
		case e == nil:
			return nil
		case !moved:
			return s.discard(ctx, name, e)
		case e.damaged != nil || !e.Arrival.Complete:
			return errdefs.ErrFailedPrecondition.WithMessage("volume " + name + " has not arrived completely on this node")
		}
		if err := s.setState(name, e, func(r *record) { r.move, r.Arrival = "", nil }); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.arriving, name)
		s.volumes[name] = e
		s.publish(dockerevents.ActionCreate, name)
		return nil
	})
	if err == nil && moved {
		s.dropTemporary(ctx, name)
	}
	return err
}

// discard deletes what has arrived of a volume.
func (s *Store) discard(ctx context.Context, name string, e *entry) error {
	if err := s.remove(ctx, name, e); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.arriving, name)
	return nil
}
