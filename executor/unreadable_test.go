// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"satld/executor/internal/record"
)

// makeUnreadable replaces files with links to themselves, which not even root can read, until repair is called.
func makeUnreadable(t *testing.T, paths ...string) (repair func()) {
	t.Helper()
	for _, path := range paths {
		if err := errors.Join(os.Rename(path, path+".away"), os.Symlink(path, path)); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		for _, path := range paths {
			if err := os.Rename(path+".away", path); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A task whose record cannot be read keeps serving, and the file is not overwritten.
func TestUnreadableRecordOfTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		task := webTask(nil)
		startedTask(t, b, task)
		b.close()
		id := taskContainerID(task.ID)
		path := record.File(filepath.Join(b.dir, "executor"), id)
		makeUnreadable(t, path)
		b.open()
		defer b.close()
		synctest.Wait()
		if !b.traffic.serving(id) {
			t.Error("the task gets no traffic")
		}
		if w := b.node.Warnings(); len(w) != 1 || !strings.Contains(w[0], path) {
			t.Errorf("warnings %q", w)
		}
		b.rt.end(id, 0)
		synctest.Wait()
		if _, err := os.Readlink(path); err != nil {
			t.Errorf("the file was replaced: %v", err)
		}
	})
}

// A container without any readable record keeps its root and volumes, and returns with the files.
func TestUnreadableRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withImageFiles, func(b *bench) { b.images.j = b.j })
		id := created(t, b, nil)
		name := mustGet(t, b, id).Name
		b.close()
		dir := filepath.Join(b.dir, "executor")
		repair := makeUnreadable(t, record.File(dir, id), record.OldFile(dir, id))
		before := len(b.j.all())
		b.open()
		synctest.Wait()
		if err := b.node.Start(t.Context(), id); err == nil || !strings.Contains(err.Error(), record.File(dir, id)) {
			t.Errorf("start: %v", err)
		}
		if report := Prune(t.Context(), b.node, slog.Default(), func(Snapshot) bool { return true }); len(report.ContainersDeleted) > 0 {
			t.Error("the container was pruned")
		}
		b.wantHeld("without a record", "anonymous:1")
		b.close()
		if did := b.j.after(before); slices.ContainsFunc(did, func(s string) bool { return strings.HasPrefix(s, "release") }) {
			t.Errorf("the root was deleted: %q", did)
		}
		repair()
		b.open()
		defer b.close()
		if got, w := mustGet(t, b, id), b.node.Warnings(); got.Name != name || got.State != Created || len(w) > 0 {
			t.Errorf("after the repair: %s is %s, warnings %q", got.Name, got.State, w)
		}
	})
}

// A container whose process has an unreadable record is ended, and named in a warning.
func TestUnreadableStateOfProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		startedTask(t, b, webTask(nil))
		b.close()
		b.rt.stateErr = &os.PathError{Op: "read", Path: "init.json", Err: syscall.EIO}
		b.open()
		defer b.close()
		synctest.Wait()
		if w := b.node.Warnings(); len(w) != 1 || !strings.Contains(w[0], "init.json") {
			t.Errorf("warnings %q", w)
		}
	})
}
