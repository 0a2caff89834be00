// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/command"
)

func TestDirectoryConformance(t *testing.T) {
	c := conformance{dir: t.TempDir(), open: func(command.Runner) storage { return directories{} }, beside: []string{directorySnapshots}}
	c.test(t)
}

// A snapshot of a directory has the files as they were during the pause, although a program changes all
// of them all the time.
func TestDirectorySnapshotIsConsistent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db", dataName)
	try(t, os.MkdirAll(path, 0o755))
	const files = 20
	var running sync.Mutex // held while the program writes; a freeze takes it
	round := 0
	step := func() {
		running.Lock()
		defer running.Unlock()
		round++
		for i := range files {
			name, text := filepath.Join(path, fmt.Sprintf("dir%d", i%3+round%2), strconv.Itoa(i)), strconv.Itoa(round)
			try(t, os.MkdirAll(filepath.Dir(name), 0o755))
			switch i % 4 {
			case 0: // in place
				try(t, os.WriteFile(name, []byte(text), 0o644))
			case 1: // by renaming
				try(t, os.WriteFile(name+".new", []byte(text), 0o644), os.Rename(name+".new", name))
			case 2: // with two names
				try(t, os.RemoveAll(name), os.RemoveAll(name+".link"), os.WriteFile(name, []byte(text), 0o644), os.Link(name, name+".link"))
			case 3: // a link, which has been a directory
				try(t, os.RemoveAll(name), os.Symlink(text, name))
				if round%2 == 0 {
					try(t, os.Remove(name), os.Mkdir(name, 0o755), os.WriteFile(filepath.Join(name, "file"), []byte(text), 0o644))
				}
			}
		}
		if round%2 == 0 {
			try(t, os.RemoveAll(filepath.Join(path, "dir0")))
		}
	}
	step()
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			default:
				step()
			}
		}
	}()
	defer func() { close(stop); <-stopped }()
	for i := range 20 {
		var want map[string]string
		err := directories{}.snapshot(t.Context(), path, fmt.Sprint("s", i), func(context.Context) (func(), error) {
			running.Lock()
			want = tree(t, path)
			return running.Unlock, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		got := tree(t, beside(path, directorySnapshots, fmt.Sprint("s", i)))
		for name, text := range want {
			if got[name] != text {
				t.Errorf("snapshot %d: %s is %q, want %q", i, name, got[name], text)
			}
		}
		if len(got) != len(want) {
			t.Errorf("snapshot %d has %d files, want %d", i, len(got), len(want))
		}
	}
}

// tree returns the mode and the content of each file below a directory.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	try(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		text := info.Mode().String()
		switch {
		case d.Type().IsRegular():
			text += " " + content(path)
		case d.Type() == fs.ModeSymlink:
			target, linkErr := os.Readlink(path)
			text, err = "link "+target, errors.Join(err, linkErr)
		}
		all[path[len(dir):]] = text
		return err
	}))
	return all
}

// A program that is not paused makes a snapshot fail, and nothing is left of it.
func TestDirectorySnapshotWithoutPause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db", dataName)
	try(t, os.MkdirAll(path, 0o755))
	write(t, "one", path, "file")
	ctx := &meddler{Context: t.Context(), do: func() {}}
	err := directories{}.snapshot(ctx, path, "first", func(context.Context) (func(), error) {
		ctx.do = func() { write(t, "two", path, "file") }
		return func() {}, nil
	})
	if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "another process") {
		t.Errorf("snapshot of a directory that changes: %v", err)
	}
	if left := names(t, filepath.Dir(path)); !slices.Equal(left, []string{dataName}) {
		t.Errorf("left behind: %q", left)
	}
}

// meddler calls a function whenever the code under test looks whether it should end, which is before
// each file.
type meddler struct {
	context.Context
	do func()
}

func (m *meddler) Err() error {
	m.do()
	return m.Context.Err()
}
