// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/keylock"
	"satld/internal/loop"
	"satld/volume"
)

const (
	// volumePeriod is how often a node reports its volumes, even if they have not changed: the
	// answer tells it about moves that have ended.
	volumePeriod = 5 * time.Second
	// volumeRetry is the wait after a report that the leader did not answer.
	volumeRetry = time.Second
	// volumeTimeout limits one report. A new task with a new volume waits that long for it.
	volumeTimeout = 10 * time.Second
	// maxVolumeReport bounds the names in a report, in bytes. Both a worker's message and one
	// transaction of the store can have twice as many.
	maxVolumeReport = 512 << 10
	// volumeOverhead is what a report has for each volume beside its name.
	volumeOverhead = 32
)

// volumeReport is the body of callReportVolumes.
type volumeReport struct {
	Run      string // of the daemon
	Number   uint64 // of the report in that run
	Volumes  []reportedVolume
	Moves    []string `json:",omitempty"` // moves that the node has not finished
	Finished []string `json:",omitempty"` // moves that it has finished since the last report
}

type reportedVolume struct {
	Name     string
	Anywhere bool `json:",omitempty"`
}

// volumeAnswer is the answer to a volumeReport: moves that the node has to finish.
type volumeAnswer struct {
	Moved    []string `json:",omitempty"`
	NotMoved []string `json:",omitempty"`
}

// volumeReporter tells the leader which volumes this node has, and finishes moves that the leader has
// decided.
type volumeReporter struct {
	volumes Volumes // may be nil
	calls   *callRouter
	run     string // identifies this run of the daemon
	log     *slog.Logger

	reporting keylock.Locks // one report at a time
	number    uint64
	known     []reportedVolume // by the leader; nil: unknown
	truncated bool

	wake      chan struct{}
	mu        sync.Mutex
	decided   map[string]bool // moves to finish, and whether the volume has moved
	finishing map[string]bool
	finished  []string
}

func newVolumeReporter(volumes Volumes, calls *callRouter, run string, log *slog.Logger) *volumeReporter {
	return &volumeReporter{
		volumes: volumes, calls: calls, run: run, log: log, wake: make(chan struct{}, 1),
		decided: make(map[string]bool), finishing: make(map[string]bool),
	}
}

// loop reports and finishes moves until ctx is done.
func (r *volumeReporter) loop(ctx context.Context) error {
	if r.volumes == nil {
		<-ctx.Done()
		return nil
	}
	var finishing sync.WaitGroup
	defer finishing.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		changed := r.volumes.Changed()
		wait := volumePeriod
		if err := r.report(ctx, true); err != nil {
			wait = volumeRetry
			r.log.Debug("cannot report volumes", "err", err)
		}
		for id, moved := range r.takeDecided() {
			finishing.Go(func() { r.finish(ctx, id, moved) }) // deleting much data takes long
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-r.wake:
		case <-timer.C:
		}
	}
}

// report tells the leader about this node's volumes. Without always, it does so only if they have
// changed since the last report.
func (r *volumeReporter) report(ctx context.Context, always bool) error {
	if r.volumes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	unlock, err := r.reporting.LockContext(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	r.mu.Lock()
	finished := slices.Clone(r.finished)
	r.mu.Unlock()
	in := volumeReport{Run: r.run, Number: r.number, Volumes: r.list(), Finished: finished}
	if !always && r.known != nil && slices.Equal(in.Volumes, r.known) {
		return nil
	}
	r.number++
	for _, m := range r.volumes.Moves() {
		in.Moves = append(in.Moves, m.ID)
	}
	var out volumeAnswer
	if err := r.calls.askLeader(ctx, callReportVolumes, in, &out); err != nil {
		r.known = nil
		return fmt.Errorf("tell the leader about the volumes of this node: %w", err)
	}
	r.known = in.Volumes
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = slices.DeleteFunc(r.finished, func(id string) bool { return slices.Contains(finished, id) })
	for _, id := range out.Moved {
		r.decided[id] = true
	}
	for _, id := range out.NotMoved {
		r.decided[id] = false
	}
	if len(r.decided) > 0 {
		loop.Nudge(r.wake)
	}
	return nil
}

// list returns the volumes to report. It is never nil. If there are too many, those that containers have
// come first.
func (r *volumeReporter) list() []reportedVolume {
	all := slices.DeleteFunc(r.volumes.List(), func(v volume.Volume) bool { return v.Anonymous() || volume.Elsewhere(v.Options) })
	if r.truncated {
		slices.SortStableFunc(all, func(a, b volume.Volume) int { return min(len(b.Users), 1) - min(len(a.Users), 1) })
	}
	out, size := []reportedVolume{}, 0
	for _, v := range all {
		if size += len(v.Name) + volumeOverhead; size > maxVolumeReport {
			if !r.truncated {
				r.log.Warn("this node has too many volumes: tasks may not return to those that no container has", "reported", len(out))
				r.truncated = true
				return r.list()
			}
			break
		}
		out = append(out, reportedVolume{v.Name, v.Labels[volume.PlacementLabel] == volume.PlaceAnywhere})
	}
	return out
}

// takeDecided returns the decided moves that are not being finished yet.
func (r *volumeReporter) takeDecided() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]bool)
	for id, moved := range r.decided {
		if !r.finishing[id] && !slices.Contains(r.finished, id) {
			out[id], r.finishing[id] = moved, true
		}
	}
	clear(r.decided)
	return out
}

// finish finishes one move. The next report tells the leader. After an error, the leader's next answer
// has the move again.
func (r *volumeReporter) finish(ctx context.Context, id string, moved bool) {
	err := r.volumes.Finish(ctx, id, moved)
	if err != nil && ctx.Err() == nil {
		r.log.Warn("cannot finish the move of a volume; will retry", "move", id, "moved", moved, "err", err)
	}
	r.mu.Lock()
	delete(r.finishing, id)
	if err == nil {
		r.finished = append(r.finished, id)
	}
	r.mu.Unlock()
	if err == nil {
		loop.Nudge(r.wake)
	}
}

// receiveVolumes stores a node's report on the leader, and returns the moves that the node has to
// finish.
func (h *leaderHandlers) receiveVolumes(ctx context.Context, caller string, in volumeReport) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	for _, v := range in.Volumes {
		if err := volume.CheckName(v.Name); err != nil {
			return nil, err
		}
	}
	// This comes first: a move that ends in the meantime is then in the store.
	unknown := slices.DeleteFunc(slices.Clone(in.Moves), h.moves.has)
	var out volumeAnswer
	var arrived []storedHold
	err := h.store.Update(func(tx store.Tx) error {
		out, arrived = volumeAnswer{}, nil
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
		return errors.Join(err, storeReport(tx, caller, in, arrived))
	})
	if err != nil {
		return nil, fmt.Errorf("store the volumes of node %s: %w", caller, err)
	}
	for _, hold := range arrived {
		if hold.moved() {
			go h.nudge(hold.NodeID) // it can delete its data now
		}
	}
	if len(unknown) == 0 {
		return out, nil
	}
	// An old leader that was cut off would not know a move that the next one has decided.
	if err := h.raft.VerifyLeader(ctx); err != nil {
		return nil, err
	}
	out.NotMoved = append(out.NotMoved, unknown...)
	return out, nil
}
