// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/volume"
)

// Commands lock and unlock the data around each snapshot, also if the daemon is killed in between.
func TestCommandsAroundSnapshots(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("volume", "create", "--label", volume.LabelSchedule+"=hourly:2", "--label", volume.LabelBefore+"=echo locked >/data/state",
		"--label", volume.LabelAfter+"=echo open >/data/state", "db")
	d.Term()
	makeOld(t, filepath.Join(d.State, "volumes/db/volume.json")) // a new volume gets its first scheduled snapshot minutes later
	d.Start()
	d.Docker("run", "-d", "--name", "db", "-v", "db:/data", "app:1", "sleep", "1000")
	const db = "/satl/v1/volumes/db"
	var snap satl.VolumeSnapshot
	d.MustCall("POST", db+"/snapshots", satl.SnapshotVolume{Name: "one"}, &snap)
	live := filepath.Join(d.Docker("volume", "inspect", "--format", "{{.Mountpoint}}", "db"), "state")
	state := func() string {
		data, err := os.ReadFile(live)
		if err != nil {
			t.Error(err)
		}
		return strings.TrimSpace(string(data))
	}
	if now := state(); now != "open" {
		t.Errorf("after the snapshot, the data is %s", now)
	}
	if archive, err := d.Get(db + "/export?snapshot=one"); err != nil || !strings.Contains(string(archive), "\x00locked\n\x00") {
		t.Errorf("the data in the snapshot is not locked: %v", err)
	}
	harness.Eventually(t, 30*time.Second, "the scheduled snapshot", func() bool {
		var all []satl.VolumeSnapshot
		d.MustCall("GET", db+"/snapshots", nil, &all)
		return len(all) == 2 && (all[0].Schedule == "hourly" || all[1].Schedule == "hourly")
	})
	if shown := d.Docker("volume", "inspect", "--format", "{{.Status.Snapshots}}", "db"); shown != "2" {
		t.Errorf("inspect shows %s snapshots", shown)
	}

	d.MustCall("POST", db+"/update", satl.UpdateVolume{AddLabels: map[string]string{volume.LabelBefore: "echo is busy; exit 3"}}, nil)
	if status, answer := d.Call("POST", db+"/snapshots", satl.SnapshotVolume{}); status != 409 ||
		!strings.Contains(string(answer), "the command of label satl.volume.snapshots.before failed in container db: exit code 3: is busy") {
		t.Errorf("the command before the snapshot fails: %d %s", status, answer)
	}

	d.MustCall("POST", db+"/update", satl.UpdateVolume{AddLabels: map[string]string{volume.LabelBefore: "echo locked >/data/state; sleep 1000"}}, nil)
	exported := make(chan error)
	go func() {
		_, err := d.Get(db + "/export")
		exported <- err
	}()
	harness.Eventually(t, 30*time.Second, "the data is locked", func() bool { return state() == "locked" })
	d.Kill()
	if err := <-exported; err == nil {
		t.Error("the export succeeded")
	}
	d.Start()
	harness.Eventually(t, 30*time.Second, "the next daemon unlocks the data", func() bool { return state() == "open" })
	if processes := d.Docker("top", "db"); strings.Count(processes, "sleep 1000") != 1 {
		t.Errorf("the command before the snapshot still runs: %s", processes)
	}
	d.Docker("rm", "-f", "db")
}

// makeOld changes the record of a volume, as if it had been created long ago.
func makeOld(t *testing.T, path string) {
	t.Helper()
	record := map[string]any{}
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &record)
	}
	if err == nil {
		record["Created"] = time.Now().Add(-time.Hour)
		data, err = json.Marshal(record)
	}
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
