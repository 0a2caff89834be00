// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
)

// A container that cannot be removed, because its jail is dying or something is mounted in its root,
// does not delay the others. The error names it, and the next Purge removes it.
func TestPurgeContinuesAfterError(t *testing.T) {
	for _, c := range []struct {
		name, says string
		hold       func(b *bench, id string)
		free       func(b *bench, id string)
	}{
		{
			"dying jail", "still dying",
			func(b *bench, id string) { b.rt.dyingUntil = map[string]time.Time{id: time.Now().Add(time.Hour)} },
			func(b *bench, id string) { b.rt.dyingUntil[id] = time.Now() },
		},
		{
			"busy root", "still mounted there",
			func(b *bench, id string) {
				b.images.only, b.images.busy = id, func() error { return errors.New("still mounted there: /data") }
			},
			func(b *bench, _ string) { b.images.busy = nil },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, jails)
				var ids []string
				for _, name := range []string{"one", "two", "three"} {
					id, _, err := b.node.Create(t.Context(), CreateRequest{Name: name, Config: &container.Config{Image: "app:1"}})
					if err != nil {
						t.Fatal(err)
					}
					if err := b.node.Start(t.Context(), id); err != nil {
						t.Fatal(err)
					}
					ids = append(ids, id)
				}
				b.close()
				purge := func() (left []string, err error) {
					err = Purge(t.Context(), b.dir, b.rt, b.images, b.nets)
					records, readErr := os.ReadDir(filepath.Join(b.dir, "executor"))
					if readErr != nil {
						t.Fatal(readErr)
					}
					for _, r := range records {
						if r.IsDir() {
							left = append(left, r.Name())
						}
					}
					return left, err
				}
				c.hold(b, ids[0])
				left, err := purge()
				if err == nil || !strings.Contains(err.Error(), record.ShortID(ids[0])+": ") || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), record.ShortID(ids[1])) {
					t.Errorf("unexpected error %v", err)
				}
				if len(left) != 1 || left[0] != ids[0] {
					t.Errorf("containers left: %q, want only %s", left, ids[0])
				}
				for _, id := range ids[1:] {
					if b.j.at("detach "+id) < 0 {
						t.Errorf("the interfaces of %s were not removed", id)
					}
				}
				c.free(b, ids[0])
				if left, err := purge(); err != nil || len(left) > 0 {
					t.Errorf("after the next Purge: left %q, %v", left, err)
				}
			})
		})
	}
}

// If a record is of a later release, a root may belong to an unknown container
// and is kept.
func TestPurgeKeepsUnknownRoots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := created(t, b, nil)
		b.close()
		record := record.File(filepath.Join(b.dir, "executor"), id)
		if err := os.WriteFile(record, []byte(`{"Version":99}`), 0o600); err != nil {
			t.Fatal(err)
		}
		b.images.swept = false
		if err := Purge(t.Context(), b.dir, b.rt, b.images, b.nets); err == nil || !strings.Contains(err.Error(), id) {
			t.Errorf("unexpected error %v", err)
		}
		if b.images.swept {
			t.Error("roots were removed")
		}
	})
}
