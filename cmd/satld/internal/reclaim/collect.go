// SPDX-License-Identifier: BSD-2-Clause

package reclaim

import (
	"context"
	"time"

	"satld/internal/host/imageuse"
	"satld/internal/model/diskspace"
)

// Free space, as multiples of that at which the disk is almost full: see diskspace.Usage.Headroom.
const (
	startHeadroom  = 2   // below it, a collection starts
	targetHeadroom = 2.5 // at it, a collection ends
	urgentHeadroom = 1.5 // below it, even the cache of the latest builds goes
)

// reviewValid is how long images are deleted on the strength of one review.
const reviewValid = 2 * time.Second

// collect deletes images and build cache, least recently used first, until there is enough space or deleting frees none.
func (c *Collector) collect(ctx context.Context) {
	before, ok := c.usage(ctx)
	if before.Pool.Name != "" { // the size of its snapshots may be out of date
		c.settle(ctx)
		before, ok = c.usage(ctx)
	}
	if !ok {
		return
	}
	c.pin.update(before)
	r, answered := c.review(ctx), time.Now()
	garbage := c.cfg.Images.Garbage(r)
	for _, img := range garbage {
		if c.pin.images[img.ID] {
			continue
		}
		// The cache may also hold the image's layers.
		c.pruneCache(ctx, time.Since(c.cfg.Ledger.Get(img.ID).Used))
		if c.has(ctx, targetHeadroom) {
			return
		}
		if time.Since(answered) > reviewValid {
			r, answered = c.review(ctx), time.Now()
		}
		if err := c.cfg.Images.Collect(ctx, r, img); err != nil {
			c.cfg.Log.Warn("cannot delete unused image", "image", img.ID, "err", err)
			continue
		}
		c.settle(ctx)
		if c.has(ctx, targetHeadroom) || c.pinIfInVain(ctx, before, garbage) {
			return
		}
	}
	if c.pin.active() {
		return
	}
	for _, unused := range []time.Duration{7 * 24 * time.Hour, 24 * time.Hour, time.Hour, imageuse.Grace} {
		c.pruneCache(ctx, unused)
		if c.has(ctx, targetHeadroom) || c.pinIfInVain(ctx, before, garbage) {
			return
		}
	}
	if !c.has(ctx, urgentHeadroom) {
		c.pruneCache(ctx, 0)
	}
}

func (c *Collector) pruneCache(ctx context.Context, unused time.Duration) {
	deleted, err := c.cfg.PruneCache(ctx, unused)
	if err != nil {
		c.cfg.Log.Warn("cannot delete build cache", "err", err)
	}
	if deleted {
		c.cfg.Log.Info("deleted build cache to free space", "unused_for", unused.Round(time.Second).String())
		c.settle(ctx)
	}
}

// settle keeps a collection from deleting more than it must.
func (c *Collector) settle(ctx context.Context) {
	if err := c.cfg.Disk.Settle(ctx); err != nil && ctx.Err() == nil {
		c.cfg.Log.Warn("cannot wait for the disk to free space", "err", err)
	}
}

// has reports whether the disk has so much headroom. In doubt, and once ctx has ended, it has: nothing is deleted then.
func (c *Collector) has(ctx context.Context, headroom float64) bool {
	u, ok := c.usage(ctx)
	return !ok || u.Headroom() >= headroom
}

// usage measures the disk. ok is false if that fails, or ctx has ended.
func (c *Collector) usage(ctx context.Context) (u diskspace.Usage, ok bool) {
	u, err := c.cfg.Disk.Usage(ctx)
	if err != nil {
		c.cfg.Log.Debug("cannot measure free space", "err", err)
	}
	return u, err == nil && ctx.Err() == nil
}
