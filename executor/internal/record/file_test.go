// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
)

// shown formats mounts for comparison: "volume data /data rw z".
func shown(mounts []mounts.MountPoint) string {
	var list []string
	for _, m := range mounts {
		name, access := m.Source, "ro"
		if m.Type == mount.TypeVolume {
			name = m.Name
		}
		if m.Anonymous {
			name = "anonymous"
		}
		if m.RW {
			access = "rw"
		}
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", m.Type, name, m.Destination, access, m.Mode)))
	}
	return strings.Join(list, ", ")
}

// The record of an older daemon has no list of mounts: they are those of the request.
func TestMountsOfOlderRecord(t *testing.T) {
	dir := t.TempDir()
	host := &container.HostConfig{
		Binds:  []string{"/missing:/a:ro"},
		Mounts: []mount.Mount{{Type: mount.TypeBind, Source: "/missing", Target: "/b"}, {Type: mount.TypeTmpfs, Target: "/c"}},
	}
	if err := Save(dir, Record{ID: "old", Config: &container.Config{}, HostConfig: host}); err != nil {
		t.Fatal(err)
	}
	r, damage, err := Load(dir, "old")
	if err != nil || damage != nil {
		t.Fatal(err, damage)
	}
	if got, want := shown(r.Mounts), "bind /missing /a ro ro, bind /missing /b rw, tmpfs  /c rw"; got != want {
		t.Errorf("mounts %s, want %s", got, want)
	}
}

// Records of version 1 have the networks in separate fields.
func TestOldNetworks(t *testing.T) {
	dir, id := t.TempDir(), "c1"
	old, err := json.Marshal(map[string]any{
		"Version": 1, "ID": id, "NetworkIDs": []string{"a", "in"}, "Aliases": map[string][]string{"a": {"www"}},
		"Addrs": map[string]string{"a": "10.89.0.3", "in": "10.89.16.3"}, "IngressID": "in",
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, id), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(File(dir, id), old, 0o600); err != nil {
		t.Fatal(err)
	}
	r, damage, err := Load(dir, id)
	want := []Endpoint{
		{NetworkID: "a", Aliases: []string{"www"}, Addr: netip.MustParseAddr("10.89.0.3")},
		{NetworkID: "in", Addr: netip.MustParseAddr("10.89.16.3"), Ingress: true},
	}
	if err != nil || damage != nil || !reflect.DeepEqual(r.Endpoints, want) {
		t.Errorf("got %+v, %v, %v; want %+v", r.Endpoints, damage, err, want)
	}
}

// Records of 0.7.0 only say whether the task has the preset.
func TestOldLevel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record.json")
	for stored, want := range map[string]policy.Level{`"Preset":true`: policy.Full, `"Preset":false`: policy.Specification} {
		if err := os.WriteFile(path, []byte(`{"Version":1,"ID":"c1",`+stored+`}`), 0o600); err != nil {
			t.Fatal(err)
		}
		if r, err := readRecord(path, "c1"); err != nil || r.Level != want {
			t.Errorf("%s: got level %v, %v; want %v", stored, r.Level, err, want)
		}
	}
}

// The findings were fields of the record itself, and keep their names.
func TestStoredFindings(t *testing.T) {
	const stored = `{"FastestPass":5,"Advisory":{"Finding":2},"Struggled":true,"Live":{"Reason":"r","Waived":true},"Ready":{"Pending":true},
		"Failing":"f","InPenalty":true,"LostPort":80,"Load":1,"Overload":1,"Closed":{"Some":true},"Sockets":1,"NoListener":true}`
	want := taskhealth.Findings{
		FastestPass: 5, Advisory: advisory.State{Finding: advisory.Answers}, Struggled: true,
		Live: taskhealth.Verdict{Reason: "r", Waived: true}, Ready: taskhealth.Verdict{Pending: true},
		Failing: "f", InPenalty: true, LostPort: 80, Load: condition.Stalled, Overload: condition.ProbeTimesOut,
		Closed: &condition.Ports{Some: true}, Sockets: taskhealth.SocketsCompared, NoListener: true,
	}
	var r Record
	if err := json.Unmarshal([]byte(stored), &r); err != nil || !reflect.DeepEqual(r.Findings, want) {
		t.Errorf("got %+v, %v", r.Findings, err)
	}
}
