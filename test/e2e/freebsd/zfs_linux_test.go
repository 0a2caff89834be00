// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/api/satl"
	"satld/internal/host/zfs"
	"satld/internal/model/volumeapi"
	"satld/test/fakefreebsd/world"
	"satld/test/nettest"
)

func startOnZFS(t *testing.T) *testHost {
	t.Helper()
	r := newHost(t, "--zfs-root", "zroot/satl")
	r.BootFromZFS()
	r.zfs("create", "-o", "mountpoint=none", "zroot/satl")
	r.startWithImages()
	return r
}

func (r *testHost) zfs(args ...string) {
	r.t.Helper()
	_, err := r.Run("zfs", args...)
	nettest.Must(r.t, err)
}

// subcommand runs a command of satld, and returns its output.
func (r *testHost) subcommand(name string) (string, error) {
	var out []byte
	cmd := r.satld(append([]string{name}, r.flags()...)...)
	err := r.ns.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	return string(out), err
}

func (r *testHost) mustSubcommand(name string) {
	r.t.Helper()
	if out, err := r.subcommand(name); err != nil {
		r.t.Fatalf("satld %s: %v\n%s", name, err, out)
	}
}

func (r *testHost) removeWebAndVolume() {
	r.t.Helper()
	r.docker("service", "rm", "web")
	r.eventually("the volume can be removed", func() bool { _, err := r.tryDocker("volume", "rm", "db"); return err == nil })
}

const mountDB = "--mount=type=volume,source=db,destination=/data"

func TestVolumeOfDyingJail(t *testing.T) {
	t.Parallel()
	r := startOnZFS(t)
	r.Dying(-1)
	r.createWeb(mountDB)
	task := r.awaitRunning("web", 1)[0]
	r.zfs("snapshot", "zroot/satl/volumes/db@auto1")
	var list []satl.VolumeSnapshot
	if r.mustCall("GET", "/satl/v1/volumes/db/snapshots", nil, &list); len(list) != 1 {
		t.Fatalf("snapshots %+v", list)
	}
	_, progress, err := r.call("POST", "/satl/v1/volumes/db/rollback", volumeapi.RollbackVolume{Snapshot: "auto1"})
	if err != nil || !strings.Contains(string(progress), `"Done":true`) {
		t.Fatalf("rollback: %v\n%s", err, progress)
	}
	r.awaitReplaced(task, 1)
	r.docker("kill", r.docker("run", "--detach", "--rm", mountDB, task.Spec.ContainerSpec.Image))
	r.removeWebAndVolume()
	if _, dying := r.Jails(); len(dying) != 3 {
		t.Errorf("dying jails: %q", dying)
	}
}

func TestHeldRoot(t *testing.T) {
	t.Parallel()
	r := startOnZFS(t)
	r.createWeb(mountDB, "--mount=type=volume,destination=/var/cache/web") // which no replica keeps
	root := "zroot/satl/containers/" + r.awaitRunning("web", 1)[0].Status.ContainerStatus.ContainerID
	anonymous := "zroot/satl/volumes/" + r.docker("volume", "ls", "-q", "--filter", "label=com.docker.volume.anonymous")
	for _, dataset := range []string{root, anonymous} {
		r.zfs("snapshot", dataset+"@auto1")
		r.zfs("hold", "zrepl", dataset+"@auto1")
	}
	r.removeWebAndVolume()
	r.within(2*time.Minute, "the status names the hold", func() bool {
		var status satl.Status
		r.mustCall("GET", "/satl/v1/status", nil, &status)
		return strings.Contains(fmt.Sprint(status.Warnings), root+`@auto1 is in use: it has the hold "zrepl"`)
	})
	for _, dataset := range []string{root, anonymous} {
		r.end(syscall.SIGTERM) // the next daemon continues, without the long pauses
		r.zfs("release", "zrepl", dataset+"@auto1")
		r.start()
		r.eventually(dataset+" is destroyed", func() bool { return !slices.Contains(r.Datasets(), dataset) })
	}
}

// fillPool leaves only so many bytes of the pool, including the reserve.
func (r *testHost) fillPool(left int64) {
	r.t.Helper()
	r.eventually("the pool has a reserve", func() bool { return r.World().Dataset("zroot/satl/containers").Props["refreservation"] != "" })
	r.Knobs(func(k *world.Knobs) { k.PoolTaken = world.PoolSpace - left })
}

func TestTasksStartOnFullPool(t *testing.T) {
	t.Parallel()
	r := startOnZFS(t)
	r.createWeb(mountDB)
	task := r.awaitRunning("web", 1)[0]
	r.fillPool(zfs.MaxReserve)
	r.docker("kill", task.Status.ContainerStatus.ContainerID)
	task = r.awaitReplaced(task, 1)[0]
	r.fillPool(zfs.MaxReserve - zfs.Room)
	r.docker("service", "update", "--detach", "--mount-add=type=volume,destination=/anonymous", "web")
	r.awaitReplaced(task, 1)
	r.removeWebAndVolume()
}

func TestTaskStaysUntilSuccessorHasRoot(t *testing.T) {
	t.Parallel()
	r := startOnZFS(t)
	r.createWeb(mountDB, "--update-failure-action=continue")
	task := r.awaitRunning("web", 1)[0]
	nettest.Must(t, os.WriteFile(filepath.Join(r.state, "volumes/db/_data/file"), nil, 0o644))
	r.fillPool(0)
	r.docker("service", "update", "--detach", "--env-add=A=1", "web")
	r.eventually("two successors have failed", func() bool {
		return strings.Count(r.docker("service", "ps", "--no-trunc", "web"), "out of space") >= 2
	})
	if running := r.running("web"); len(running) != 1 || running[0].ID != task.ID {
		t.Errorf("the old task was stopped:\n%s", r.docker("service", "ps", "web"))
	}
	r.fillPool(world.PoolSpace)
	r.docker("service", "update", "--detach", "--force", "web")
	r.awaitReplaced(task, 1)
	r.removeWebAndVolume()
}

func TestFewRunsOfZFS(t *testing.T) {
	t.Parallel()
	r := startOnZFS(t)
	atMost := func(n int, what string, do func()) {
		t.Helper()
		before := len(r.CallsOf("zfs "))
		do()
		if calls := r.CallsOf("zfs ")[before:]; len(calls) > n {
			t.Errorf("%s runs zfs %d times:\n%s", what, len(calls), strings.Join(calls, "\n"))
		}
	}
	r.createWeb("--mount=type=volume,source=db{{.Task.Slot}},destination=/data,volume-opt=size=1g")
	r.awaitRunning("web", 1)
	atMost(6, "a start with a new volume", func() {
		r.docker("service", "scale", "--detach", "web=2")
		r.awaitRunning("web", 2)
	})
	for i := range 13 {
		r.docker("volume", "create", fmt.Sprint("other", i))
	}
	r.zfs("snapshot", "zroot/satl/volumes/db1@auto1")
	var list []volumeapi.Volume
	atMost(1, "the list of volumes", func() { r.mustCall("GET", "/satl/v1/volumes", nil, &list) })
	if len(list) != 15 || list[0].Snapshots != 1 || list[0].Size < 0 {
		t.Errorf("volumes %+v", list)
	}
	r.docker("service", "rm", "web")
	r.eventually("only the volumes with options are left, and are unused", func() bool {
		r.docker("volume", "prune", "--all", "--force")
		return r.docker("volume", "ls", "-q", "--filter", "dangling=true") == "db1\ndb2"
	})
	r.docker("volume", "rm", "db1", "db2")
}

// An installation in the boot environment moves out of it with its service and data, although the move fails at its last step.
func TestMoveOutOfBootEnvironment(t *testing.T) {
	t.Parallel()
	r := newHost(t)
	r.BootFromZFS()
	r.startWithImages()
	r.createWeb(mountDB)
	task := r.awaitRunning("web", 1)[0]
	nettest.Must(t, os.WriteFile(filepath.Join(r.state, "volumes/db/_data/file"), []byte("kept"), 0o644))
	fails := func(name, want string) {
		t.Helper()
		if out, err := r.subcommand(name); err == nil || !strings.Contains(out, want) {
			t.Fatalf("satld %s: %v, want %q in\n%s", name, err, want, out)
		}
	}
	fails("doctor", "is in the boot environment zroot/ROOT/default")
	fails("dataset", "another satld")
	r.end(syscall.SIGTERM)
	fails("dataset", "containers are running")
	nettest.Must(t, os.Rename(r.state, r.state+".lost"))
	fails("dataset", "containers of an older one are still running")
	nettest.Must(t, os.Rename(r.state+".lost", r.state))
	r.start()
	r.mustSubcommand("shutdown")
	r.end(syscall.SIGTERM)
	r.Fail("zfs set mountpoint", 1)
	fails("dataset", "zfs set mountpoint")
	r.eventually("no process uses the original", func() bool { return len(r.processes()) == 0 })
	r.start()
	id := r.awaitReplaced(task, 1)[0].Status.ContainerStatus.ContainerID
	if got := r.docker("exec", id, "cat", "/data/file"); got != "kept" {
		t.Errorf("the volume has %q", got)
	}
	for _, want := range []string{"delete the original", "is on zroot/satl, outside the boot environment"} {
		if out, _ := r.subcommand("doctor"); !strings.Contains(out, want) { // it may find other things
			t.Errorf("want %q from doctor:\n%s", want, out)
		}
		nettest.Must(t, os.RemoveAll(r.state+".moved"))
	}
	r.end(syscall.SIGTERM)
	r.destroyPool()
}
