// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
)

// A volume keeps its data, labels and options until it is removed, also across restarts.
func TestVolumeOutlivesDaemon(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	made := create(t, s, Spec{Name: "data", Labels: map[string]string{"a": "1"}}, "c1")
	write(t, "kept", made.Path, "file")
	if st, err := os.Stat(made.Path); err != nil || st.Mode().Perm() != 0o755 {
		t.Errorf("mode of the data: %v, %v", st.Mode(), err)
	}

	s = open(t, dir)
	v, created, err := s.Create(t.Context(), Spec{Name: "data", Labels: map[string]string{"b": "2"}}, "")
	if err != nil || created || !maps.Equal(v.Labels, made.Labels) || !v.Created.Equal(made.Created) || content(v.Path, "file") != "kept" {
		t.Errorf("after a restart: %+v, created %v, %v", v, created, err)
	}
	if err := s.Hold("data", "c2", false); err != nil {
		t.Fatal(err)
	}
	if err := s.Remove(t.Context(), "data"); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "volume is in use - [c2]") {
		t.Errorf("remove while in use: %v", err)
	}
	s.Release("data", "c2")
	if err := s.Remove(t.Context(), "data"); err != nil {
		t.Fatal(err)
	}
	if left := names(t, s.Dir()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	if _, err := s.Get("data"); !errdefs.IsNotFound(err) {
		t.Errorf("get after remove: %v", err)
	}
	if err := s.Hold("data", "c2", false); !errdefs.IsNotFound(err) {
		t.Errorf("hold after remove: %v", err)
	}
}

// What a killed daemon leaves is completed or undone by the next one.
func TestInterrupted(t *testing.T) {
	for name, tc := range map[string]struct {
		leave func(t *testing.T, path string)
		want  string // the data; "" if there is no volume
	}{
		"creation before the data": {func(t *testing.T, path string) { try(t, os.RemoveAll(path), os.Mkdir(path, 0o700)) }, ""},
		"creation before the record": {func(t *testing.T, path string) {
			try(t, os.Remove(filepath.Join(path, recordName)), os.Remove(filepath.Join(path, dataName, "file")))
		}, ""},
		"creation during the record": {func(t *testing.T, path string) { write(t, "{", path, recordName+".new") }, "kept"},
		"removal before the data":    {func(t *testing.T, path string) { try(t, markRemoving(path, true)) }, ""},
		"removal after the data": {func(t *testing.T, path string) {
			try(t, markRemoving(path, true), os.RemoveAll(filepath.Join(path, dataName)))
		}, ""},
		"a lost record": {func(t *testing.T, path string) { try(t, os.Remove(filepath.Join(path, recordName))) }, "kept"},
	} {
		dir := t.TempDir()
		s := open(t, dir)
		v := create(t, s, Spec{Name: "data"}, "")
		write(t, "kept", v.Path, "file")
		tc.leave(t, s.path("data"))
		s = open(t, dir)
		if _, err := s.Get("data"); (err == nil) != (tc.want != "") {
			t.Errorf("%s: %v", name, err)
		}
		if tc.want == "" {
			if left := names(t, s.Dir()); len(left) > 0 {
				t.Errorf("%s: left behind: %q", name, left)
			}
		} else if got := content(v.Path, "file"); got != tc.want {
			t.Errorf("%s: data %q, want %q", name, got, tc.want)
		}
		create(t, s, Spec{Name: "data"}, "") // the name can be used again
	}
}

func try(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// A volume whose record or data is damaged is not used as an empty one, and its data stays.
func TestDamagedVolume(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	v := create(t, s, Spec{Name: "data"}, "")
	write(t, "kept", v.Path, "file")
	write(t, `{"Vers`, s.path("data"), recordName)
	gone := create(t, s, Spec{Name: "gone"}, "")
	try(t, os.Remove(gone.Path))
	create(t, s, Spec{Name: "later"}, "")
	write(t, `{"Version":1,"Storage":"tape"}`, s.path("later"), recordName)

	s = open(t, dir)
	if _, err := s.Mount(t.Context(), "data", "c1"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "damaged record") {
		t.Errorf("mount with a damaged record: %v", err)
	}
	if _, err := s.Mount(t.Context(), "gone", "c1"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "restore it, or remove the volume") {
		t.Errorf("mount without data: %v", err)
	}
	if err := s.Check(t.Context(), "gone"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "restore it, or remove the volume") {
		t.Errorf("check without data: %v", err)
	}
	if _, err := s.Mount(t.Context(), "later", "c1"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "newer satld") {
		t.Errorf("mount with an unknown storage: %v", err)
	}
	if content(v.Path, "file") != "kept" {
		t.Error("data of the damaged volume is gone")
	}
	try(t, s.Remove(t.Context(), "gone"), s.Remove(t.Context(), "data"))
}

func TestNames(t *testing.T) {
	s := open(t, t.TempDir())
	for _, name := range []string{"../x", "x", ".x", "a/b", "a b", "-x", strings.Repeat("x", 256)} {
		if _, _, err := s.Create(t.Context(), Spec{Name: name}, ""); !errdefs.IsInvalidArgument(err) {
			t.Errorf("create %q: %v", name, err)
		}
	}
	if left := names(t, s.Dir()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	v := create(t, s, Spec{Labels: map[string]string{"a": "1"}}, "")
	if len(v.Name) != 64 || !v.Anonymous() || v.Labels["a"] != "1" {
		t.Errorf("anonymous volume: %+v", v)
	}
	if time.Since(v.Created) > time.Hour {
		t.Errorf("created %v", v.Created)
	}
}

func TestDeviceOptions(t *testing.T) {
	for _, tc := range []struct {
		system, options string // NAME=VALUE, separated by spaces
		want            string // the command, or the error
	}{
		{"linux", "type=tmpfs device=tmpfs o=size=1m,uid=5", "mount -t tmpfs -o size=1m,uid=5 tmpfs /data"},
		{"linux", "type=none device=/src o=bind", "mount -t none -o bind /src /data"},
		{"linux", "type=nfs device=:/export o=addr=192.0.2.1,rw", "mount -t nfs -o addr=192.0.2.1,rw :/export /data"},
		{"freebsd", "type=none device=/src o=bind,ro", "mount -t nullfs -o ro /src /data"},
		{"freebsd", "type=none device=/src o=bind", "mount -t nullfs /src /data"},
		{"freebsd", "type=tmpfs device=tmpfs o=size=1m", "mount -t tmpfs -o size=1m tmpfs /data"},
		{"freebsd", "type=ext4 device=/dev/sda", `volumes of type "ext4" are not supported on FreeBSD: use nfs, tmpfs, or a directory with o=bind`},
		{"linux", "type=tmpfs", `missing required option: "device"`},
		{"linux", "device=/src", `missing required option: "type"`},
		{"linux", "o=bind", `missing required option: "device"`},
		{"linux", "color=red", `invalid option: "color"`},
		{"linux", "size=lots", "invalid size: 'lots'"},
		{"linux", "type=tmpfs device=--help", `invalid volume option "--help"`},
	} {
		options := optionsOf(tc.options)
		_, err := parseOptions(options, tc.system)
		var argv []string
		if err == nil {
			argv, err = newDevice(options, tc.system, nil, nil).mountCommand("/data")
		}
		got := strings.Join(argv, " ")
		if err != nil {
			got = err.Error()
		}
		if got != tc.want {
			t.Errorf("%s %s: %s, want %s", tc.system, tc.options, got, tc.want)
		}
	}
}

// The copy of an image's directory in a volume is complete or missing.
func TestFill(t *testing.T) {
	source := t.TempDir()
	try(t, os.MkdirAll(filepath.Join(source, "sub"), 0o755), os.Chmod(source, 0o750))
	write(t, "one", source, "file")
	write(t, "two", source, "sub", ".wh.file") // not a whiteout here
	from := func() (string, error) { return source, nil }
	for name, leave := range map[string]func(t *testing.T, data string){
		"new": func(*testing.T, string) {},
		"interrupted copy": func(t *testing.T, data string) {
			try(t, os.Mkdir(filepath.Join(data, partialName), 0o700))
			write(t, "o", data, partialName, "file")
		},
		"interrupted move": func(t *testing.T, data string) {
			try(t, os.MkdirAll(filepath.Join(data, completeName, "sub"), 0o755))
			write(t, "one", data, "file")
			write(t, "two", data, completeName, "sub", ".wh.file")
			try(t, os.Chmod(filepath.Join(data, completeName), 0o750))
		},
	} {
		s := open(t, t.TempDir())
		v := create(t, s, Spec{Name: "data"}, "")
		leave(t, v.Path)
		if _, err := s.Mount(t.Context(), "data", "container"); err != nil {
			t.Fatal(err)
		}
		if name != "interrupted move" { // the container may have another image, and write to the volume
			try(t, s.Fill(t.Context(), "data", "", from))
		}
		st, err := os.Stat(v.Path)
		if err != nil || st.Mode().Perm() != 0o750 {
			t.Errorf("%s: mode %v, %v, want that of the image's directory", name, st.Mode(), err)
		}
		if got := names(t, v.Path); !slices.Equal(got, []string{"file", "sub"}) || content(v.Path, "file") != "one" || content(v.Path, "sub", ".wh.file") != "two" {
			t.Errorf("%s: volume has %q", name, got)
		}
		write(t, "own", v.Path, "file")
		try(t, s.Fill(t.Context(), "data", "", from))
		if content(v.Path, "file") != "own" {
			t.Errorf("%s: a volume with data was filled again", name)
		}
	}
}

// A container can create links in a volume that have the names of Fill's own directories.
func TestFillLeavesHostFiles(t *testing.T) {
	source := t.TempDir()
	write(t, "image", source, "file")
	for _, name := range []string{partialName, completeName} {
		host := t.TempDir()
		write(t, "secret", host, "shadow")
		s := open(t, t.TempDir())
		v := create(t, s, Spec{Name: "data"}, "")
		try(t, os.Symlink(host, filepath.Join(v.Path, name)))
		if err := s.Fill(t.Context(), "data", "", func() (string, error) { return source, nil }); err != nil {
			t.Error(err)
		}
		if got := names(t, v.Path); !slices.Equal(got, []string{name}) || !slices.Equal(names(t, host), []string{"shadow"}) {
			t.Errorf("%s as a link: the volume has %q, the host's directory %q", name, got, names(t, host))
		}
	}
	// The link appears after the check.
	host, dir := t.TempDir(), t.TempDir()
	write(t, "secret", host, "shadow")
	try(t, os.Symlink(host, filepath.Join(dir, completeName)))
	if err := fill(t.Context(), dir, source, properties{uid: -1, gid: -1}); err == nil || !slices.Equal(names(t, host), []string{"shadow"}) {
		t.Errorf("moved the host's files: %v", err)
	}
}
