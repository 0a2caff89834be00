// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"satld/executor/internal/record"
)

// A damaged record is replaced by the previous one. A container without any readable record is shown
// as ended, and keeps its files.
func TestDamagedRecords(t *testing.T) {
	for _, c := range []struct {
		name      string
		now, last string // file contents; "": as written, "lost": no file
		state     State
	}{
		{"cut off", `{"Version":1,"ID":"a`, "", Running}, {"zeros", "\x00\x00", "", Running}, {"another's", `{"Version":1,"ID":"b"}`, "", Running},
		{"lost", "lost", "", Running}, {"both damaged", "{", "{", Exited}, {"damaged and lost", "{", "lost", Exited},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for _, s := range []State{Running, Paused} {
				if err := record.Save(dir, Record{ID: "a", State: s}); err != nil {
					t.Fatal(err)
				}
			}
			for path, data := range map[string]string{record.File(dir, "a"): c.now, record.OldFile(dir, "a"): c.last} {
				var err error
				switch data {
				case "":
				case "lost":
					err = os.Remove(path)
				default:
					err = os.WriteFile(path, []byte(data), 0o600)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			records, strays, damaged, err := record.LoadAll(dir)
			if err != nil || damaged == nil || len(strays) > 0 || len(records) != 1 || records[0].ID != "a" || records[0].State != c.state {
				t.Errorf("records %+v, strays %q, damaged %v, %v", records, strays, damaged, err)
			}
			if err := removeDir(dir, "a"); err != nil {
				t.Error(err)
			}
		})
	}
}

// After concurrent changes the file holds the last state.
func TestConcurrentSaves(t *testing.T) {
	s := &recordStore{dir: t.TempDir(), write: record.Save}
	c := newContainer(Record{ID: "a"})
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if err := s.update(c, func(r *Record) { r.Restarts++; r.Name = fmt.Sprint(r.Restarts) }); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	records, _, _, err := record.LoadAll(s.dir)
	if err != nil || len(records) != 1 || records[0].Restarts != 50 || records[0].Name != "50" {
		t.Errorf("records %+v, %v; want the last state", records, err)
	}
}
