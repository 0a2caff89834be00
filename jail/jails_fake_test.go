// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/internal/host/atomicfile"
	"satld/internal/host/finding"
	"satld/internal/model/resources"
	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"
	"satld/test/testutil"
)

func (n *node) fake() *fakefreebsd.Fake { return fakes[n.t] }

// fakeNode returns a node on a fake host, which prepare can change before it is opened.
func fakeNode(t *testing.T, prepare func(f *fakefreebsd.Fake)) *node {
	t.Helper()
	needRuntime(t)
	prepare(fakes[t])
	return newNode(t)
}

var scratch = regexp.MustCompile(`\bexec-[0-9]+`)

// The commands that are run for one container, in order. The golden file is
// worth reading.
func TestJailCommandLines(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Sysctl("kern.racct.enable", "1") })
	s := n.spec("sleep 1000")
	s.MemoryBytes, s.NanoCPUs, s.Pids = 64<<20, 1.5e9, 100
	n.start(s)
	if code, _, _, err := n.probe(s.ID, patience, "true"); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	p, err := n.Exec(context.Background(), s.ID, ExecSpec{Args: []string{"true"}})
	if err != nil {
		t.Fatal(err)
	}
	if code, err := p.Wait(); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	if _, err := n.Pids(context.Background(), s.ID); err != nil {
		t.Fatal(err)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	var got strings.Builder
	last := ""
	for _, c := range n.fake().Calls() {
		line := strings.NewReplacer(n.state, "/STATE", s.ID, "ID").Replace(c.String())
		line = scratch.ReplaceAllString(line, "exec-N") // names of temporary files
		if line != last {                               // the number of repetitions depends on timing
			fmt.Fprintln(&got, line)
		}
		last = line
	}
	path := filepath.Join("testdata", "jail-calls.txt")
	if *update {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil || string(want) != got.String() {
		t.Errorf("the commands differ from %s (-update rewrites it): %v\n%s", path, err, got.String())
	}
}

func TestJailDies(t *testing.T) { // case jail-1
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Dying(-1) })
	ctx := context.Background()
	first := n.spec(noReaper)
	var runs []Spec
	for i := range 6 { // runs of the same container, each with a new ID
		s := first
		if i > 0 {
			s.ID = fmt.Sprintf("%s-%d", first.ID, i+1)
			n.ids = append(n.ids, s.ID)
		}
		n.start(s)
		n.remove(s.ID)
		if left, _ := n.processes(s.ID); len(left) > 0 {
			t.Fatalf("run %d: deleted while processes %v are left", i, left)
		}
		if there, dying := n.jailed(s.ID); !there || !dying {
			t.Fatalf("run %d: the jail exists: %v, is dying: %v", i, there, dying)
		}
		runs = append(runs, s)
	}
	for _, s := range runs {
		if left, err := n.JailRemains(ctx, s.ID); !left || err != nil {
			t.Errorf("JailRemains of a dying jail = %v, %v", left, err)
		}
		if err := n.Forget(ctx, s.ID); err != nil { // does not wait for the jail
			t.Error(err)
		}
	}
	if _, err := n.Create(ctx, first); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "still exists (dying)") {
		t.Errorf("Create with the name of a dying jail: unexpected error %v", err)
	}
	n.fake().Bury()
	for _, s := range runs {
		n.gone(s.ID)
	}
}

// The sweeper removes what Delete had to leave.
func TestJailIsSweptInTheBackground(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Dying(time.Second) })
	s := n.spec(noReaper)
	n.start(s)
	n.remove(s.ID)
	if err := n.Forget(context.Background(), s.ID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of its record", func() bool {
		_, err := n.record(s.ID)
		return errors.Is(err, os.ErrNotExist)
	})
}

// A dying jail is logged only when it takes too long.
func TestJailSlowDeathIsLogged(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Dying(-1) })
	var log testutil.Buffer
	cfg := testConfig(n.state)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	err := n.Close()
	if err == nil {
		n.Manager, err = Open(t.Context(), cfg)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := n.spec(noReaper)
	n.start(s)
	n.remove(s.ID)
	ctx := context.Background()
	if _, err := n.jails().Sweep(ctx, s.ID); err != nil || log.String() != "" {
		t.Errorf("%v; logged at once: %s", err, log.String())
	}
	rec, err := n.record(s.ID)
	if err != nil {
		t.Fatal(err)
	}
	rec.Deleted = time.Now().Add(-2*time.Minute - time.Second)
	b, err := json.Marshal(rec)
	if err == nil {
		err = atomicfile.Write(n.recordFile(s.ID), b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := n.jails().Sweep(ctx, s.ID); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.Count(log.String(), "still dying"); got != 1 || !strings.Contains(log.String(), s.ID) {
		t.Errorf("logged %d times: %s", got, log.String())
	}
	n.fake().Bury()
	n.gone(s.ID)
}

// When the host's tools fail, Delete returns an error or leaves no process. The rest is
// removed when the tools work again.
func TestJailDeleteWithFaults(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(f *fakefreebsd.Fake, id string)
		fails   bool
	}{
		"ocijail's delete fails":  {func(f *fakefreebsd.Fake, id string) { f.Fail("delete "+id, 3) }, false},
		"it hangs":                {func(f *fakefreebsd.Fake, id string) { f.Hang("delete "+id, 1, 2*time.Second) }, false},
		"jail -R fails":           {func(f *fakefreebsd.Fake, id string) { f.Fail("jail -R "+id, 3) }, false},
		"mount fails":             {func(f *fakefreebsd.Fake, id string) { f.Fail("mount -p", 2) }, false},
		"umount fails":            {func(f *fakefreebsd.Fake, id string) { f.Fail("delete "+id, 1); f.Fail("umount", 2) }, false},
		"jls fails for a while":   {func(f *fakefreebsd.Fake, id string) { f.Fail("jls", 1) }, true},
		"jls is of another world": {func(f *fakefreebsd.Fake, id string) { f.Add(fakefreebsd.Fault{Match: "jls", Times: 1, Stdout: "null"}) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			ctx := context.Background()
			s := n.spec(noReaper)
			n.start(s)
			c.trouble(n.fake(), s.ID)
			err := n.Delete(ctx, s.ID)
			if c.fails && err != nil {
				err = n.Delete(ctx, s.ID)
			}
			if err != nil {
				t.Fatal(err)
			}
			if there, dying := n.jailed(s.ID); there && !dying {
				t.Error("the jail still exists")
			}
			n.gone(s.ID)
			if left := n.mounted(s); len(left) > 0 {
				t.Errorf("still mounted: %v", left)
			}
		})
	}
}

// A deletion whose context ends before the jail is removed returns an error and can be
// repeated.
func TestJailDeleteIsResumed(t *testing.T) { // case jail-4
	n := newNode(t)
	s := n.spec(noReaper)
	n.start(s)
	n.fake().Fail("jail -R", 0)
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	// A second process, because Delete kills the first one without the tools.
	p, err := n.Exec(context.Background(), s.ID, ExecSpec{Args: []string{"sleep", "1000"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Delete(ctx, s.ID); err == nil {
		t.Error("Delete succeeded with a process in the jail")
	}
	if left, _ := n.processes(s.ID); len(left) == 0 {
		t.Error("the jail is empty, so this test proves nothing")
	}
	n.fake().Clear()
	n.remove(s.ID)
	if _, err := p.Wait(); err != nil {
		t.Error(err)
	}
}

func TestJailPidFileIsLate(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) {
		f.Knobs(func(k *world.Knobs) { k.PidFileLate = 300 * time.Millisecond })
	})
	s := n.spec("exit 7")
	n.start(s)
	if e := n.wait(s.ID); e.Code != 7 {
		t.Errorf("unexpected exit %+v", e)
	}
	s = n.spec(noReaper)
	n.start(s)
	p, err := n.Exec(context.Background(), s.ID, ExecSpec{Args: []string{"sh", "-c", "sleep 0.5; exit 8"}})
	if err != nil {
		t.Fatal(err)
	}
	if code, err := p.Wait(); code != 8 || err != nil {
		t.Errorf("exit code %d, %v; want 8", code, err)
	}
}

// ocijail's create dies between jail_set(2) and the writing of its state, so its delete
// would do nothing.
func TestJailCreateCrashes(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	n.fake().Add(fakefreebsd.Fault{Match: "create", Times: 1, Crash: true})
	if _, err := n.Create(context.Background(), s); err == nil {
		t.Fatal("the create succeeded")
	}
	if there, dying := n.jailed(s.ID); there && !dying {
		t.Error("the jail still exists")
	}
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
}

func TestJailLimits(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Sysctl("kern.racct.enable", "1") })
	s := n.spec(noReaper)
	s.MemoryBytes, s.Pids = 1<<20, 7
	n.start(s)
	want := []string{"jail:" + s.ID + ":memoryuse:sigkill=1048576", "jail:" + s.ID + ":memoryuse:log=1048576", "jail:" + s.ID + ":maxproc:deny=7"}
	got := n.fake().World().Rctl
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("rules %q, want %q", got, want)
	}
	if w := finding.Warnings(n.Findings()...); len(w) > 0 {
		t.Errorf("warnings: %q", w)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	if got := n.fake().World().Rctl; len(got) > 0 {
		t.Errorf("rules are left: %q", got)
	}
	// Create fails if a limit cannot be set.
	n.fake().Fail("rctl -a", 1)
	s = n.spec(noReaper)
	s.Pids = 7
	if _, err := n.Create(context.Background(), s); err == nil || !strings.Contains(err.Error(), "rctl -a jail:"+s.ID+":maxproc:deny=7") {
		t.Errorf("unexpected error %v", err)
	}
	n.gone(s.ID)
}

// Limits of a running jail can be changed, and rctl(8) and netstat(1) tell what it uses.
func TestJailUsage(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Sysctl("kern.racct.enable", "1") })
	s := n.spec(noReaper)
	s.Pids, s.CPUs = 7, "0"
	n.start(s)
	u, err := n.Usage(t.Context(), s.ID)
	if err != nil || u.MemoryStats.Usage != 4<<20 || u.PidsStats.Current != 2 || len(u.Networks) != 1 ||
		u.Networks["eth0"] != (container.NetworkStats{RxBytes: 400, RxPackets: 1, RxErrors: 2, RxDropped: 3, TxBytes: 700, TxPackets: 5, TxErrors: 6}) {
		t.Errorf("%+v, %v", u, err)
	}
	if err := n.Update(t.Context(), s.ID, resources.Limits{CPUQuota: 5000, CPUPeriod: 10000, CPUs: "0-1"}); err != nil {
		t.Fatal(err)
	}
	if got, want := n.fake().World().Rctl, []string{"jail:" + s.ID + ":pcpu:deny=50"}; !slices.Equal(got, want) {
		t.Errorf("rules %q, want %q", got, want)
	}
	if calls := n.fake().CallsOf("cpuset"); len(calls) != 2 {
		t.Errorf("cpuset was called %d times, want 2", len(calls))
	}
	if err := n.Update(t.Context(), s.ID, resources.Limits{CPUShares: 5}); !errdefs.IsNotImplemented(err) {
		t.Errorf("CPU shares: %v", err)
	}
}

func TestJailLimitsAreNotEnforced(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	s.MemoryBytes = 1 << 20
	n.start(s)
	if w := finding.Warnings(n.Findings()...); len(w) != 1 || !strings.Contains(w[0], "kern.racct.enable=1") {
		t.Errorf("warnings: %q", w)
	}
	if _, err := n.Usage(t.Context(), s.ID); !errdefs.IsNotImplemented(err) || !strings.Contains(err.Error(), "kern.racct.enable=1") {
		t.Errorf("usage: %v", err)
	}
	if calls := n.fake().CallsOf("rctl -a"); len(calls) > 0 {
		t.Errorf("rctl was called: %q", calls)
	}
}

func TestLinuxImages(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Sysctl("compat.linux.osrelease", "5.15.0") })
	s := n.spec("cat /proc/version >/dev/null && echo proc; ls -d /sys /dev/shm; exec sleep 1000")
	s.OS = "linux"
	n.start(s)
	n.says(s.ID, "/sys")
	var types []string
	for _, m := range n.fake().World().Mounts {
		if strings.HasPrefix(m.On, s.Rootfs+"/") {
			types = append(types, strings.TrimPrefix(m.On, s.Rootfs)+" "+m.Type)
		}
	}
	if want := []string{"/proc linprocfs", "/sys linsysfs", "/dev devfs", "/dev/fd fdescfs", "/dev/shm tmpfs"}; !slices.Equal(types, want) {
		t.Errorf("mounted %q, want %q", types, want)
	}
	n.remove(s.ID)
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
}

// A shim recorded the start of a container and died before it ran the start command. The
// next shim runs it.
func TestJailStartIsCompleted(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	s := n.spec("echo runs; exit 4")
	n.create(s)
	if err := os.WriteFile(n.dir.File(s.ID, "started.json"), []byte(`{"At":"2026-01-01T00:00:00Z"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Start(ctx, s.ID); err != nil {
		t.Fatal(err)
	}
	if e := n.wait(s.ID); e.Code != 4 && e.Code != -1 {
		t.Errorf("unexpected exit %+v", e)
	}
	if out, _ := n.output(s.ID); out != "runs\n" {
		t.Errorf("got %q", out)
	}
	if _, err := n.Start(ctx, s.ID); err != nil {
		t.Errorf("second start: %v", err)
	}
}

// Delete works on a full disk, where it makes room.
func TestJailDeleteOnFullDisk(t *testing.T) {
	needRuntime(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=24m"); err != nil {
		t.Skipf("SKIPPED: mount tmpfs: %v", err)
	}
	t.Cleanup(func() {
		var err error
		for range 100 { // the shim may still be closing its files
			if err = syscall.Unmount(dir, 0); err == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
		syscall.Unmount(dir, syscall.MNT_DETACH)
		t.Errorf("unmount: %v", err)
	})
	n := &node{t: t, state: dir}
	n.open()
	t.Cleanup(n.finish)
	s := n.spec(noReaper)
	n.start(s)
	full, err := os.Create(filepath.Join(dir, "full"))
	if err != nil {
		t.Fatal(err)
	}
	for piece := 1 << 20; piece > 0; {
		if _, err := full.Write(make([]byte, piece)); err != nil {
			piece /= 2
		}
	}
	full.Close()
	if err := os.WriteFile(filepath.Join(dir, "more"), make([]byte, 1), 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	n.remove(s.ID)
	if there, dying := n.jailed(s.ID); there && !dying {
		t.Error("the jail still exists")
	}
	n.gone(s.ID)
	if left := n.mounted(s); len(left) > 0 {
		t.Errorf("still mounted: %v", left)
	}
	os.Remove(filepath.Join(dir, "full"))
	if e := n.wait(s.ID); e.Code != 137 && e.Code != -1 {
		t.Errorf("unexpected exit %+v", e)
	}
}

var update = flag.Bool("update", false, "write the golden files")
