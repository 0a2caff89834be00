// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/host/zfs"
	"satld/internal/model/events"
	"satld/internal/util/loop"
)

// Scheduler takes the snapshots that the labels of volumes ask for, and removes old ones. It leaves
// volumes alone that move to another node, because the last pass would wait for a snapshot.
type Scheduler struct {
	Volumes interface { // *Store implements it
		List() []Volume
		Changed() <-chan struct{}
		Snapshots(name string) ([]Snapshot, error)
		RemoveSnapshot(ctx context.Context, name, snapshot string) error
		SetScheduleError(name string, err error)
	}
	Take   func(ctx context.Context, name string, snap Snapshot) (Snapshot, error)
	Events *events.Log
	Logger *slog.Logger
}

// ActionSnapshotFailed is the event for a volume whose schedule could not be followed.
const ActionSnapshotFailed dockerevents.Action = "snapshot_failed"

const (
	// schedulePause is the longest time between two looks at the schedules. It limits the delay
	// after a change of labels or of the clock.
	schedulePause = time.Minute
	// A failed volume is tried again after firstRetry, and then after delays that double up to
	// lastRetry.
	firstRetry = time.Minute
	lastRetry  = time.Hour
	// snapshotsAtATime limits the load at midnight, when the snapshots of all volumes are due.
	snapshotsAtATime = 4
)

// attempt is how far the schedule of a volume has been followed.
type attempt struct {
	running bool
	delay   time.Duration // after the last failure; 0 is none
	until   time.Time     // when the delay ends
}

// Run follows the schedules until ctx ends. A volume that fails or takes long does not delay others.
func (s *Scheduler) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	type result struct {
		volume string
		err    error
	}
	ended, slots := make(chan result), make(chan struct{}, snapshotsAtATime)
	attempts := make(map[string]attempt)
	for {
		changed, now := s.Volumes.Changed(), time.Now()
		wake := now.Add(schedulePause)
		for _, v := range s.Volumes.List() {
			a := attempts[v.Name]
			if v.Labels[LabelSchedule] == "" || v.Moving || a.running || now.Before(a.until) {
				continue
			}
			plan, err := s.plan(v, now)
			if err == nil && plan.Take.Name == "" && len(plan.Remove) == 0 {
				if plan.Next.Before(wake) {
					wake = plan.Next
				}
				continue
			}
			a.running = true
			attempts[v.Name] = a
			running.Go(func() {
				slots <- struct{}{}
				if err == nil {
					err = s.follow(ctx, v.Name, plan)
				}
				<-slots
				select {
				case ended <- result{v.Name, err}:
				case <-ctx.Done():
				}
			})
		}
		select {
		case r := <-ended:
			if errors.Is(r.err, errRemovalHeld) {
				s.Volumes.SetScheduleError(r.volume, nil)
				attempts[r.volume] = attempt{until: time.Now().Add(firstRetry)}
				break
			}
			s.Volumes.SetScheduleError(r.volume, r.err)
			if r.err == nil {
				delete(attempts, r.volume)
				break
			}
			delay := loop.Double(attempts[r.volume].delay, firstRetry, lastRetry)
			attempts[r.volume] = attempt{delay: delay, until: time.Now().Add(delay)}
			s.failed(r.volume, delay, r.err)
		case <-changed:
		case <-time.After(time.Until(wake)):
		case <-ctx.Done():
			return nil
		}
	}
}

// plan returns what the schedule of a volume requires now.
func (s *Scheduler) plan(v Volume, now time.Time) (Plan, error) {
	schedule, err := ParseSchedule(v.Labels[LabelSchedule])
	if err != nil {
		return Plan{}, err
	}
	existing, err := s.Volumes.Snapshots(v.Name)
	if err != nil {
		return Plan{}, err
	}
	return schedule.Plan(v.Created, existing, now), nil
}

// errRemovalHeld is no failure: the snapshot goes when the backup tool has released it.
var errRemovalHeld = errors.New("an old snapshot is held")

// follow carries out a plan. It removes nothing if the new snapshot fails.
func (s *Scheduler) follow(ctx context.Context, name string, plan Plan) error {
	if plan.Take.Name != "" {
		if _, err := s.Take(ctx, name, plan.Take); err != nil {
			return err
		}
	}
	var failed, held error
	for _, snapshot := range plan.Remove {
		if err := s.Volumes.RemoveSnapshot(ctx, name, snapshot); zfs.IsHeld(err) {
			held = errRemovalHeld
		} else {
			failed = errors.Join(failed, err)
		}
	}
	return cmp.Or(failed, held)
}

func (s *Scheduler) failed(name string, delay time.Duration, err error) {
	s.Logger.Error("scheduled snapshot failed", "volume", name, "retry_in", delay.String(), "err", err)
	s.Events.Publish(events.Volume(ActionSnapshotFailed, name, map[string]string{"driver": Driver, "error": err.Error()}))
}
