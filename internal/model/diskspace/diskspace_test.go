// SPDX-License-Identifier: BSD-2-Clause

package diskspace

import (
	"slices"
	"testing"
)

const mib = 1 << 20

func TestLevels(t *testing.T) {
	d := Disk{Volume: "data"}
	for _, step := range []struct {
		usage Usage
		want  string
	}{
		{Usage{Size: 1000 * mib, Free: 120 * mib}, "has 120MiB of 1000MiB free"},
		{Usage{Size: 1000 * mib, Free: 99 * mib}, "is almost full (99MiB of 1000MiB free)"},
		{Usage{Size: 1000 * mib, Free: 120 * mib}, "is almost full (120MiB of 1000MiB free)"},
		{Usage{Size: 1000 * mib, Free: 9 * mib}, "is full (9MiB of 1000MiB free)"},
		{Usage{Size: 1000 * mib, Free: 12 * mib}, "is full (12MiB of 1000MiB free)"},
		{Usage{Size: 1 << 40, Free: 20 << 30}, "has 20GiB of 1TiB free"},
		{Usage{Size: mib, Free: mib}, "has 1MiB of 1MiB free"},
		{Usage{Size: mib, Free: mib, Inodes: 100}, "is full (too many files)"},
		{Usage{}, "has 0B of 0B free"},
	} {
		if d = d.Next(step.usage); d.State() != step.want {
			t.Errorf("%+v: %s, want %s", step.usage, d.State(), step.want)
		}
	}
}

func TestLabel(t *testing.T) {
	label := Encode([]Disk{{Level: Low, Free: 5}, {Volume: "a"}, {Volume: "b", Level: Full}})
	if want := []Disk{{Volume: "b", Level: Full}, {Level: Low}}; label != "b=full,=low" || !slices.Equal(Decode(label+",c=later,d"), want) {
		t.Errorf("%q is read as %v", label, Decode(label))
	}
}

func TestStateDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		usage    Usage
		level    Level
		headroom float64
	}{
		"small disk":         {Usage{Size: 300 * mib, Free: 60 * mib}, Enough, 2},
		"small, almost full": {Usage{Size: 300 * mib, Free: 15 * mib}, Low, 0.5},
		"large disk":         {Usage{Size: 1 << 40, Free: 30 << 30}, Enough, 3},
		"rest of a pool":     {Usage{Size: 600 * mib, Free: 512 * mib, Pooled: true}, Low, 0.5},
		"few inodes":         {Usage{Size: 300 * mib, Free: 200 * mib, Inodes: 1000, FreeInodes: 150}, Enough, 1.5},
	} {
		if level := (Disk{}).Next(c.usage).Level; level != c.level || c.usage.Headroom() != c.headroom {
			t.Errorf("%s: level %q, headroom %v", name, level, c.usage.Headroom())
		}
	}
}

func TestStateIsFull(t *testing.T) {
	for label, want := range map[string]bool{"": false, "data=full,=low": false, "data=full,=full": true} {
		if got := StateIsFull(label); got != want {
			t.Errorf("%q: got %v", label, got)
		}
	}
}
