// SPDX-License-Identifier: BSD-2-Clause

package reclaim

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"satld/image"
	"satld/internal/host/imageuse"
	"satld/internal/model/diskspace"
)

// node has a disk of 100 GiB that frees space late, as ZFS does, and unused images of 1 GiB.
type node struct {
	mu                    sync.Mutex
	free, freeing, images int64
	pinned                bool // by other images, which have the same layers
	cacheGone             bool
}

func (n *node) Review(context.Context) (imageuse.Review, error) {
	time.Sleep(time.Second)
	return imageuse.Review{}, nil
}

func (n *node) Garbage(imageuse.Review) []image.Image { return make([]image.Image, n.images) }

func (n *node) Collect(context.Context, imageuse.Review, image.Image) error {
	n.images--
	if !n.pinned {
		n.freeing++
	}
	return nil
}

func (n *node) Usage(context.Context) (diskspace.Usage, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return diskspace.Usage{Size: 100 << 30, Free: n.free << 30}, nil
}

func (n *node) Settle(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.free, n.freeing = n.free+n.freeing, 0
	return nil
}

func (n *node) pruneCache(_ context.Context, unused time.Duration) (bool, error) {
	n.cacheGone = n.cacheGone || unused == 0
	return false, nil
}

func TestMakeRoom(t *testing.T) {
	for name, c := range map[string]struct {
		free, left             int64
		off, pinned, cacheGone bool
	}{
		"enough space":       {free: 20, left: 30},
		"short":              {free: 19, left: 24},
		"full":               {free: 0, left: 5},
		"off":                {free: 0, off: true, left: 30},
		"pinned":             {free: 19, pinned: true},
		"pinned, and urgent": {free: 14, pinned: true, cacheGone: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, log := &node{free: c.free, images: 30, pinned: c.pinned}, slog.New(slog.DiscardHandler)
			collector := New(Config{
				Images: n, Disk: n, PruneCache: n.pruneCache, Ledger: imageuse.Open(filepath.Join(t.TempDir(), "use.json"), log),
				InUse: func() []string { return nil }, Deploys: func() uint64 { return 0 }, Off: c.off, Log: log,
			})
			var running sync.WaitGroup
			running.Go(func() { collector.Run(t.Context()) })
			t.Cleanup(running.Wait)
			begun := time.Now()
			for range 100 {
				collector.MakeRoom(t.Context())
			}
			if waited := time.Since(begun); waited > 2*time.Second {
				t.Errorf("%s: an image has waited for %v", name, waited)
			}
			if c.left == 30 {
				time.Sleep(time.Hour)
			}
			synctest.Wait()
			if n.images != c.left || n.cacheGone != c.cacheGone {
				t.Errorf("%s: %d images are left, cache gone: %v", name, n.images, n.cacheGone)
			}
		})
	}
}

// slowLeader counts reviews, which each take a time.
type slowLeader struct {
	*node
	takes   time.Duration
	reviews int
}

func (l *slowLeader) Review(context.Context) (imageuse.Review, error) {
	l.reviews++
	time.Sleep(l.takes)
	return imageuse.Review{}, nil
}

func TestOnlySlowReviewsPause(t *testing.T) {
	for takes, want := range map[time.Duration]int{10 * time.Millisecond: 20, time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			leader, log := &slowLeader{node: &node{free: 50}, takes: takes}, slog.New(slog.DiscardHandler)
			var deploys uint64
			collector := New(Config{
				Images: leader, Disk: leader, Ledger: imageuse.Open(filepath.Join(t.TempDir(), "use.json"), log),
				InUse: func() []string { return nil }, Deploys: func() uint64 { deploys++; return deploys }, Log: log,
			})
			ctx, cancel := context.WithTimeout(t.Context(), 20*checkInterval)
			defer cancel()
			if err := collector.Run(ctx); err != nil || leader.reviews != want {
				t.Errorf("%d reviews of %v each, want %d: %v", leader.reviews, takes, want, err)
			}
		})
	}
}

func TestClaimEndsThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, log := &slowLeader{node: &node{free: 50}, takes: time.Second}, slog.New(slog.DiscardHandler)
		collector := New(Config{
			Images: leader, Disk: leader, Ledger: imageuse.Open(filepath.Join(t.TempDir(), "use.json"), log),
			InUse: func() []string { return nil }, Deploys: func() uint64 { return 0 }, Log: log,
		})
		time.AfterFunc(2*time.Second, func() { collector.Claim("built") })
		ctx, cancel := context.WithTimeout(t.Context(), 4*checkInterval)
		defer cancel()
		if err := collector.Run(ctx); err != nil || leader.reviews != 2 {
			t.Errorf("%d reviews, want one at the start and one for the claim: %v", leader.reviews, err)
		}
	})
}
