// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"satld/test/testutil"

	"golang.org/x/sys/unix"
)

// Other users have no access below the state directory, with any umask, and even if an
// earlier version gave them access. The directories above it stay accessible.
func TestStateIsPrivate(t *testing.T) {
	defer unix.Umask(unix.Umask(0))
	for name, made := range map[string][]string{
		"new":     nil,
		"upgrade": {"containers/a/rootfs/bin", "images/layers/b", "images/configs", "certificates", "raft"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "above", "state")
			for _, d := range made {
				if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			unlock, err := openState(t.Context(), dir, slog.Default())
			if err != nil {
				t.Fatal(err)
			}
			defer unlock()
			for path, want := range map[string]fs.FileMode{
				"..": 0o755, ".": 0o700, "containers": 0o700, "containers/a": 0o700, "containers/a/rootfs": 0o755,
				"images": 0o700, "images/layers": 0o700, "images/configs": 0o700, "certificates": 0o700, "raft": 0o700,
			} {
				st, err := os.Stat(filepath.Join(dir, path))
				if made == nil && path != "." && path != ".." {
					continue
				}
				if err != nil || st.Mode().Perm() != want {
					t.Errorf("%s: %v, %v, want %v", path, st.Mode(), err, want)
				}
			}
		})
	}
}

func TestStateOfNewerRelease(t *testing.T) {
	dir := t.TempDir()
	unlock, err := openState(t.Context(), dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	if format, err := readFormat(dir); format != (formatRecord{stateFormat, version}) {
		t.Errorf("a new directory has format %v, %v", format, err)
	}
	for record, want := range map[string]string{`{"format":99,"version":"9.0","more":1}`: `written by a newer satld: it has format 99, of version "9.0"`, `{"for`: "is damaged"} {
		dir := t.TempDir()
		if err := os.WriteFile(formatPath(dir), []byte(record), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := openState(t.Context(), dir, slog.Default()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", record, err)
		}
		if files, err := os.ReadDir(dir); len(files) != 1 {
			t.Errorf("%s: the directory has %v, %v", record, files, err)
		}
	}
}

// mounted mounts an empty file system at dir until undo is called or the test ends.
func mounted(t *testing.T, dir string) (undo func()) {
	t.Helper()
	if !testutil.Privileged() || runtime.GOOS != "linux" {
		t.Skip("SKIPPED: needs root on Linux")
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v: %s", err, out)
	}
	undo = sync.OnceFunc(func() {
		if out, err := exec.Command("umount", dir).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	t.Cleanup(undo)
	return undo
}

// A daemon does not start if a file system, mounted at the state directory or above it,
// hides an older state. It then changes nothing. A file system that hides nothing is fine.
func TestHiddenState(t *testing.T) {
	above := t.TempDir()
	dir := filepath.Join(above, "state")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	open := func() error {
		unlock, err := openState(t.Context(), dir, slog.Default())
		if err == nil {
			unlock()
		}
		return err
	}
	undo := mounted(t, dir)
	if err := open(); err != nil {
		t.Errorf("a new file system over an empty directory: %v", err)
	}
	undo()
	if err := os.Mkdir(filepath.Join(dir, "images"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, point := range []string{dir, above} {
		undo := mounted(t, point)
		if err := open(); err == nil || !strings.Contains(err.Error(), "the file system mounted at "+point) {
			t.Errorf("hidden below %s: %v", point, err)
		}
		if made, err := os.ReadDir(point); err != nil || len(made) > 0 {
			t.Errorf("created %v, %v", made, err)
		}
		undo()
	}
	if err := open(); err != nil {
		t.Errorf("the state is visible again: %v", err)
	}
}

// An empty state directory whose containers still run was lost or is not mounted.
func TestLostStateOfRunningContainers(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("SKIPPED: needs /proc, and root: only root's shims count")
	}
	dir := filepath.Join(t.TempDir(), "state")
	// A container is a child of its shim. A shim without children is no obstacle.
	shim := exec.Command("sh", "-c", "sleep 1000 & echo; read line; kill $!; wait $!; echo; read line", "shim", "--state-dir", filepath.Join(dir, "jail"))
	out, err := shim.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	in, err := shim.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := shim.Start(); err != nil {
		t.Fatal(err)
	}
	next := func() {
		t.Helper()
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	next()
	if _, err := openState(t.Context(), dir, slog.Default()); err == nil || !strings.Contains(err.Error(), strconv.Itoa(shim.Process.Pid)) {
		t.Errorf("opened: %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it was created: %v", err)
	}
	fmt.Fprintln(in)
	next()
	unlock, err := openState(t.Context(), dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	in.Close()
	_ = shim.Wait()
}
