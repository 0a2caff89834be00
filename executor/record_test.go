// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

func TestRecordsRoundTrip(t *testing.T) {
	dir := t.TempDir()
	want := Record{ID: "a1", Name: "web.1.x", TaskID: "x", State: Running, Started: time.Unix(5, 6).UTC(), Config: &container.Config{Image: "app:1"}}
	if err := saveRecord(dir, want); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "stray"), 0o700); err != nil {
		t.Fatal(err)
	}
	records, strays, damaged, err := loadRecords(dir)
	if err != nil || damaged != nil {
		t.Fatal(err, damaged)
	}
	if len(records) != 1 || records[0].Name != want.Name || !records[0].Started.Equal(want.Started) || records[0].State != Running {
		t.Errorf("wrong records %+v", records)
	}
	if !slices.Equal(strays, []string{"stray"}) {
		t.Errorf("strays %q, want the unknown container", strays)
	}
}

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
				if err := saveRecord(dir, Record{ID: "a", State: s}); err != nil {
					t.Fatal(err)
				}
			}
			for path, data := range map[string]string{recordFile(dir, "a"): c.now, oldRecord(dir, "a"): c.last} {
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
			records, strays, damaged, err := loadRecords(dir)
			if err != nil || damaged == nil || len(strays) > 0 || len(records) != 1 || records[0].ID != "a" || records[0].State != c.state {
				t.Errorf("records %+v, strays %q, damaged %v, %v", records, strays, damaged, err)
			}
			if err := removeDir(dir, "a"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRecordOfANewerDaemonIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := saveRecord(dir, Record{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(recordFile(dir, "a"), []byte(`{"Version":99,"ID":"a"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := loadRecords(dir); err == nil {
		t.Error("a record that this daemon cannot understand was accepted")
	}
}

// After concurrent changes the file holds the last state.
func TestConcurrentSaves(t *testing.T) {
	s := &recordStore{dir: t.TempDir(), write: saveRecord}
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
	records, _, _, err := loadRecords(s.dir)
	if err != nil || len(records) != 1 || records[0].Restarts != 50 || records[0].Name != "50" {
		t.Errorf("records %+v, %v; want the last state", records, err)
	}
}

// Fields that were renamed keep their names on disk.
func TestRenamedFields(t *testing.T) {
	var r Record
	if err := json.Unmarshal([]byte(`{"InTurn":true,"NotReady":true}`), &r); err != nil || !r.ReplaceLimited || !r.NotReadyNames {
		t.Errorf("read as %+v, %v", r, err)
	}
}

// TestStatesAdvance covers every pair of states.
func TestStatesAdvance(t *testing.T) {
	all := []State{Created, Running, Paused, Exited, Removing, Dead}
	for from, may := range map[State]string{ // one column per state, in order
		Created:  "yy.yy.",
		Running:  ".yyy..",
		Paused:   ".yyy..",
		Exited:   ".y.yy.",
		Removing: "....yy",
		Dead:     "....yy",
	} {
		for i, to := range all {
			got, err := from.Advance(to)
			if want := may[i] == 'y'; (err == nil) != want || want && got != to || !want && got != from {
				t.Errorf("%s to %s: state is now %s, %v", from, to, got, err)
			}
		}
	}
}
