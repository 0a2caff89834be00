// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"satld/internal/host/command"
)

// space is a pool in MiB. free is negative if it is overdrawn.
type space struct {
	free, reserve  int64
	state, written int64 // the refreservation of the state's dataset, and its data
	mark           int64
}

func (s *space) unused() int64 { return max(s.state-s.written, 0) }

func (s *space) datasets() Datasets { return Datasets{Root: "tank/satl", Run: s.run} }

func (s *space) run(_ context.Context, c command.Command) (string, error) {
	size, unused := &s.state, s.unused()
	if strings.HasSuffix(c.Argv[len(c.Argv)-1], Containers) {
		size, unused = &s.reserve, s.reserve
	}
	if c.Argv[1] == "list" {
		return fmt.Sprintf("%d\t%d\t%d\t%d\t%d\n", *size<<20, unused<<20, s.written<<20, (max(s.free, 0)+unused)<<20, s.mark<<20), nil
	}
	s.free += s.reserve + s.unused()
	_, err := fmt.Sscanf(c.Argv[2], "refreservation=%d", size)
	*size >>= 20
	s.free -= s.reserve + s.unused()
	if strings.HasPrefix(c.Argv[3], ownProperty) {
		s.mark = *size
	}
	return "", err
}

func TestKeepReserve(t *testing.T) {
	for name, c := range map[string]struct{ before, after space }{
		"large pool":               {space{free: 50000, written: 5000}, space{free: 48976, reserve: 1024, written: 5000}},
		"small pool":               {space{free: 300}, space{free: 270, reserve: 30}},
		"small quota":              {space{free: 90}, space{free: 90}},
		"small state":              {space{free: 900, reserve: 1024}, space{free: 644, reserve: 1024, state: 256, mark: 256}},
		"fixed reservation":        {space{free: 2700, state: 450}, space{free: 2700, reserve: 300, state: 150, mark: 150}},
		"fixed, in a full pool":    {space{state: 460, written: 10}, space{free: 16, reserve: 284, state: 160, written: 10, mark: 160}},
		"fixed, and outgrown":      {space{free: 200, reserve: 600, state: 1024, written: 5000}, space{free: 200, reserve: 400, state: 5200, written: 5000, mark: 5200}},
		"large state, full pool":   {space{reserve: 1024, written: 5000}, space{free: 72, reserve: 736, state: 5216, written: 5000, mark: 5216}},
		"images were deleted":      {space{reserve: 768, state: 5256, written: 4900, mark: 5256}, space{free: 100, reserve: 768, state: 5156, written: 4900, mark: 5156}},
		"the pool has recovered":   {space{free: 300, reserve: 768, state: 5256, written: 5000, mark: 5256}, space{free: 300, reserve: 1024, written: 5000}},
		"the operator's":           {space{free: 1000, state: 9000}, space{free: 900, reserve: 100, state: 9000}},
		"nothing is left to share": {space{free: 5, written: 10}, space{free: 5, written: 10}},
	} {
		got := c.before
		for pass := range 2 { // the second changes nothing
			tight, err := got.datasets().KeepReserve(t.Context(), "tank/satl")
			if err != nil || got != c.after || tight != (got.free < 256) {
				t.Errorf("%s, pass %d: %+v, tight %v, %v; want %+v", name, pass, got, tight, err, c.after)
			}
		}
	}
}

func TestWithRoom(t *testing.T) {
	for name, c := range map[string]struct {
		before, after space
		err           error
	}{
		"enough":         {space{free: 1, reserve: 500}, space{free: 1, reserve: 500}, nil},
		"full":           {space{reserve: 500}, space{free: 32, reserve: 468}, nil},
		"overdrawn":      {space{free: -40, reserve: 500}, space{free: 24, reserve: 436}, nil},
		"endless writer": {space{free: -9000, reserve: 500}, space{free: -8904, reserve: 404}, ErrNoSpace},
		"no reserve":     {space{}, space{}, ErrNoSpace},
	} {
		got := c.before
		err := got.datasets().WithRoom(t.Context(), func() error {
			if got.free <= 0 {
				return ErrNoSpace
			}
			return nil
		})
		if !errors.Is(err, c.err) || got != c.after {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, c.after)
		}
	}
}
