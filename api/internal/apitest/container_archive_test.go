// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/internal/host/fstree"
)

func TestArchive(t *testing.T) {
	f := newFixture(t)
	file := container.PathStat{Name: "passwd", Size: 3, Mode: 0o644}
	f.containers.fakeFiles = fakeFiles{
		stat: func(path string) (container.PathStat, error) {
			if path != "/etc/passwd" {
				return container.PathStat{}, noContainer("x")
			}
			return file, nil
		},
		archive: func(_ string, w io.Writer) error {
			_, err := io.WriteString(w, "tar")
			return err
		},
	}
	for _, c := range []struct{ method, want string }{{"HEAD", ""}, {"GET", "tar"}} {
		code, header, body := f.do(t, c.method, "/containers/web/archive?path=/etc/passwd", "")
		raw, err := base64.StdEncoding.DecodeString(header.Get("X-Docker-Container-Path-Stat"))
		var stat container.PathStat
		if err == nil {
			err = json.Unmarshal(raw, &stat)
		}
		if code != http.StatusOK || err != nil || !reflect.DeepEqual(stat, file) || body != c.want {
			t.Errorf("%s: status %d, stat %+v %v, body %q", c.method, code, stat, err, body)
		}
	}
	if code, header, body := f.do(t, "GET", "/containers/web/archive?path=/nope", ""); code != http.StatusNotFound || header.Get("Content-Type") != "application/json" {
		t.Errorf("missing file: status %d, %v: %s", code, header, body)
	}
	for _, method := range []string{"HEAD", "GET", "PUT"} {
		if code, _, _ := f.do(t, method, "/containers/web/archive", ""); code != http.StatusBadRequest {
			t.Errorf("%s without a path: status %d", method, code)
		}
	}
	if code, header, body := f.do(t, "GET", "/containers/web/export", ""); code != http.StatusOK || body != "tar" || header.Get("Content-Type") != "application/octet-stream" {
		t.Errorf("export: status %d, %v, %q", code, header, body)
	}
}

func TestExtract(t *testing.T) {
	f := newFixture(t)
	var got string
	var options executor.CopyOptions
	f.containers.extract = func(path string, archive io.Reader, o executor.CopyOptions) error {
		data, err := io.ReadAll(archive)
		got, options = path+" "+string(data), o
		return err
	}
	code, _, body := f.do(t, "PUT", "/containers/web/archive?path=/tmp&noOverwriteDirNonDir=true&copyUIDGID=1", "tar")
	if want := (executor.CopyOptions{KeepKinds: true, SetOwner: true}); code != http.StatusOK || body != "" || got != "/tmp tar" || options != want {
		t.Errorf("status %d %q: extracted %q with %+v", code, body, got, options)
	}
	f.containers.extract = func(string, io.Reader, executor.CopyOptions) error {
		return errors.New("container rootfs is marked read-only")
	}
	if code, _, body := f.do(t, "PUT", "/containers/web/archive?path=/tmp", "tar"); code != http.StatusInternalServerError || !strings.Contains(body, "marked read-only") {
		t.Errorf("status %d: %s", code, body)
	}
}

func TestChanges(t *testing.T) {
	f := newFixture(t)
	f.containers.stat = func(string) (container.PathStat, error) { return container.PathStat{Mode: fs.ModeDir}, nil }
	if code, _, body := f.do(t, "GET", "/containers/web/changes", ""); code != http.StatusOK || strings.TrimSpace(body) != "null" {
		t.Errorf("no changes: status %d: %s", code, body)
	}
	f.containers.changed = []fstree.Change{{Path: "/a", Kind: fstree.Modified}, {Path: "/a/b", Kind: fstree.Added}, {Path: "/c", Kind: fstree.Deleted}}
	_, _, body := f.do(t, "GET", "/containers/web/changes", "")
	if want := `[{"Kind":0,"Path":"/a"},{"Kind":1,"Path":"/a/b"},{"Kind":2,"Path":"/c"}]`; strings.TrimSpace(body) != want {
		t.Errorf("got %s, want %s", body, want)
	}
}

func TestCommit(t *testing.T) {
	f := newFixture(t)
	var got executor.CommitRequest
	f.containers.commit = func(req executor.CommitRequest) (string, error) {
		got = req
		return "sha256:1", nil
	}
	code, _, body := f.do(t, "POST", "/commit?container=web&repo=a/b&tag=2&author=me&comment=why&changes=CMD+x&changes=USER+y&pause=0", `{"User":"z"}`)
	want := executor.CommitRequest{Ref: "a/b:2", Author: "me", Comment: "why", Changes: []string{"CMD x", "USER y"}, Config: &container.Config{User: "z"}}
	if code != http.StatusCreated || strings.TrimSpace(body) != `{"Id":"sha256:1"}` || !reflect.DeepEqual(got, want) {
		t.Errorf("status %d %s: %+v, want %+v", code, body, got, want)
	}
	if f.do(t, "POST", "/commit?container=web", "null"); !got.Pause || got.Ref != "" {
		t.Errorf("by default: %+v", got)
	}
	if code, _, body := f.do(t, "POST", "/commit?container=web&repo=UPPER", "null"); code != http.StatusBadRequest {
		t.Errorf("invalid name: status %d: %s", code, body)
	}
}
