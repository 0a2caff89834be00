// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	volumetypes "github.com/docker/docker/api/types/volume"

	"satld/volume"
)

// withVolumes adds three volumes: data, in use by the container c1, logs, and an anonymous one.
// It returns the name of the last.
func withVolumes(t *testing.T, f *fixture) string {
	t.Helper()
	var anonymous string
	for _, v := range []struct {
		spec volume.Spec
		user string
	}{
		{volume.Spec{Name: "data", Labels: map[string]string{"tier": "back"}}, "c1"}, {volume.Spec{Name: "logs"}, ""}, {volume.Spec{}, ""},
	} {
		made, _, err := f.volumes.Create(t.Context(), v.spec, v.user)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(made.Path, "file"), []byte("12345"), 0o600); err != nil {
			t.Fatal(err)
		}
		anonymous = made.Name
	}
	return anonymous
}

func TestVolumes(t *testing.T) {
	f := newFixture(t)
	var made volumetypes.Volume
	body := f.must(t, 201, "POST", "/v1.51/volumes/create", `{"Name":"db","Driver":"local","Labels":{"a":"1"}}`)
	if err := json.Unmarshal([]byte(body), &made); err != nil {
		t.Fatal(err)
	}
	if created, err := time.Parse(time.RFC3339, made.CreatedAt); err != nil || time.Since(created) > time.Hour || made.Name != "db" ||
		made.Driver != "local" || made.Scope != "local" || made.Labels["a"] != "1" || !strings.HasSuffix(made.Mountpoint, "/volumes/db/_data") {
		t.Errorf("created %s", body)
	}
	if same := f.must(t, 200, "GET", "/v1.51/volumes/db", ""); same != body {
		t.Errorf("inspect: %s, want %s", same, body)
	}
	if again := f.must(t, 201, "POST", "/v1.51/volumes/create", `{"Name":"db"}`); again != body {
		t.Errorf("a second creation returns %s, want the existing volume", again)
	}
	f.must(t, 201, "POST", "/volumes/create", `{"Name":"limited","DriverOpts":{"size":"0","mode":"0700"}}`)
	f.must(t, 201, "POST", "/volumes/create", `{"Name":"limited","DriverOpts":{"size":"0g"}}`)
	if body := f.must(t, 201, "POST", "/v1.51/volumes/create", `{}`); !strings.Contains(body, `"com.docker.volume.anonymous":""`) {
		t.Errorf("no name: %s", body)
	}
	for _, c := range []struct {
		status                   int
		says, method, path, body string
	}{
		{400, `create ../x: "../x" includes invalid characters for a local volume name`, "POST", "/volumes/create", `{"Name":"../x"}`},
		{400, "volume name is too short", "POST", "/volumes/create", `{"Name":"x"}`},
		{400, `create x1: invalid option: "color"`, "POST", "/volumes/create", `{"Name":"x1","DriverOpts":{"color":"red"}}`},
		{400, "create x1: quota size requested but no quota support", "POST", "/volumes/create", `{"Name":"x1","DriverOpts":{"size":"1G"}}`},
		{409, "create db: the volume exists with other options (size is not set): to change it, run `satl volume update --opt size=1G db`",
			"POST", "/volumes/create", `{"Name":"db","DriverOpts":{"size":"1G"}}`},
		{409, "other options (mode is 0700, not 0750; size is 0, not 1G): choose another name", "POST", "/volumes/create", `{"Name":"limited","DriverOpts":{"size":"1G","mode":"0750"}}`},
		{404, `plugin "nfs" not found`, "POST", "/volumes/create", `{"Name":"x1","Driver":"nfs"}`},
		{501, "cluster volumes", "POST", "/volumes/create", `{"Name":"x1","ClusterVolumeSpec":{}}`},
		{404, "get none: no such volume", "GET", "/volumes/none", ""},
		{404, "get none: no such volume", "DELETE", "/volumes/none", ""},
		{404, "no such volume", "PUT", "/volumes/none", ""},
		{501, "cluster volumes", "PUT", "/volumes/db", ""},
	} {
		f.refused(t, c.status, c.says, c.method, c.path, c.body)
	}
	f.must(t, 204, "DELETE", "/volumes/none?force=1", "")
	f.must(t, 204, "DELETE", "/volumes/db", "")
	f.refused(t, 404, "no such volume", "GET", "/volumes/db", "")
}

func TestVolumeList(t *testing.T) {
	f := newFixture(t)
	anonymous := withVolumes(t, f)
	for filter, want := range map[string][]string{
		``: {"data", "logs", anonymous}, `{"dangling":["true"]}`: {"logs", anonymous}, `{"dangling":["0"]}`: {"data"},
		`{"label":["tier=back"]}`: {"data"}, `{"name":["og"]}`: {"logs"}, `{"driver":["nfs"]}`: nil,
	} {
		var list volumetypes.ListResponse
		if err := json.Unmarshal([]byte(f.must(t, 200, "GET", "/volumes?filters="+filter, "")), &list); err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, v := range list.Volumes {
			names = append(names, v.Name)
		}
		slices.Sort(want)
		if !slices.Equal(names, want) {
			t.Errorf("filters %s: %q, want %q", filter, names, want)
		}
	}
	f.refused(t, 400, "invalid filter 'x'", "GET", `/volumes?filters={"x":["y"]}`, "")
	f.refused(t, 400, "dangling", "GET", `/volumes?filters={"dangling":["perhaps"]}`, "")
	f.refused(t, 409, "remove data: volume is in use - [c1]", "DELETE", "/volumes/data?force=1", "")
	if body := f.must(t, 200, "GET", "/v1.51/system/df?type=volume", ""); strings.Count(body, `"UsageData":{"RefCount":1,"Size":5}`) != 1 ||
		strings.Count(body, `"UsageData":{"RefCount":0,"Size":5}`) != 2 {
		t.Errorf("disk usage: %s", body)
	}
}

// Unused volumes are pruned, and only anonymous ones by default.
func TestVolumePrune(t *testing.T) {
	f := newFixture(t)
	anonymous := withVolumes(t, f)
	f.cluster.needed = map[string]string{"logs": "shop_db.1"} // which is about to start
	f.refused(t, 409, "needed by task shop_db.1", "DELETE", "/volumes/logs", "")
	if body := f.must(t, 200, "POST", `/v1.41/volumes/prune?filters={"label!":["com.docker.volume.anonymous"]}`, ""); strings.Contains(body, "logs") {
		t.Errorf("the volume of a task was pruned: %s", body)
	}
	f.cluster.needed = nil
	_, live, cancel := f.events.Subscribe(time.Time{})
	defer cancel()
	for _, c := range []struct{ path, want string }{
		{`/v1.51/volumes/prune?filters={"label":["x"]}`, `{"VolumesDeleted":[],"SpaceReclaimed":0}`},
		{`/v1.51/volumes/prune`, `{"VolumesDeleted":["` + anonymous + `"],"SpaceReclaimed":5}`},
		{`/v1.51/volumes/prune?filters={"all":["false"]}`, `{"VolumesDeleted":[],"SpaceReclaimed":0}`},
		{`/v1.41/volumes/prune?filters={"label!":["none"]}`, `{"VolumesDeleted":["logs"],"SpaceReclaimed":5}`},
		{`/v1.51/volumes/prune?filters={"all":["true"]}`, `{"VolumesDeleted":[],"SpaceReclaimed":0}`},
	} {
		if body := f.must(t, 200, "POST", c.path, ""); strings.TrimSpace(body) != c.want {
			t.Errorf("%s: %s, want %s", c.path, body, c.want)
		}
	}
	for _, want := range []string{"prune", "destroy"} {
		if m := <-live; string(m.Action) != want || m.Type != "volume" {
			t.Errorf("event %s %s, want %s", m.Type, m.Action, want)
		}
	}
}
