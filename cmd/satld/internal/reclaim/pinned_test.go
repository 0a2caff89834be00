// SPDX-License-Identifier: BSD-2-Clause

package reclaim

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/image"
	"satld/internal/host/imageuse"
	"satld/internal/model/diskspace"
)

// pool has unused images of 1 GiB with IDs of one letter.
type pool struct {
	usage          diskspace.Usage
	images, pinned string
	hog            bool // another program takes all that is freed
	cacheGone      bool
}

func (*pool) Review(context.Context) (imageuse.Review, error)  { return imageuse.Review{}, nil }
func (p *pool) Usage(context.Context) (diskspace.Usage, error) { return p.usage, nil }
func (*pool) Settle(context.Context) error                     { return nil }

func (p *pool) Garbage(imageuse.Review) (list []image.Image) {
	for _, id := range p.images {
		list = append(list, image.Image{ID: string(id)})
	}
	return list
}

func (p *pool) Collect(_ context.Context, _ imageuse.Review, img image.Image) error {
	p.images = strings.ReplaceAll(p.images, img.ID, "")
	if strings.Contains(p.pinned, img.ID) {
		p.usage.Snapshots += 1 << 30
	} else if !p.hog {
		p.usage.Free += 1 << 30
	}
	return nil
}

func TestDeletingStopsWhenSnapshotsKeepTheSpace(t *testing.T) {
	p, log := &pool{usage: diskspace.Usage{Size: 100 << 30, Pool: diskspace.Pool{Name: "z"}}}, slog.New(slog.DiscardHandler)
	c := New(Config{
		Images: p, Disk: p, Ledger: imageuse.Open(filepath.Join(t.TempDir(), "use.json"), log), InUse: func() []string { return nil }, Log: log,
		PruneCache: func(_ context.Context, unused time.Duration) (bool, error) {
			p.cacheGone = p.cacheGone || unused == 0
			return false, nil
		},
	})
	for _, step := range []struct {
		name   string
		change func()
		left   string
	}{
		{"a snapshot has all images", func() { p.images, p.pinned = "abcd", "abcd" }, "bcd"},
		{"the next collection", func() {}, "bcd"},
		{"images that are newer than the snapshot", func() { p.images += "ef" }, "bcd"},
		{"a day later", func() { c.pin.since = c.pin.since.Add(-pinnedFor) }, "cd"},
		{"the snapshot is destroyed", func() { p.pinned, p.usage.Snapshots = "", 0 }, ""},
		{"a pull takes the space at once", func() { p.images, p.hog = "ghi", true }, ""},
	} {
		step.change()
		c.collect(t.Context())
		if p.images != step.left || p.cacheGone != (step.left == "") {
			t.Fatalf("%s: %q are left, cache gone: %v", step.name, p.images, p.cacheGone)
		}
	}
}
