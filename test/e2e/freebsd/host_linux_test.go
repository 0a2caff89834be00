// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"
	"satld/test/nettest"
)

// If the operator's ruleset lacks satld's three anchor lines, satld does not
// start, names the lines, and changes nothing.
func TestRefusesWithoutAnchors(t *testing.T) {
	t.Parallel()
	r := newHost(t)
	r.ruleset = strings.ReplaceAll(r.ruleset, "satl", "other")
	r.MainRuleset(r.ruleset)
	cmd := r.satld(r.flags()...)
	var out []byte
	err := r.ns.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	if err == nil || cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("satld without its anchors: got %v, want exit status 1", err)
	}
	for _, line := range []string{`nat-anchor "satl/*"`, `rdr-anchor "satl/*"`, `anchor "satl/*"`} {
		if !strings.Contains(string(out), line) {
			t.Errorf("the output does not name the line %s:\n%s", line, out)
		}
	}
	// Cleanup removes what it can without the anchors, and reports the rest.
	cmd = r.satld(append([]string{"cleanup"}, r.flags()...)...)
	err = r.ns.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	if err == nil || !strings.Contains(string(out), "rules may be left in the packet filter") {
		t.Errorf("cleanup without the anchors: got %v, want a failure about remaining rules: %s", err, out)
	}
	r.ruleset = fakefreebsd.MainRuleset // for the cleanup at the end
	r.MainRuleset(r.ruleset)
}

// Linux images run if the Linuxulator is loaded, with its file systems mounted.
// Otherwise they are refused with the reason.
func TestLinuxImages(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	create := func(name string) {
		r.docker("service", "create", "--detach", "--no-resolve-image", "--name", name, "--restart-condition", "none", "linux:1")
	}
	create("refused")
	r.eventually("the task is refused", func() bool {
		return slices.ContainsFunc(r.tasks("refused"), func(t swarm.Task) bool {
			return t.Status.State == swarm.TaskStateRejected || t.Status.State == swarm.TaskStateFailed
		})
	})
	if err := r.tasks("refused")[0].Status.Err; !strings.Contains(err, "Linuxulator") {
		t.Errorf("Status.Err is %q, want the Linuxulator named", err)
	}
	r.Sysctl("compat.linux.osrelease", "5.15.0")
	create("runs")
	task := r.awaitRunning("runs", 1)[0]
	mounts, root := r.World().Mounts, r.World().Jail(r.jailOf(task)).Path
	for kind, on := range map[string]string{"linprocfs": root + "/proc", "linsysfs": root + "/sys"} {
		if !slices.ContainsFunc(mounts, func(m world.Mount) bool { return m.Type == kind && m.On == on }) {
			t.Errorf("no %s on %s: %v", kind, on, mounts)
		}
	}
}

// On ZFS every container root is a clone. It stays while a dying jail holds it,
// and is destroyed after that.
func TestRootsOnZFS(t *testing.T) {
	t.Parallel()
	r := newHost(t)
	r.Pool("zroot")
	if _, err := r.Run("zfs", "create", "-o", "mountpoint="+r.state, "zroot/satl"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if left := r.Datasets(); !slices.Equal(left, []string{"zroot"}) {
			t.Errorf("datasets left: %v, want only the pool", left)
		}
	})
	t.Cleanup(func() {
		r.end(syscall.SIGTERM)
		r.destroyPool()
	})
	r.startWithImages()
	r.Dying(-1)
	r.createWeb("--replicas", "2")
	tasks := r.awaitRunning("web", 2)
	clones := func() (names []string) {
		for _, d := range r.Datasets() {
			if strings.HasPrefix(d, "zroot/satl/containers/") {
				names = append(names, d)
			}
		}
		return names
	}
	if n := len(clones()); n != 2 {
		t.Errorf("%d clones for 2 tasks: %v", n, r.Datasets())
	}
	r.awaitPool(webTable, r.addrsOf(tasks))
	r.copyAndCommit(tasks[0].Status.ContainerStatus.ContainerID)
	r.docker("service", "rm", "web")
	r.eventually("both jails are dying", func() bool { _, dying := r.Jails(); return len(dying) == 2 })
	r.eventually("the containers are removed", func() bool { return r.docker("ps", "-q") == "" })
	if n := len(clones()); n != 2 {
		t.Errorf("%d clones exist, want the 2 that dying jails hold", n)
	}
	r.Bury()
	r.eventually("the clones are destroyed", func() bool { return len(clones()) == 0 })
}

// copyAndCommit copies a file into a jail and out of it, and makes an image with it.
func (r *testHost) copyAndCommit(id string) {
	r.t.Helper()
	file := filepath.Join(r.dir, "file")
	if err := os.WriteFile(file, []byte("copied"), 0o644); err != nil {
		r.t.Fatal(err)
	}
	r.docker("cp", file, id+":/tmp/new")
	if got := r.docker("exec", id, "cat", "/tmp/new"); got != "copied" {
		r.t.Errorf("the jail sees %q", got)
	}
	r.docker("cp", id+":/tmp/new", file+"2")
	if got, err := os.ReadFile(file + "2"); string(got) != "copied" {
		r.t.Errorf("copied back %q, %v", got, err)
	}
	if got := r.docker("diff", id); !strings.Contains(got, "A /tmp/new") || strings.Contains(got, "/etc") {
		r.t.Errorf("changes: %s", got)
	}
	r.docker("commit", id, "made:1")
	if got := r.docker("image", "inspect", "-f", "{{len .RootFS.Layers}}", "made:1"); got != "2" {
		r.t.Errorf("the image has %s layers", got)
	}
	r.docker("rmi", "made:1")
}

// A dataset mounted over the state directory hides images, services and the
// records of running containers. satld refuses to start on it, and stops no
// container.
func TestDatasetOverState(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.createWeb()
	before := r.jailOf(r.awaitRunning("web", 1)[0])
	r.end(syscall.SIGTERM)
	r.Pool("zroot")
	if _, err := r.Run("zfs", "create", "-o", "mountpoint="+r.state, "zroot/satl"); err != nil {
		t.Fatal(err)
	}
	var out []byte
	nettest.Must(t, r.ns.Do(func() error {
		var err error
		if out, err = r.satld(r.flags()...).CombinedOutput(); err == nil {
			return errors.New("satld started")
		}
		return nil
	}))
	if !strings.Contains(string(out), "the file system mounted at "+r.state+" hides an older one") {
		t.Errorf("the output does not explain the refusal:\n%s", out)
	}
	if entries, err := os.ReadDir(r.state); err != nil || len(entries) > 0 {
		t.Errorf("satld created files in the new dataset: %v, %v", entries, err)
	}
	if live, _ := r.Jails(); !slices.Equal(live, []string{before}) {
		t.Errorf("jails are %v, want %s", live, before)
	}
	// The fake host treats jails below the mount point as users of the dataset.
	nettest.Must(t, unix.Unmount(r.state, 0))
	r.Change(func(w *world.World) {
		w.DropMount(r.state)
		w.Dataset("zroot/satl").Mounted = ""
	})
	if _, err := r.Run("zfs", "destroy", "zroot/satl"); err != nil {
		t.Fatal(err)
	}
	r.start()
	if now := r.jailOf(r.awaitRunning("web", 1)[0]); now != before {
		t.Errorf("the task is in jail %s, want %s", now, before)
	}
}

// destroyPool removes satld and its datasets like an operator who uninstalls
// it.
func (r *testHost) destroyPool() {
	r.t.Helper()
	cmd := r.satld(append([]string{"cleanup"}, r.flags()...)...)
	var out []byte
	if err := r.ns.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
		r.t.Errorf("cleanup: %v\n%s", err, out)
	}
	r.eventually("the dataset can be unmounted", func() bool { _, err := r.Run("zfs", "unmount", "zroot/satl"); return err == nil })
	for _, d := range slices.Backward(r.Datasets()[1:]) { // without the pool
		args := []string{"destroy", d}
		if strings.Contains(d, "@") {
			args = []string{"destroy", "-d", d}
		}
		if _, err := r.Run("zfs", args...); err != nil {
			r.t.Error(err)
		}
	}
}

// A tool that is slow or fails while a jail is set up costs one attempt and
// leaves nothing behind.
func TestToolFailures(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.Fail("ifconfig -j", 1)
	r.Fail(" create -b", 1)
	r.Fail("epair", 1)
	r.Knobs(func(k *world.Knobs) { k.PidFileLate = 200 * time.Millisecond })
	r.createWeb()
	task := r.awaitRunning("web", 1)[0]
	r.awaitPool(webTable, []string{r.addrOf(task)})
	for _, hits := range r.Clear() {
		if hits != 1 {
			t.Errorf("an injected fault hit %d calls, want 1", hits)
		}
	}
	if live, _ := r.Jails(); len(live) != 1 {
		t.Errorf("jails are %v, want one", live)
	}
	if n := len(slices.DeleteFunc(r.World().Links, func(l *world.Link) bool { return l.Kind != "epair" })); n != 4 { // a pair for each network
		t.Errorf("%d ends of epairs for one task, want 4", n)
	}
}

// When `ocijail create` crashes, it leaves a jail and mounts that `ocijail
// delete` does not find. satld removes them at its next start.
func TestStrayJailsAreRemoved(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.Add(fault{Match: " create -b", Times: 1, Crash: true})
	r.createWeb()
	r.awaitRunning("web", 1)
	r.eventually("there is only one jail", func() bool { return r.jailCountIs(1) })
	r.end(syscall.SIGKILL)
	// Add a jail without any record.
	stray := r.state + "/containers/stray/rootfs"
	nettest.Must(t, makeStray(r, stray))
	r.start()
	r.eventually("the stray jail is removed", func() bool {
		live, _ := r.Jails()
		return !slices.Contains(live, "stray")
	})
	r.awaitRunning("web", 1)
}
