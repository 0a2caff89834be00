// SPDX-License-Identifier: BSD-2-Clause

// Package reclaim deletes build cache and unused images when the state directory gets short of space.
//
// Rules: docs/guides/disk-and-logs.md.
package reclaim

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"satld/image"
	"satld/internal/host/imageuse"
	"satld/internal/model/diskspace"
	"satld/internal/util/loop"
)

const (
	// checkInterval is the time between two looks at the disk and at what has changed.
	checkInterval = 5 * time.Second
	// reviewInterval is the time between two reviews while nothing changes on this node.
	reviewInterval = 10 * time.Minute
	// reviewPause is the wait after a review, as a multiple of its duration. The leader reads all tasks for it.
	reviewPause = 100
	// retryInterval is the wait after a collection that has not freed enough, unless something changes.
	retryInterval = time.Minute
	// maxStall is how long an arriving image waits for one collection.
	maxStall = 20 * time.Second
)

// Images has the images of this node. *imageops.Remover implements it.
type Images interface {
	Review(ctx context.Context) (imageuse.Review, error)
	Garbage(r imageuse.Review) []image.Image
	Collect(ctx context.Context, r imageuse.Review, img image.Image) error
}

// Disk is the state directory. *meter.Meter implements it.
type Disk interface {
	Usage(ctx context.Context) (diskspace.Usage, error)
	Settle(ctx context.Context) error
}

// Config has what a Collector needs.
type Config struct {
	Images Images
	Ledger *imageuse.Ledger
	Disk   Disk
	// PruneCache deletes the build cache that has not been used for so long, and reports whether there was any.
	PruneCache func(ctx context.Context, unused time.Duration) (bool, error)
	// InUse returns the IDs of the images that have containers.
	InUse func() []string
	// Deploys returns a number that changes with the services, as far as this node knows them.
	Deploys func() uint64
	Off     bool // delete nothing, but keep the Ledger up to date
	Log     *slog.Logger
}

// Collector keeps space free. It implements imageuse.Observer.
type Collector struct {
	cfg     Config
	wake    chan struct{}
	off     atomic.Bool // see Config.Off
	changed atomic.Bool // the Ledger needs a review
	claimed atomic.Bool // the same, but without a pause
	waiting atomic.Bool // an arriving image waits for room
	resting atomic.Bool // a collection has just failed to make room
	passed  loop.Signal

	// Only Run uses these.
	pin      pin
	deploys  uint64
	reviewed time.Time
	rested   time.Time // until then, only a claim or a collection makes a review
	failed   time.Time // when a collection last failed to make room; zero if there is room
}

// New returns a Collector.
func New(cfg Config) *Collector {
	c := &Collector{cfg: cfg, wake: make(chan struct{}, 1)}
	c.SetOff(cfg.Off)
	return c
}

// SetOff changes Config.Off, from the next collection on.
func (c *Collector) SetOff(off bool) { c.off.Store(off) }

// Claim implements imageuse.Observer. The review that follows sees the deploys before it, however fast they come.
func (c *Collector) Claim(id string) {
	c.cfg.Ledger.Claim(id, time.Now())
	c.claimed.Store(true)
	loop.Nudge(c.wake)
}

// Use implements imageuse.Observer.
func (c *Collector) Use(id string) {
	c.cfg.Ledger.Use(id, time.Now())
	if c.cfg.Ledger.Get(id).Need != imageuse.Required { // it may have been deployed again
		c.changed.Store(true)
	}
}

// MakeRoom implements imageuse.Observer. If space is short, it waits for a collection.
func (c *Collector) MakeRoom(ctx context.Context) {
	passed := c.passed.Next()
	if c.off.Load() || c.resting.Load() || c.has(ctx, startHeadroom) {
		return
	}
	c.waiting.Store(true)
	loop.Nudge(c.wake)
	if !loop.Wait(ctx, passed, maxStall) {
		c.resting.Store(true) // until the pass ends
	}
}

// Run reviews and collects until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		begun := time.Now()
		c.pass(ctx)
		stillShort := !c.failed.IsZero()
		c.resting.Store(stillShort)
		c.passed.Notify()
		if stillShort { // arriving images must not spend their time waiting in vain
			loop.Sleep(ctx, min(10*time.Since(begun), retryInterval))
			c.resting.Store(false)
		}
		loop.Wait(ctx, c.wake, checkInterval)
	}
	return nil
}

func (c *Collector) pass(ctx context.Context) {
	deploys := c.cfg.Deploys()
	claimed := c.claimed.Swap(false)
	changed := c.changed.Swap(false) || claimed || deploys != c.deploys
	c.deploys = deploys
	// A built image that enters and leaves the revisions within a pause would never count as deployed, and stay for ever.
	pauses := !claimed && time.Now().Before(c.rested)
	if (changed || time.Since(c.reviewed) >= reviewInterval) && !pauses {
		c.review(ctx)
	}
	if changed {
		c.reviewed = time.Time{} // a claimed image may not be in the store yet, so the next pass looks again
	}
	due := c.waiting.Swap(false) || changed || time.Since(c.failed) >= retryInterval
	if c.off.Load() || c.has(ctx, startHeadroom) {
		c.failed = time.Time{}
		return
	}
	if !due {
		return
	}
	c.collect(ctx)
	if c.has(ctx, startHeadroom) {
		c.failed = time.Time{}
		return
	}
	if c.failed.IsZero() {
		c.cfg.Log.Info("space stays short after deleting unused images and build cache")
	}
	c.failed = time.Now()
}

// review brings the Ledger up to date. The result is empty if the cluster does not answer.
func (c *Collector) review(ctx context.Context) imageuse.Review {
	for _, id := range c.cfg.InUse() {
		c.cfg.Ledger.Use(id, time.Now())
	}
	begun := time.Now()
	r, err := c.cfg.Images.Review(ctx)
	if err != nil {
		c.cfg.Log.Debug("cannot ask which images services need", "err", err)
		c.reviewed = time.Time{} // the next pass retries
	} else {
		c.reviewed = time.Now()
		c.rested = c.reviewed.Add(min(reviewPause*time.Since(begun), retryInterval))
	}
	if err := c.cfg.Ledger.Save(); err != nil {
		c.cfg.Log.Debug("cannot record when images were used", "err", err) // the status reports a full disk
		c.reviewed = time.Time{}
	}
	return r
}
