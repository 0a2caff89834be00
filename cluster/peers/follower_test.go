// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic"
)

// A follower only ever has versions of a manager's directory, and gets the last one: while that changes
// between parts, after long absences, and across managers.
func TestFollowerHasWholeVersions(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			managers := map[string]*Directory{"a": {Boot: "a"}, "b": {Boot: "b"}}
			long := strings.Repeat("x", partSize/5)
			stored, have := Page{}.Items(), make(Items)
			write := func() {
				for range random.IntN(6) {
					var v Value
					id := fmt.Sprint(random.IntN(20))
					if random.IntN(3) > 0 {
						v.Service = &traffic.Backend{ServiceID: id, Slot: random.Uint64(), Name: long[random.IntN(len(long)):]}
					}
					stored.Set(Key{KindService, id}, v)
				}
				for _, d := range managers {
					d.Update(maps.Clone(stored).Replacing(d.items))
				}
			}
			f := &Follower{
				Log:      quiet,
				Select:   func(...string) (string, error) { return []string{"a", "a", "b"}[random.IntN(3)], nil },
				OnChange: have.Apply,
				Ask: func(ctx context.Context, addr string, r Request) (part Part[Item], err error) {
					if random.IntN(15) == 0 {
						return part, errors.New("no answer")
					}
					sent, err := managers[addr].ReadAfter(ctx, r.After)
					body, _ := Encode(sent)
					if len(body) > partSize*3/2 {
						t.Errorf("a part has %d bytes", len(body))
					}
					return part, errors.Join(err, json.Unmarshal(body, &part))
				},
			}
			for range 40 {
				for write(); random.IntN(4) == 0; write() {
					time.Sleep(keepRemoved)
				}
				before := have.Page()
				err := f.read(t.Context())
				want := stored.Page()
				if err != nil || f.parts != nil {
					want = before
				}
				if !reflect.DeepEqual(have.Page(), want) {
					t.Fatalf("seed %d: %d services, want %d (%v)", seed, len(have.Page().Services), len(want.Services), err)
				}
			}
		})
	}
}

func TestLogForgetsRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Directory{Boot: "m"}
		for i := range 1000 {
			k := Key{KindService, fmt.Sprint(i)}
			d.Update(Items{k: {Service: &traffic.Backend{}}})
			d.Update(Items{k: {}})
			time.Sleep(keepRemoved / 10)
		}
		if part, err := d.ReadAfter(t.Context(), Cursor{Boot: "m", Seq: 1}); err != nil || !part.Whole || len(part.Items) > 0 || len(d.log) > 50 {
			t.Errorf("%+v, %v, with a log of %d", part, err, len(d.log))
		}
	})
}

func TestUnreadableDirectoryIsAWarning(t *testing.T) {
	for wait, want := range map[time.Duration]int{readWarning / 2: 0, 10 * readWarning: 1} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			f := &Follower{
				Log:    slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
				Select: func(...string) (string, error) { return "m", nil },
				Ask: func(context.Context, string, Request) (Part[Item], error) {
					return Part[Item]{}, errors.New("message too large")
				},
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			if err := f.Run(ctx); err != nil || strings.Count(log.String(), "manager m: message too large") != want {
				t.Errorf("after %v: %v, %s", wait, err, &log)
			}
		})
	}
}
