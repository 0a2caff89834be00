// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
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
			below := has("-r") && strings.HasPrefix(d.name, c.Argv[len(c.Argv)-1]+"/")
			if below || has(d.name) || has("/dir") && d == *own {
				out += fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", d.name, d.used*mib, d.available*mib, d.quota*mib, d.refquota*mib, d.data*mib, d.snapshots*mib, d.reserved*mib, d.reservation*mib)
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
		"is full (19MiB of 4GiB free in pool z)":                                {full, {name: "z/s", available: 19, used: 11, data: 11, quota: 100}},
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

func TestWhatFillsThePool(t *testing.T) {
	satld := []dataset{{name: "z/s/containers", used: 214, reserved: 214}, {name: "z/s", available: 19, used: 225, data: 11}}
	small := func(parent string) (sets []dataset) {
		for i := range 30 {
			sets = append(sets, dataset{name: fmt.Sprint(parent, "/", i), used: 100, data: 100})
		}
		return sets
	}
	for want, others := range map[string][]dataset{
		"; z/other reserves 2GiB":      {{name: "z/other", used: 1, data: 1, reservation: 2048}},
		"; z/a/other reserves 2GiB":    {{name: "z/a", used: 2048}, {name: "z/a/other", reservation: 2048}},
		"; z/filled reserves 2GiB":     {{name: "z/filled", used: 2000, data: 2000, reservation: 2048}},
		"; z/outgrown holds 3GiB":      {{name: "z/outgrown", used: 3072, data: 3072, reservation: 2048}},
		"; z/zvol reserves 2GiB":       {{name: "z/zvol", used: 2048, data: 48, reserved: 2000}},
		"; z/jails/db holds 2GiB":      {{name: "z/jails", used: 3072, data: 1024}, {name: "z/jails/db", used: 2048, data: 2048}},
		"; snapshots of z/h hold 2GiB": {{name: "z/h", used: 3072, data: 1024, snapshots: 2048}},
		"":                             small("z"),

		"; z/jails and the datasets below it hold 2.93GiB": append(small("z/jails"), dataset{name: "z/jails", used: 3000}),
	} {
		u, err := (&pool{sets: slices.Concat([]dataset{full}, others, satld)}).meter().Usage(t.Context())
		if got := (diskspace.Disk{}).Next(u).State(); err != nil || got != "is full (19MiB of 4GiB free in pool z"+want+")" {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		if showsThem := strings.Contains(u.Pool.Command(), ",reservation,"); showsThem != strings.Contains(want, "reserves") {
			t.Errorf("%q comes with %s", want, u.Pool.Command())
		}
	}
}

// A full pool does not limit a dataset whose space is reserved.
func TestReservedQuota(t *testing.T) {
	sets := []dataset{full, home, {name: "z/a", quota: 1000, reservation: 1000, used: 950}, {name: "z/a/s", available: 50, used: 950, data: 950}}
	u, err := (&pool{sets: sets}).meter().Usage(t.Context())
	const want = "is almost full (50MiB of 1000MiB free in the quota of z/a; z/a/s holds 950MiB)"
	if got := (diskspace.Disk{}).Next(u).State(); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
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
