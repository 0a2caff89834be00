// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/internal/host/mounttable"
)

// Point is a snapshot or a bookmark, made by satld or another program.
type Point struct {
	Dataset  string
	Name     string // after the @ or #
	Bookmark bool
	Created  time.Time

	txg    uint64 // orders the points of a pool; a bookmark has that of its snapshot
	held   bool
	clones string // with commas
}

func (p Point) String() string {
	if p.Bookmark {
		return p.Dataset + "#" + p.Name
	}
	return p.Dataset + "@" + p.Name
}

// History has the points of one dataset, oldest first.
type History []Point

// Histories returns the histories of a dataset and of all below it, by their names.
func (d Datasets) Histories(ctx context.Context, name string) (map[string]History, error) {
	out, err := d.Call(ctx, "list", "-H", "-p", "-t", "snapshot,bookmark", "-o", "name,createtxg,creation,userrefs,clones", "-r", name)
	if err != nil {
		return nil, err
	}
	all := make(map[string]History)
	for line := range strings.Lines(out) {
		p, err := parsePoint(strings.TrimRight(line, "\n"))
		if err != nil {
			return nil, err
		}
		all[p.Dataset] = append(all[p.Dataset], p)
	}
	for _, h := range all {
		slices.SortStableFunc(h, func(a, b Point) int { return cmp.Compare(a.txg, b.txg) })
	}
	return all, nil
}

// History returns the history of one dataset.
func (d Datasets) History(ctx context.Context, name string) (History, error) {
	all, err := d.Histories(ctx, name)
	return all[name], err
}

func parsePoint(line string) (Point, error) {
	fields := strings.Split(line, "\t")
	name := fields[0]
	at := strings.IndexAny(name, "@#")
	if len(fields) != 5 || at < 0 {
		return Point{}, fmt.Errorf("zfs list printed no snapshot or bookmark: %q", line)
	}
	txg, txgErr := strconv.ParseUint(fields[1], 10, 64)
	created, createdErr := strconv.ParseInt(fields[2], 10, 64)
	if err := errors.Join(txgErr, createdErr); err != nil {
		return Point{}, fmt.Errorf("zfs list printed %q: %w", line, err)
	}
	return Point{
		Dataset: name[:at], Name: name[at+1:], Bookmark: name[at] == '#', Created: time.Unix(created, 0),
		txg: txg, held: fields[3] != "0" && fields[3] != "-", clones: orEmpty(fields[4]),
	}, nil
}

// Snapshots returns the history without its bookmarks.
func (h History) Snapshots() History {
	return slices.DeleteFunc(slices.Clone(h), func(p Point) bool { return p.Bookmark })
}

// Snapshot finds a snapshot.
func (h History) Snapshot(name string) (_ Point, ok bool) {
	for _, p := range h {
		if p.Name == name && !p.Bookmark {
			return p, true
		}
	}
	return Point{}, false
}

// After returns what a rollback to a snapshot would destroy.
func (h History) After(snapshot Point) History {
	return slices.DeleteFunc(slices.Clone(h), func(p Point) bool { return p.txg <= snapshot.txg })
}

// HeldError reports that another program, usually a backup tool, keeps something from being destroyed. That
// may last for days. It is a mounttable.BusyError.
type HeldError struct {
	What string // snapshot or dataset
	Why  string
}

func (e *HeldError) Error() string { return e.What + " is in use: " + e.Why }
func (e *HeldError) Unwrap() error {
	return &mounttable.BusyError{What: e.What, Err: errors.New(e.Why)}
}

// IsHeld reports whether err has a HeldError.
func IsHeld(err error) bool { return errors.As(err, new(*HeldError)) }

// CheckDestroyable returns a HeldError if one of the points has a clone or a hold.
func (d Datasets) CheckDestroyable(ctx context.Context, points History) error {
	for _, p := range points {
		if p.clones != "" {
			return &HeldError{p.String(), "it is the origin of " + p.clones}
		}
	}
	return d.checkHolds(ctx, points)
}

// checkHolds returns a HeldError that names the first hold on one of the points.
func (d Datasets) checkHolds(ctx context.Context, points History) error {
	for _, p := range points {
		if !p.held {
			continue
		}
		out, err := d.Call(ctx, "holds", "-H", p.String())
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		}
		if fields := strings.Split(out, "\t"); len(fields) > 1 { // otherwise it was just released
			return &HeldError{p.String(), fmt.Sprintf("it has the hold %q (wait for the backup, or use zfs release)", fields[1])}
		}
	}
	return nil
}
