// SPDX-License-Identifier: BSD-2-Clause

package reclaim

import (
	"context"
	"time"

	"satld/internal/imageuse"
)

// Free space, as multiples of that at which the disk is almost full: see diskspace.Usage.Headroom.
const (
	startHeadroom  = 2   // below it, a collection starts
	targetHeadroom = 2.5 // at it, a collection ends
	urgentHeadroom = 1.5 // below it, even the cache of the latest builds goes
)

// reviewValid is how long images are deleted on the strength of one review.
const reviewValid = 2 * time.Second

// collect deletes images and build cache, least recently used first, until there is enough space.
func (c *Collector) collect(ctx context.Context) {
	r, answered := c.review(ctx), time.Now()
	for _, img := range c.cfg.Images.Garbage(r) {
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
		if c.has(ctx, targetHeadroom) {
			return
		}
	}
	for _, unused := range []time.Duration{7 * 24 * time.Hour, 24 * time.Hour, time.Hour, imageuse.Grace} {
		c.pruneCache(ctx, unused)
		if c.has(ctx, targetHeadroom) {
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
	u, err := c.cfg.Disk.Usage(ctx)
	if err != nil {
		c.cfg.Log.Debug("cannot measure free space", "err", err)
		return true
	}
	return ctx.Err() != nil || u.Headroom() >= headroom
}
