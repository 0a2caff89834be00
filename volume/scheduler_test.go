// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/model/events"
)

// fakeSnapshots holds volumes with snapshots in memory.
type fakeSnapshots struct {
	mu        sync.Mutex
	volumes   map[string]Volume
	snapshots map[string][]Snapshot
	attempts  map[string]int
	failed    map[string]error
	changed   chan struct{}
	take      func(ctx context.Context, name string) error
}

func (f *fakeSnapshots) List() []Volume {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.volumes))
}

func (f *fakeSnapshots) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *fakeSnapshots) add(name, schedule string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.volumes[name] = Volume{Name: name, Labels: map[string]string{LabelSchedule: schedule}}
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fakeSnapshots) Snapshots(name string) ([]Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.snapshots[name]), nil
}

func (f *fakeSnapshots) RemoveSnapshot(_ context.Context, name, snapshot string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.snapshots[name] = slices.DeleteFunc(f.snapshots[name], func(s Snapshot) bool { return s.Name == snapshot })
	return nil
}

func (f *fakeSnapshots) SetScheduleError(name string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed[name] = err
}

func (f *fakeSnapshots) Take(ctx context.Context, name string, snap Snapshot) (Snapshot, error) {
	f.mu.Lock()
	f.attempts[name]++
	f.mu.Unlock()
	if err := f.take(ctx, name); err != nil {
		return Snapshot{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	snap.Created = time.Now()
	f.snapshots[name] = append(f.snapshots[name], snap)
	return snap, nil
}

func (f *fakeSnapshots) names(name string) (names []string) {
	list, _ := f.Snapshots(name)
	for _, s := range list {
		names = append(names, s.Name)
	}
	return names
}

// Snapshots are taken at the full hour, and old ones removed, whatever other volumes do: one fails,
// and another hangs.
func TestScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // begins at 2000-01-01 00:00 UTC
		f := &fakeSnapshots{
			volumes: map[string]Volume{}, snapshots: map[string][]Snapshot{}, attempts: map[string]int{}, failed: map[string]error{}, changed: make(chan struct{}),
			take: func(ctx context.Context, name string) error {
				switch name {
				case "broken":
					return errors.New("no space left")
				case "hanging":
					<-ctx.Done()
					return ctx.Err()
				}
				return nil
			},
		}
		log := new(events.Log)
		_, published, cancelEvents := log.Subscribe(time.Time{})
		defer cancelEvents()
		s := &Scheduler{Volumes: f, Take: f.Take, Events: log, Logger: slog.New(slog.DiscardHandler)}
		for _, name := range []string{"db", "broken", "hanging"} {
			f.add(name, "hourly:2")
		}
		f.add("plain", "")
		f.volumes["moving"] = Volume{Name: "moving", Labels: map[string]string{LabelSchedule: "hourly:2"}, Moving: true}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()

		time.Sleep(3*time.Hour + time.Second)
		synctest.Wait()
		if got, want := f.names("db"), []string{"hourly-2000-01-01T0200Z", "hourly-2000-01-01T0300Z"}; !slices.Equal(got, want) {
			t.Errorf("snapshots %q, want %q", got, want)
		}
		if f.attempts["db"] != 4 || f.attempts["hanging"] != 1 || f.attempts["plain"] != 0 || f.attempts["moving"] != 0 {
			t.Errorf("attempts: %v", f.attempts)
		}
		// After 0, 1, 3, 7, 15, 31, 63 and 123 minutes.
		if n := f.attempts["broken"]; n != 8 || len(published) != n {
			t.Errorf("%d attempts and %d events for a volume that always fails, want 8 of both", n, len(published))
		}
		if f.failed["broken"] == nil || f.failed["db"] != nil {
			t.Errorf("errors of volumes: %v", f.failed)
		}
		if m := <-published; m.Action != ActionSnapshotFailed || m.Actor.ID != "broken" || m.Actor.Attributes["error"] != "no space left" {
			t.Errorf("event %+v", m)
		}

		f.add("new", "daily:1")
		synctest.Wait()
		if got := f.names("new"); !slices.Equal(got, []string{"daily-2000-01-01T0300Z"}) {
			t.Errorf("a new volume has the snapshots %q", got)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}

// The snapshots of a Store count as the schedule expects, also after a restart.
func TestSchedulerOfStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for day := 1; day <= 2; day++ {
			store, err := Open(Config{StateDir: dir})
			if err != nil {
				t.Fatal(err)
			}
			if _, _, err := store.Create(t.Context(), Spec{Name: "db", Labels: map[string]string{LabelSchedule: "hourly:2,daily:2"}}, ""); err != nil {
				t.Fatal(err)
			}
			s := &Scheduler{Volumes: store, Events: new(events.Log), Logger: slog.Default(), Take: func(ctx context.Context, name string, snap Snapshot) (Snapshot, error) {
				return store.Snapshot(ctx, name, snap, nil)
			}}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- s.Run(ctx) }()
			time.Sleep(12*time.Hour + time.Second)
			synctest.Wait()
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
			var names []string
			list, err := store.Snapshots("db")
			for _, snap := range list {
				names = append(names, snap.Name)
			}
			want := []string{"daily-2000-01-01T0003Z", "hourly-2000-01-01T1100Z", "hourly-2000-01-01T1200Z"}
			if day == 2 {
				want = []string{"daily-2000-01-01T0003Z", "daily-2000-01-02T0000Z", "hourly-2000-01-02T0100Z"} // the daily one is hourly too
			}
			if err != nil || !slices.Equal(names, want) {
				t.Errorf("day %d: snapshots %q, %v, want %q", day, names, err, want)
			}
			time.Sleep(time.Hour)
		}
	})
}
