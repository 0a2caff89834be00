// SPDX-License-Identifier: BSD-2-Clause

package reclaim

import (
	"context"
	"time"

	"satld/image"
	"satld/internal/model/diskspace"
)

const (
	// minPinned is how many bytes snapshots must take over before that is blamed on deletions. Other writes add a little too.
	minPinned = 1 << 20
	// pinnedFor is how long a pin lasts while the snapshots stay. New build cache must not pile up for ever.
	pinnedFor = 24 * time.Hour
)

// pin spares the build cache and some images, because deleting has only moved data into snapshots. Images that
// become unused later may be newer than the snapshots, so they are not spared.
type pin struct {
	images    map[string]bool // by ID
	snapshots int64           // the most that they have held since
	since     time.Time
}

func (p *pin) active() bool { return !p.since.IsZero() }

// update ends the pin once it has expired, or a snapshot was destroyed.
func (p *pin) update(u diskspace.Usage) {
	if u.Snapshots <= p.snapshots-minPinned || time.Since(p.since) >= pinnedFor {
		*p = pin{}
	}
	p.snapshots = max(p.snapshots, u.Snapshots)
}

// inVain reports whether snapshots have kept nearly all that was deleted between two measurements. Free space
// alone cannot tell: images share layers, and a pull may take the space at once.
func inVain(before, after diskspace.Usage) bool {
	kept := after.Snapshots - before.Snapshots
	return kept >= minPinned && after.Writable()-before.Writable() < kept/10
}

// pinIfInVain pins the given images if the deletions since before have freed nothing, and reports whether it has.
func (c *Collector) pinIfInVain(ctx context.Context, before diskspace.Usage, images []image.Image) bool {
	after, ok := c.usage(ctx)
	if !ok || !inVain(before, after) {
		return false
	}
	c.cfg.Log.Warn("stopped deleting images and build cache: snapshots of the state directory keep their space", "snapshot_bytes", after.Snapshots)
	c.pin = pin{images: make(map[string]bool), snapshots: after.Snapshots, since: time.Now()}
	for _, img := range images {
		c.pin.images[img.ID] = true
	}
	return true
}
