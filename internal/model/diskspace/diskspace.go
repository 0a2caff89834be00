// SPDX-License-Identifier: BSD-2-Clause

// Package diskspace says when a volume or the state directory is almost full, or full.
//
// Rules: docs/reference/health/status.md, "Full disks".
package diskspace

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/go-units"
)

// Level is how short of space a disk is. Labels and clients hold it, so the words never change.
type Level string

// The levels.
const (
	Enough Level = ""
	Low    Level = "low"
	Full   Level = "full"
)

// Disk is the space of a volume or of the state directory at one moment.
type Disk struct {
	Volume string `json:"volume,omitempty"` // "" is the state directory
	Level  Level  `json:"level,omitempty"`
	Size   int64  `json:"size,omitempty"` // in bytes; 0 if it is not known
	Free   int64  `json:"free"`
	// Inodes reports whether Level is due to the number of files.
	Inodes bool `json:"inodes,omitempty"`
	Pool   Pool `json:"-"` // only its own node knows it
}

// Usage is what a file system or a quota has left.
type Usage struct {
	Size, Free         int64 // bytes
	Inodes, FreeInodes int64 // 0 if their number has no limit
	// Pooled reports whether the space is shared with other datasets, whose data Size leaves out.
	Pooled bool

	// If Size and Free are those of Pool, the dataset can also use Reserved bytes, and its snapshots alone keep Snapshots bytes.
	Pool                Pool
	Reserved, Snapshots int64
}

// Writable returns how many more bytes fit in the directory itself.
func (u Usage) Writable() int64 { return u.Free + u.Reserved }

// lowBytes returns the free space below which a volume, or with "" the state directory, is almost full.
func (u Usage) lowBytes(volume string) int64 {
	low := min(u.Size/10, 10*units.GiB)
	switch {
	case volume != "":
		return low
	case u.Pooled:
		return max(low, units.GiB)
	}
	return max(low, 8*units.MiB)
}

func (u Usage) lowInodes() int64 { return min(u.Inodes/10, 10_000) }

// Headroom returns what the state directory has left, as a multiple of the threshold of Low.
func (u Usage) Headroom() float64 {
	headroom := math.Inf(1)
	if u.Size > 0 {
		headroom = float64(u.Writable()) / float64(u.lowBytes(""))
	}
	if low := u.lowInodes(); low > 0 {
		headroom = min(headroom, float64(u.FreeInodes)/float64(low))
	}
	return headroom
}

// Next returns the disk after another measurement. Leaving a level takes half as much space again as entering it,
// so that a disk at a threshold causes no stream of reports.
func (d Disk) Next(u Usage) Disk {
	low, full := u.lowBytes(d.Volume), min(max(u.Size/100, units.MiB), u.Size/20, 64*units.MiB)
	if d.Volume == "" {
		full = max(full, 4*units.MiB)
	}
	level := func(free, low, full int64) Level {
		switch {
		case free < full, d.Level == Full && free < full+full/2:
			return Full
		case free < low, d.Level != Enough && free < low+low/2:
			return Low
		}
		return Enough
	}
	next := Disk{Volume: d.Volume, Size: u.Size, Free: u.Free, Pool: u.Pool}
	if u.Size > 0 {
		next.Level = level(u.Free, low, full)
	}
	if files := level(u.FreeInodes, u.lowInodes(), min(u.Inodes, 2)); next.Level.Below(files) {
		next.Level, next.Inodes = files, true
	}
	return next
}

// Below reports whether l is less severe than other.
func (l Level) Below(other Level) bool { return l != other && (l == Enough || other == Full) }

// Name returns "volume data" or "the state directory".
func (d Disk) Name() string {
	if d.Volume == "" {
		return "the state directory"
	}
	return "volume " + d.Volume
}

// State returns what follows the name in a sentence: "is almost full (5MiB of 64MiB free)".
func (d Disk) State() string {
	state, free := "is full", fmt.Sprintf("%s of %s free", units.BytesSize(float64(d.Free)), units.BytesSize(float64(d.Size)))
	free += d.Pool.describe()
	if d.Level == Low {
		state = "is almost full"
	}
	switch {
	case d.Level == Enough:
		return "has " + free
	case d.Inodes:
		return state + " (too many files)"
	case d.Size == 0:
		return state
	}
	return state + " (" + free + ")"
}

// Label is the engine label in which a node reports its disks that are short of space: "=low,data=full". It has no
// numbers, because each change is a write to the store.
const Label = "satl.disk.short"

// maxReported is how many disks Label has.
const maxReported = 10

// Encode returns the value of Label, with the full disks first. It is "" if all have enough space.
func Encode(disks []Disk) string {
	var short []string
	for _, level := range []Level{Full, Low} {
		for _, d := range disks {
			if d.Level == level {
				short = append(short, d.Volume+"="+string(level))
			}
		}
	}
	return strings.Join(short[:min(len(short), maxReported)], ",")
}

// Decode returns the disks in a value of Label. It leaves out levels of later releases.
func Decode(label string) (disks []Disk) {
	for entry := range strings.SplitSeq(label, ",") {
		if volume, level, _ := strings.Cut(entry, "="); (Level(level) == Low || Level(level) == Full) && len(disks) < maxReported {
			disks = append(disks, Disk{Volume: volume, Level: Level(level)})
		}
	}
	return disks
}

// StateIsFull reports whether a value of Label says that the state directory is full.
func StateIsFull(label string) bool { return slices.Contains(Decode(label), Disk{Level: Full}) }

// IsFull reports whether err means a full disk or an exhausted quota.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
