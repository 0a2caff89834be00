// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"satld/cluster/internal/rpc"
	"satld/internal/host/platform"
	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
	"satld/internal/util/keylock"
	"satld/internal/util/loop"
	"satld/volume"
)

const (
	// volumePeriod is how often a node reports its volumes, even if they have not changed: the
	// answer tells it about moves that have ended.
	volumePeriod = 5 * time.Second
	// volumeRetry is the wait after a report that the leader did not answer.
	volumeRetry = time.Second
	// Timeout limits one report. A new task with a new volume waits that long for it.
	Timeout = 10 * time.Second
	// maxVolumeReport bounds the names in a report, in bytes. Both a worker's message and one
	// transaction of the store can have twice as many.
	maxVolumeReport = 512 << 10
	// volumeOverhead is what a report has for each volume beside its name.
	volumeOverhead = 32
	// offerOverhead is what an Offer has beside its names.
	offerOverhead = 140
)

// Volumes has the volumes of this node. *volume.Store implements it.
type Volumes interface {
	List() []volume.Volume
	// Changed returns a channel that is closed when a volume is created, removed or moved.
	Changed() <-chan struct{}
	Moves() []volume.Move
	Finish(ctx context.Context, moveID string, moved bool) error
}

// Report is the body of rpc.CallReportVolumes.
type Report struct {
	Run      string // of the reporter
	Number   uint64 // of the report in that run
	Volumes  []Reported
	Moves    []string `json:",omitempty"` // moves that the node has not finished
	Finished []string `json:",omitempty"` // moves that it has finished since the last report
	Survey   *Survey  `json:",omitempty"`

	// Elsewhere names the volumes on a file server or in memory. In Volumes, they would tie tasks to the node.
	Elsewhere []string `json:",omitempty"`
	// Complete means that the report has all named volumes. Those of earlier releases lack Elsewhere.
	Complete bool `json:",omitempty"`
}

// Reported is a volume in a report.
type Reported struct {
	Name     string
	Anywhere bool          `json:",omitempty"`
	Claim    replica.Claim `json:",omitzero"`
	Offers   []Offer       `json:",omitempty"`
}

func (v Reported) equal(o Reported) bool {
	return v.Name == o.Name && v.Anywhere == o.Anywhere && v.Claim == o.Claim && slices.Equal(v.Offers, o.Offers)
}

// size returns about how many bytes the volume takes in a report.
func (v Reported) size() int {
	size := len(v.Name) + volumeOverhead
	if v.Claim.Replica != "" {
		size += 2 * len(v.Claim.String())
	}
	for _, o := range v.Offers {
		size += len(o.Stack) + len(o.Key) + len(o.Target) + len(o.Project) + offerOverhead
	}
	return size
}

// Answer is the answer to a Report: moves that the node has to finish, and paths for its next Survey.
type Answer struct {
	Moved    []string `json:",omitempty"`
	NotMoved []string `json:",omitempty"`
	Sources  []string `json:",omitempty"`
}

// Reporter tells the leader which volumes this node has, and finishes moves that the leader has
// decided.
type Reporter struct {
	volumes Volumes // may be nil
	calls   *rpc.Router
	run     string // identifies this reporter, whose numbers begin at 0
	log     *slog.Logger

	reporting keylock.Locks // one report at a time
	number    uint64
	known     []Reported // by the leader; nil: unknown
	truncated bool
	sources   surveyor

	wake      chan struct{}
	mu        sync.Mutex
	decided   map[string]bool // moves to finish, and whether the volume has moved
	finishing map[string]bool
	finished  []string
}

// NewReporter returns a reporter with a unique name for its run. volumes may be nil.
func NewReporter(volumes Volumes, binds Binds, calls *rpc.Router, run string, log *slog.Logger) *Reporter {
	return &Reporter{
		volumes: volumes, calls: calls, run: run, log: log, wake: make(chan struct{}, 1),
		decided: make(map[string]bool), finishing: make(map[string]bool),
		sources: surveyor{binds: binds, boot: platform.BootID(), log: log},
	}
}

// Run reports and finishes moves until ctx is done.
func (r *Reporter) Run(ctx context.Context) error {
	if r.volumes == nil {
		<-ctx.Done()
		return nil
	}
	var finishing sync.WaitGroup
	defer finishing.Wait()
	for {
		changed := r.volumes.Changed()
		wait := volumePeriod
		if err := r.send(ctx, true); err != nil {
			wait = volumeRetry
			r.log.Debug("cannot report volumes", "err", err)
		}
		for id, moved := range r.takeDecided() {
			finishing.Go(func() { r.finish(ctx, id, moved) }) // deleting much data takes long
			wait = volumeRetry
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-r.wake:
		case <-time.After(wait):
		}
	}
}

// Report tells the leader about this node's volumes. Without always, it does so only if they have
// changed since the last report.
func (r *Reporter) Report(ctx context.Context, always bool) error {
	err := r.send(ctx, always)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.decided) > 0 {
		loop.Nudge(r.wake)
	}
	return err
}

// send is Report without waking Run for moves. Each answer repeats the unfinished ones, so Run must not wake itself.
func (r *Reporter) send(ctx context.Context, always bool) error {
	if r.volumes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	unlock, err := r.reporting.LockContext(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	r.mu.Lock()
	finished := slices.Clone(r.finished)
	r.mu.Unlock()
	in := Report{Run: r.run, Number: r.number, Volumes: r.list(), Finished: finished, Survey: r.sources.survey(ctx)}
	in.Elsewhere, in.Complete = r.listElsewhere(in.Volumes)
	unchanged := slices.EqualFunc(in.Volumes, r.known, Reported.equal) && slices.EqualFunc(in.Survey.Sources, r.sources.known, Source.equal)
	if !always && r.known != nil && unchanged {
		return nil
	}
	r.number++
	for _, m := range r.volumes.Moves() {
		in.Moves = append(in.Moves, m.ID)
	}
	var out Answer
	if err := r.calls.AskLeader(ctx, rpc.CallReportVolumes, in, &out); err != nil {
		r.known = nil
		return fmt.Errorf("tell the leader about the volumes of this node: %w", err)
	}
	r.known, r.sources.known = in.Volumes, in.Survey.Sources
	if !slices.Equal(out.Sources, r.sources.asked) {
		r.sources.asked = out.Sources
		loop.Nudge(r.wake)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = slices.DeleteFunc(r.finished, func(id string) bool { return slices.Contains(finished, id) })
	for _, id := range out.Moved {
		r.decided[id] = true
	}
	for _, id := range out.NotMoved {
		r.decided[id] = false
	}
	return nil
}

// list returns the volumes to report. It is never nil. If there are too many, those that containers have
// come first.
func (r *Reporter) list() []Reported {
	all := slices.DeleteFunc(r.volumes.List(), func(v volume.Volume) bool {
		return v.Anonymous() && v.Labels[replica.Label] == "" || volumeapi.Elsewhere(v.Options)
	})
	if r.truncated {
		slices.SortStableFunc(all, func(a, b volume.Volume) int { return min(len(b.Users), 1) - min(len(a.Users), 1) })
	}
	out, size := []Reported{}, 0
	for _, v := range all {
		reported := Reported{v.Name, v.Labels[volumeapi.PlacementLabel] == volumeapi.PlaceAnywhere, replica.ClaimIn(v.Labels), offersIn(v.Labels)}
		if size += reported.size(); size > maxVolumeReport {
			if !r.truncated {
				r.log.Warn("this node has too many volumes: tasks may not return to those that no container has", "reported", len(out))
				r.truncated = true
				return r.list()
			}
			break
		}
		out = append(out, reported)
	}
	return out
}

// listElsewhere returns Report.Elsewhere and Report.Complete. The names get the room that the listed volumes leave.
func (r *Reporter) listElsewhere(listed []Reported) (names []string, complete bool) {
	size := 0
	for _, v := range listed {
		size += v.size()
	}
	for _, v := range r.volumes.List() {
		if v.Anonymous() || !volumeapi.Elsewhere(v.Options) {
			continue
		}
		if size += len(v.Name) + volumeOverhead; size > maxVolumeReport {
			return names, false
		}
		names = append(names, v.Name)
	}
	return names, !r.truncated
}

// takeDecided returns the decided moves that are not being finished yet.
func (r *Reporter) takeDecided() map[string]bool {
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
func (r *Reporter) finish(ctx context.Context, id string, moved bool) {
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
