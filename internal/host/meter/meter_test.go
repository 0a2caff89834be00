// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"satld/internal/host/command"
	"satld/internal/model/diskspace"
)

const mib = 1 << 20

// pool has datasets in MiB. The last one is measured.
type pool struct {
	sets  []dataset
	calls int
}

func (p *pool) meter() *Meter {
	m := New("/dir", slog.New(slog.DiscardHandler))
	own := &p.sets[len(p.sets)-1]
	m.stat = func(string) (diskspace.Usage, error) {
		return diskspace.Usage{Size: (own.data + own.available) * mib, Free: own.available * mib, Pooled: true}, nil
	}
	m.run = func(_ context.Context, c command.Command) (out string, _ error) {
		p.calls++
		if own.name == "" {
			return "", errors.New("no access to ZFS")
		}
		has := func(arg string) bool { return slices.Contains(c.Argv, arg) }
		for _, d := range p.sets {
			if has("-r") || has(d.name) || has("/dir") && d == *own {
				out += fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", d.name, d.used*mib, d.available*mib, d.quota*mib, d.refquota*mib, d.data*mib, d.snapshots*mib, d.reserved*mib)
			}
		}
		return out, nil
	}
	return m
}

var (
	roomy = dataset{name: "z", used: 1024, available: 3072}
	full  = dataset{name: "z", used: 4077, available: 19}
	home  = dataset{name: "z/home", snapshots: 3072}
)

func TestStateOnZFS(t *testing.T) {
	for want, sets := range map[string][]dataset{
		"is full (19MiB of 4GiB free in pool z; snapshots of z/home hold 3GiB)": {full, home, {name: "z/s", available: 550, data: 11, reserved: 531}},
		"is full (19MiB of 4GiB free in pool z; z/s holds 11MiB)":               {full, {name: "z/s", available: 19, used: 11, data: 11, quota: 100}},
		"has 3GiB of 4GiB free in pool z":                                       {roomy, {name: "z/s", available: 3072}},
		"has 900MiB of 1000MiB free in pool z":                                  {{name: "z", used: 100, available: 900}},
		"has 60MiB of 100MiB free in the quota of z/a":                          {roomy, {name: "z/a", quota: 100, used: 40}, {name: "z/a/s", available: 60}},
		"is almost full (5MiB of 100MiB free)":                                  {roomy, {name: "z/s", available: 5, data: 95, refquota: 100}},
		"is almost full (500MiB of 600MiB free)":                                {{available: 500, data: 100}},
	} {
		u, err := (&pool{sets: sets}).meter().Usage(t.Context())
		if got := (diskspace.Disk{}).Next(u).State(); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestVolumeOnZFS(t *testing.T) {
	state := (&pool{sets: []dataset{full, home, {name: "z/s", available: 550, reserved: 531}}}).meter()
	for _, c := range []struct {
		volume dataset
		want   string
		asks   bool
	}{
		{dataset{available: 19, data: 1}, "is full (19MiB of 4GiB free in pool z; snapshots of z/home hold 3GiB)", false},
		{dataset{available: 9, data: 1, refquota: 10}, "has 9MiB of 10MiB free", true},
		{dataset{available: 919, data: 81, reserved: 900}, "has 919MiB of 1000MiB free", true},
	} {
		c.volume.name = "z/db"
		p := &pool{sets: []dataset{full, home, c.volume}}
		u, err := p.meter().VolumeUsage(t.Context(), state)
		if got := (diskspace.Disk{Volume: "db"}).Next(u).State(); err != nil || got != c.want || c.asks != (p.calls > 0) {
			t.Errorf("got %q, %v after %d calls; want %q", got, err, p.calls, c.want)
		}
	}
}

func TestAsksOnlyAfterLargeChange(t *testing.T) {
	p := &pool{sets: []dataset{roomy}}
	m := p.meter()
	for _, step := range []struct {
		free  int64
		calls int
	}{{3072, 1}, {3000, 1}, {2000, 2}} {
		p.sets[0].available = step.free
		if u, err := m.Usage(t.Context()); err != nil || u.Free != step.free*mib || p.calls != step.calls {
			t.Errorf("%+v: %+v, %v after %d calls", step, u, err, p.calls)
		}
	}
}
