// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/fstree"
	"satld/test/testutil"
)

// stepVar holds the name of a killStep for a child, and stepDirVar its state directory.
const (
	stepVar    = "SATLD_VOLUME_TEST_STEP"
	stepDirVar = "SATLD_VOLUME_TEST_STEP_DIR"
)

func init() {
	children[stepVar] = takeKillStep
	if os.Getenv(stepVar) != "" {
		runtime.LockOSThread() // strace follows only the first thread
	}
}

// changes are the system calls before which a process is killed.
const changes = "rename,renameat,renameat2,mkdir,mkdirat,unlink,unlinkat,rmdir,link,linkat,symlinkat,fsync,syncfs,ftruncate,fchmod,fchown"

// killStep is a call for the volume db, which has "two" in its file, and "one" in that of the snapshot
// first.
type killStep struct {
	do   func(ctx context.Context, s *Store) error
	want string // the state after it; "" is the old one
}

const killOld = "db=two first=one"

var killSteps = map[string]killStep{
	"snapshot": {func(ctx context.Context, s *Store) error {
		_, err := s.Snapshot(ctx, "db", Snapshot{Name: "second"}, nil)
		return err
	}, "db=two first=one second=two"},
	"remove snapshot": {func(ctx context.Context, s *Store) error { return s.RemoveSnapshot(ctx, "db", "first") }, "db=two"},
	"rollback":        {func(ctx context.Context, s *Store) error { return s.Rollback(ctx, "db", "first", false) }, "db=one first=one"},
	"prepared rollback": {func(ctx context.Context, s *Store) error {
		release, err := s.PrepareRollback(ctx, "db", "first")
		if err != nil {
			return err
		}
		defer release()
		return s.Rollback(ctx, "db", "first", false)
	}, "db=one first=one"},
	"clone": {func(ctx context.Context, s *Store) error {
		_, err := s.Clone(ctx, "db", "first", Spec{Name: "new"}, nil)
		return err
	}, killOld + ", new=one"},
	"clone of the present data": {func(ctx context.Context, s *Store) error {
		_, err := s.Clone(ctx, "db", "", Spec{Name: "new"}, nil)
		return err
	}, killOld + ", new=two"},
	"export in use": {func(ctx context.Context, s *Store) error {
		if _, err := s.Mount(ctx, "db", "c1"); err != nil {
			return err
		}
		return s.Export(ctx, "db", "", io.Discard, nil)
	}, killOld},
	"import": {func(ctx context.Context, s *Store) error {
		var archive bytes.Buffer
		if err := s.Export(ctx, "db", "first", &archive, nil); err != nil {
			return err
		}
		_, err := s.Import(ctx, Spec{Name: "new"}, &archive)
		return err
	}, killOld + ", new=one"},
	"labels": {func(ctx context.Context, s *Store) error {
		_, err := s.UpdateLabels(ctx, "db", nil, map[string]string{"a": "1"})
		return err
	}, "db[a]=two first=one"},
	"remove": {func(ctx context.Context, s *Store) error { return s.Remove(ctx, "db") }, ""},
}

// takeKillStep is the main function of a process that is killed.
func takeKillStep(step string) error {
	s, err := Open(Config{StateDir: os.Getenv(stepDirVar)})
	if err != nil {
		return err
	}
	return killSteps[step].do(context.Background(), s)
}

// killState describes all volumes with their labels, data and snapshots.
func killState(t *testing.T, dir string) string {
	t.Helper()
	s := open(t, dir)
	var all []string
	for _, v := range s.List() {
		text := v.Name
		if len(v.Labels) > 0 {
			text += fmt.Sprint(slices.Collect(maps.Keys(v.Labels)))
		}
		text += "=" + content(v.Path, "file")
		for _, name := range snapshotNames(t, s, v.Name) {
			text += fmt.Sprintf(" %s=%s", name, content(s.path(v.Name), directorySnapshots, name, "file"))
		}
		for _, name := range names(t, s.path(v.Name)) {
			if !slices.Contains([]string{dataName, directorySnapshots, recordName, recordName + ".new"}, name) {
				t.Errorf("volume %s has %s beside its data", v.Name, name)
			}
		}
		all = append(all, text)
	}
	if on := names(t, s.Dir()); len(on) != len(all) {
		t.Errorf("the directory has %q, but the volumes are %q", on, all)
	}
	return strings.Join(all, ", ")
}

// A daemon that is killed before any of its changes of the disk leaves the old state or the new one, and
// nothing else.
func TestKilledAnywhere(t *testing.T) {
	testutil.Slow(t, "kills over 300 processes")
	requireRoot(t)
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skipf("SKIPPED: %v (scripts/debian-setup installs it)", err)
	}
	disk := memoryDisk(t, "64m") // where fsync takes no time
	template := filepath.Join(disk, "template")
	try(t, os.Mkdir(template, 0o700))
	s := open(t, template)
	v := create(t, s, Spec{Name: "db"}, "")
	write(t, "one", v.Path, "file")
	try(t, os.Mkdir(filepath.Join(v.Path, "dir"), 0o700))
	snapshot(t, s, "db", "first")
	write(t, "two", v.Path, "file")
	for name, step := range killSteps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := func(options ...string) (state string, err error) {
				dir, err := os.MkdirTemp(disk, "")
				try(t, err)
				defer os.RemoveAll(dir)
				to, err := os.Open(dir)
				try(t, err, fstree.Copy(t.Context(), template, to), to.Close())
				cmd := exec.CommandContext(t.Context(), "strace", append(append([]string{"-qq", "-e", "signal=none"}, options...), os.Args[0])...)
				cmd.Env = append(os.Environ(), stepDirVar+"="+dir, stepVar+"="+name, "GODEBUG=asyncpreemptoff=1")
				out, err := cmd.CombinedOutput()
				if len(out) > 0 {
					t.Fatalf("%v: %v: %s", options, err, out)
				}
				return killState(t, dir), err
			}
			trace := filepath.Join(t.TempDir(), "trace")
			if got, err := run("-o", trace, "-e", "trace="+changes); err != nil || got != step.want {
				t.Fatalf("complete: %q, %v, want %q", got, err, step.want)
			}
			times, seen := make(map[string]int), make(map[string]int)
			for line := range strings.Lines(content(trace)) {
				call, _, _ := strings.Cut(line, "(")
				if strings.HasPrefix(call, "syscall_") { // too new for this strace
					continue
				}
				times[call]++
				got, err := run("-o", "/dev/null", "-e", "trace="+call, "-e", fmt.Sprintf("inject=%s:signal=KILL:when=%d", call, times[call]))
				if err == nil {
					t.Errorf("%s %d was not reached", call, times[call])
				}
				if got != killOld && got != step.want {
					t.Errorf("killed at %s %d: %q, want %q or %q", call, times[call], got, killOld, step.want)
				}
				seen[got]++
			}
			t.Logf("killed %v", seen)
		})
	}
}
