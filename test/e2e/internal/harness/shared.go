// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// runDir is shared by the packages of one `go test` command. It is the command's work
// directory, which holds their binaries and is removed at the end. It is empty for a
// binary that was built with -c or -o, which shares nothing unless SATL_E2E_RUN names a directory.
var runDir = func() string {
	if dir := os.Getenv("SATL_E2E_RUN"); dir != "" {
		return dir
	}
	self, err := os.Executable()
	if dir := filepath.Dir(filepath.Dir(self)); err == nil && strings.HasPrefix(filepath.Base(dir), "go-build") {
		return dir
	}
	return ""
}()

// imageDir returns the directory for images that several packages load.
func imageDir() string { return cmp.Or(runDir, Scratch) }

// lock locks a file in runDir until it is closed or the process ends. flags are those of flock(2).
func lock(name string, flags int) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(runDir, name+".lock"), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|flags); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return f, nil
}

// once is like sync.OnceValues, but all packages of a run use the path that the first has built.
func once(name string, build func() (path string, err error)) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		if runDir == "" {
			return build()
		}
		held, err := lock(name, 0)
		if err != nil {
			return "", err
		}
		defer held.Close()
		link := filepath.Join(runDir, name+".link")
		if path, err := os.Readlink(link); err == nil {
			return path, nil
		}
		path, err := build()
		if err != nil {
			return "", err
		}
		return path, os.Symlink(path, link)
	})
}

// Parallel is t.Parallel with a limit for all packages of a run together: there are
// as many slots as -parallel says, and the test waits for one.
func Parallel(t *testing.T) {
	t.Helper()
	// A test that waits for its subtests must not keep them from a slot.
	top, _, _ := strings.Cut(t.Name(), "/")
	if release, ok := releases.Load(top); ok {
		release.(func())()
	}
	t.Parallel()
	takeSlots(t, 1)
}

// Alone waits until the parallel tests of other packages have ended, and starts no more of
// them until the test ends. scripts/tiers runs such tests apart, with the default settings of Go's runtime.
func Alone(t *testing.T) {
	t.Helper()
	takeSlots(t, slots())
}

// releases maps the name of a running test to the function that frees its slots.
var releases sync.Map

func slots() int { return flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int) }

// takeSlots waits for n slots, and holds them until the test has cleaned up.
func takeSlots(t *testing.T, n int) {
	t.Helper()
	if runDir == "" {
		return
	}
	// Only the first in the queue looks for slots, so two tests never hold a part of what each needs.
	queue, err := lock("queue", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer queue.Close()
	var held []*os.File
	release := sync.OnceFunc(func() {
		releases.Delete(t.Name())
		for _, f := range held {
			f.Close()
		}
	})
	releases.Store(t.Name(), release)
	t.Cleanup(release)
	for i := 0; len(held) < n; i++ {
		if i == slots() {
			i = 0
			time.Sleep(50 * time.Millisecond)
		}
		switch f, err := lock(fmt.Sprint("slot", i), syscall.LOCK_NB); {
		case err == nil:
			held = append(held, f)
		case !errors.Is(err, syscall.EWOULDBLOCK):
			t.Fatal(err)
		}
	}
}
