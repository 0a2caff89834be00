// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

func TestRecordsRoundTrip(t *testing.T) {
	dir := t.TempDir()
	want := Record{ID: "a1", Name: "web.1.x", TaskID: "x", State: Running, Started: time.Unix(5, 6).UTC(), Config: &container.Config{Image: "app:1"}}
	if err := Save(dir, want); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "stray"), 0o700); err != nil {
		t.Fatal(err)
	}
	records, strays, damaged, err := LoadAll(dir)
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

func TestRecordOfANewerDaemonIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := Save(dir, Record{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(File(dir, "a"), []byte(`{"Version":99,"ID":"a"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := LoadAll(dir); err == nil {
		t.Error("a record that this daemon cannot understand was accepted")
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
