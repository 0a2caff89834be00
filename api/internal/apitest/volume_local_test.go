// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/executor"
	"satld/internal/model/volumeapi"
	"satld/test/testutil"
	"satld/volume"
)

// localFixture is a fixture that serves only the volumes of its node. Volume data has a file.
func localFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.Server = httptest.NewServer(f.server.NodeAPI())
	t.Cleanup(f.Server.Close)
	v, _, err := f.volumes.Create(t.Context(), volume.Spec{Name: "data", Labels: map[string]string{"tier": "back"}}, "c1")
	if err == nil {
		err = os.WriteFile(filepath.Join(v.Path, "file"), []byte("12345"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// getJSON sends a request and decodes the response.
func getJSON[T any](t *testing.T, f *fixture, status int, method, path, body string) (out T) {
	t.Helper()
	if err := json.Unmarshal([]byte(f.must(t, status, method, path, body)), &out); err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return out
}

func TestLocalVolumes(t *testing.T) {
	f := localFixture(t)
	f.containers.get = func(id string) (executor.Snapshot, error) {
		return executor.Snapshot{ID: id, Name: "db.1.xyz", Aliases: []string{"db.1"}, TaskID: "xyz", State: executor.Running}, nil
	}
	const data = "/satl/v1/volumes/data"
	if list := f.must(t, 200, "GET", data+"/snapshots", ""); strings.TrimSpace(list) != "[]" {
		t.Errorf("no snapshots: %s", list)
	}
	first := getJSON[satl.VolumeSnapshot](t, f, 201, "POST", data+"/snapshots", `{"Name":"first"}`)
	if first.Name != "first" || time.Since(first.Created) > time.Hour {
		t.Errorf("snapshot %+v", first)
	}
	second := getJSON[satl.VolumeSnapshot](t, f, 201, "POST", data+"/snapshots", `{}`)
	if list := getJSON[[]satl.VolumeSnapshot](t, f, 200, "GET", data+"/snapshots", ""); len(list) != 2 || list[1].Name != second.Name {
		t.Errorf("snapshots %+v", list)
	}
	list := getJSON[[]volumeapi.Volume](t, f, 200, "GET", "/satl/v1/volumes", "")
	if len(list) != 1 || list[0].Name != "data" || list[0].Storage != "directory" || list[0].Size != 5 || list[0].Snapshots != 2 ||
		!strings.Contains(list[0].Mountpoint, "/data") || list[0].Last == nil || !list[0].Last.Equal(second.Created) || list[0].Labels["tier"] != "back" ||
		len(list[0].Users) != 1 || list[0].Users[0] != (volumeapi.VolumeUser{ID: "c1", Name: "db.1", TaskID: "xyz", Running: true}) {
		t.Errorf("list %+v", list)
	}
	f.must(t, 204, "DELETE", data+"/snapshots/"+second.Name, "")
	updated := getJSON[volumeapi.Volume](t, f, 200, "POST", data+"/update", `{"AddLabels":{"satl.volume.snapshots":"hourly:2"},"RemoveLabels":["tier"]}`)
	if len(updated.Labels) != 1 || updated.Labels[volume.LabelSchedule] != "hourly:2" {
		t.Errorf("updated %+v", updated)
	}
	if updated := getJSON[volumeapi.Volume](t, f, 200, "POST", data+"/update", `{"Options":{"size":"0"}}`); updated.Options["size"] != "0" || len(updated.Labels) != 1 {
		t.Errorf("updated %+v", updated)
	}
	if clone := getJSON[volumeapi.Volume](t, f, 201, "POST", data+"/clone", `{"Name":"copy","Snapshot":"first"}`); clone.Name != "copy" {
		t.Errorf("clone %+v", clone)
	}
	for _, c := range []struct {
		status                   int
		says, method, path, body string
	}{
		{404, "no such volume", "GET", "/satl/v1/volumes/none/snapshots", ""},
		{404, "no such volume", "POST", "/satl/v1/volumes/none/snapshots", "{}"},
		{404, "no such volume", "GET", "/satl/v1/volumes/none/export", ""},
		{404, "no such volume", "POST", "/satl/v1/volumes/none/update", "{}"},
		{404, "no snapshot none", "DELETE", data + "/snapshots/none", ""},
		{404, "no snapshot none", "GET", data + "/export?snapshot=none", ""},
		{409, "there is a snapshot first already", "POST", data + "/snapshots", `{"Name":"first"}`},
		{400, "invalid name", "POST", data + "/snapshots", `{"Name":"a/b"}`},
		{400, "a name for the new volume is required", "POST", data + "/clone", "{}"},
		{409, "there is a volume with that name", "POST", data + "/clone", `{"Name":"copy"}`},
		{400, "such as hourly:24,daily:7", "POST", data + "/update", `{"AddLabels":{"satl.volume.snapshots":"often"}}`},
		{400, "such as hourly:24,daily:7", "POST", data + "/update", `{"AddLabels":{"satl.volume.snapshots":"often"},"Options":{"size":"0g"}}`},
		{400, "option owner cannot be changed", "POST", data + "/update", `{"Options":{"owner":"5"}}`},
		{409, "there is a volume with that name", "POST", data + "/import", ""},
		{400, "such as hourly:24,daily:7", "POST", "/satl/v1/volumes/new/import?label=satl.volume.snapshots=often", ""},
	} {
		f.refused(t, c.status, c.says, c.method, c.path, c.body)
	}
}

// TestVolumeTrouble checks that the list, Docker's inspect and a refused removal say what is wrong.
func TestVolumeTrouble(t *testing.T) {
	f := newFixture(t)
	f.containers.get = func(id string) (executor.Snapshot, error) {
		return executor.Snapshot{ID: id, Name: "name-of-" + id}, nil
	}
	for _, name := range []string{"gone", "late"} {
		v, _, err := f.volumes.Create(t.Context(), volume.Spec{Name: name, Labels: map[string]string{volume.LabelSchedule: "daily:7"}}, "c1")
		if err == nil && name == "gone" {
			err = os.Remove(v.Path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	f.volumes.SetScheduleError("late", errors.New("no space left"))
	list := getJSON[[]volumeapi.Volume](t, f, 200, "GET", "/satl/v1/volumes", "")
	if len(list) != 2 || !strings.Contains(list[0].Problem, "_data is missing: restore it") || list[0].Size != -1 ||
		list[1].Problem != "" || !slices.Equal(list[1].Warnings, []string{"the last scheduled snapshot failed: no space left"}) {
		t.Errorf("list %+v", list)
	}
	if body := f.must(t, 200, "GET", "/volumes/gone", ""); !strings.Contains(body, `"Status":{"Problem":"the directory `) {
		t.Errorf("inspect: %s", body)
	}
	f.refused(t, 409, "remove late: volume is in use - [c1] (name-of-c1)", "DELETE", "/volumes/late", "")
	f.volumes.SetScheduleError("late", nil)
	if list := getJSON[[]volumeapi.Volume](t, f, 200, "GET", "/satl/v1/volumes", ""); len(list) != 2 || len(list[1].Warnings) != 0 {
		t.Errorf("after a successful snapshot: %+v", list)
	}
}

// Another volume can be made from an export. One that is cut off makes none.
func TestVolumeArchive(t *testing.T) {
	f := localFixture(t)
	resp, err := f.Client().Get(f.URL + "/satl/v1/volumes/data/export")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	archive, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "application/x-tar" {
		t.Fatalf("export: %s, %v, %v", resp.Status, resp.Header, err)
	}
	names := ""
	for in := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		names += h.Name + " "
	}
	if names != "./ ./file " {
		t.Errorf("archive with %s", names)
	}
	f.must(t, 201, "POST", "/satl/v1/volumes/copy/import?label=a=b=c&label=d", string(archive))
	v, err := f.volumes.Get("copy")
	if err != nil {
		t.Fatal(err)
	}
	if content, err := os.ReadFile(filepath.Join(v.Path, "file")); err != nil || string(content) != "12345" || v.Labels["a"] != "b=c" || len(v.Labels) != 2 {
		t.Errorf("imported %q, %v, labels %q", content, err, v.Labels)
	}

	f.refused(t, 400, "", "POST", "/satl/v1/volumes/part/import", string(archive[:600]))
	body, client := io.Pipe()
	sent := make(chan error)
	go func() {
		r, err := http.NewRequestWithContext(t.Context(), "POST", f.URL+"/satl/v1/volumes/left/import", body)
		if err == nil {
			_, err = f.Client().Do(r) //nolint:bodyclose // there is no response
		}
		sent <- err
	}()
	if _, err := client.Write(archive[:600]); err != nil {
		t.Fatal(err)
	}
	client.CloseWithError(errors.New("interrupted"))
	if err := <-sent; err == nil {
		t.Error("the request was not interrupted")
	}
	for begun := time.Now(); ; testutil.Pause(time.Now()) {
		entries, err := filepath.Glob(filepath.Join(f.volumes.Dir(), "[^_]*"))
		if err == nil && len(entries) == 2 {
			break
		}
		if testutil.Expired(begun, 10*time.Second) {
			t.Fatalf("an interrupted import left something: %v, %v", entries, err)
		}
	}
}

// An export that fails in the middle does not look complete.
func TestAbortedExport(t *testing.T) {
	f := localFixture(t)
	v, err := f.volumes.Get("data")
	if err != nil {
		t.Fatal(err)
	}
	big, err := os.Create(filepath.Join(v.Path, "big"))
	if err == nil {
		err = errors.Join(big.Truncate(1<<30), big.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	resp, err := f.Client().Get(f.URL + "/satl/v1/volumes/data/export")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.CopyN(io.Discard, resp.Body, 4096); err != nil {
		t.Fatal(err)
	}
	if _, err := f.volumes.Mount(t.Context(), "data", "c1"); err != nil { // takes precedence over the export
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, resp.Body); err == nil {
		t.Error("the export seems complete")
	}
}
