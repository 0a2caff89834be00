// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/fakefreebsd/world"
)

// Twenty jails follow each other in one slot, and each takes 10 s to die (case
// jail-1). No name is used twice, new jails start while old ones are dying, and
// no command enters a removed jail.
func TestDyingJailsDoNotDelayTasks(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.Dying(10 * time.Second)
	r.createWeb()
	const cycles = 20
	overlaps, most := 0, 0
	ended := make(map[string]time.Time)
	for range cycles {
		task := r.awaitRunning("web", 1)[0]
		_, dying := r.Jails()
		if len(dying) > 0 {
			overlaps++
		}
		most = max(most, len(dying))
		jail := r.jailOf(task)
		r.Packet("tcp", clientSocket(len(ended)), hostAddr+":8080") // a client with an open connection
		kill(t, task.Status.ContainerStatus.PID)
		r.eventually("the task has failed", func() bool {
			return slices.ContainsFunc(r.tasks("web"), func(o swarm.Task) bool {
				return o.ID == task.ID && o.Status.State == swarm.TaskStateFailed
			}) || !slices.ContainsFunc(r.tasks("web"), func(o swarm.Task) bool { return o.ID == task.ID })
		})
		ended[jail] = time.Now()
	}
	if len(ended) != cycles {
		t.Errorf("%d different names for %d jails", len(ended), cycles)
	}
	if overlaps == 0 {
		t.Error("no jail started while another was dying: this test shows nothing")
	}
	t.Logf("%d of %d jails started while others were dying, at most %d at a time", overlaps, cycles, most)
	r.awaitRunning("web", 1)
	r.checkRemovedJailsUntouched()
	r.docker("service", "rm", "web")
	r.eventually("all jails are gone", func() bool { return r.jailCountIs(0) })
}

// checkRemovedJailsUntouched checks in the log of commands that no jail was
// entered after its removal and that no name was used twice. A probe that was
// due when a jail ended unexpectedly may come too late; it must be refused, unless satld has killed it first.
func (r *testHost) checkRemovedJailsUntouched() {
	r.t.Helper()
	removed := make(map[string]bool)
	made := make(map[string]bool)
	for _, c := range r.Calls() {
		line := c.String()
		last := c.Args[max(0, len(c.Args)-1):]
		switch {
		case c.Tool == "jail":
			removed[strings.Join(last, "")] = true
		case c.Tool == "ocijail" && slices.Contains(c.Args, "create"):
			name := strings.Join(last, "")
			if made[name] {
				r.t.Errorf("a jail's name is used twice: %s", line)
			}
			made[name] = true
		case c.Tool == "ocijail" && slices.Contains(c.Args, "exec"):
			const refused, killed = 1, -1
			if name := c.Args[slices.Index(c.Args, "exec")+1]; removed[name] && c.Exit != refused && c.Exit != killed {
				r.t.Errorf("a removed jail was entered (exit %d): %s", c.Exit, line)
			}
		}
	}
}

func kill(t *testing.T, pid int) {
	t.Helper()
	if pid < 2 {
		t.Fatalf("invalid PID %d", pid)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

// An epair is destroyed only when its jail is gone and its inner end is back on
// the host (case jail-2). The task's end does not wait for that.
func TestLinksWaitForTheJail(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.Dying(-1)
	r.createWeb()
	task := r.awaitRunning("web", 1)[0]
	jail := r.jailOf(task)
	r.docker("service", "rm", "web")
	r.eventually("the jail is dying", func() bool { _, dying := r.Jails(); return slices.Contains(dying, jail) })
	r.eventually("the task's container is removed", func() bool { return r.docker("ps", "-q") == "" })
	inside := func() bool {
		return slices.ContainsFunc(r.World().Links, func(l *world.Link) bool { return l.Jail == jail && l.Kind == "epair" })
	}
	if !inside() {
		t.Error("its link is gone while the jail is dying")
	}
	// A restart of the daemon does not change that.
	r.end(syscall.SIGKILL)
	r.start()
	if !inside() {
		t.Error("its link is gone while the jail is dying")
	}
	r.Bury()
	r.eventually("the jail's links are destroyed", func() bool {
		return !slices.ContainsFunc(r.World().Links, func(l *world.Link) bool { return l.Kind == "epair" })
	})
}

// A host process keeps a file open in the bind mount of a removed task (case
// jail-3). Nothing is deleted across the mount, a warning is logged, and the
// removal completes when the file is closed.
func TestBusyBindMountIsLeftAlone(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	data := filepath.Join(r.dir, "data")
	if err := os.Mkdir(data, 0o755); err != nil {
		t.Fatal(err)
	}
	precious := filepath.Join(data, "precious")
	if err := os.WriteFile(precious, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.createWeb("--mount", "type=bind,source="+data+",destination=/data")
	task := r.awaitRunning("web", 1)[0]
	root := r.World().Jail(r.jailOf(task)).Path
	held, err := os.Open(filepath.Join(root, "data/precious"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	r.docker("service", "rm", "web")
	r.eventually("the jail is gone", func() bool { return r.jailCountIs(0) })
	r.eventually("a warning about the busy mount is logged", func() bool { return r.logged("level=WARN", root+"/data") })
	intact := func(when string) {
		t.Helper()
		if got, err := os.ReadFile(precious); err != nil || string(got) != "precious" {
			t.Errorf("%s the file has %q (%v), want it intact", when, got, err)
		}
	}
	intact("while it is open")
	if mounts, err := r.Run("mount", "-p"); err != nil || !strings.Contains(mounts, root+"/data") {
		t.Errorf("the mount is gone while a file in it is open (%v)", err)
	}
	if _, err := os.Stat(root); err != nil {
		t.Errorf("the root is gone while a file system is mounted in it: %v", err)
	}
	held.Close()
	r.eventually("the mounts are gone", func() bool {
		mounts, err := r.Run("mount", "-p")
		return err == nil && !strings.Contains(mounts, root)
	})
	r.eventually("the root is removed", func() bool { _, err := os.Stat(root); return os.IsNotExist(err) })
	intact("after the removal")
}

// A task ignores SIGTERM and has a child in another session (case jail-4). One
// stop ends all its processes, even if the daemon is killed meanwhile, and
// leaves no zombie.
func TestTaskIgnoringTermIsKilled(t *testing.T) {
	t.Parallel()
	for name, killed := range map[string]bool{"one daemon": false, "daemon killed": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startHost(t)
			r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "mule", "--stop-grace-period", "2s", "app:1",
				"/bin/sh", "-c", "trap '' TERM; setsid sleep 4321 & sleep 4322 & while :; do wait; done")
			task := r.awaitRunning("mule", 1)[0]
			jail := r.jailOf(task)
			r.eventually("the task has three processes", func() bool {
				pids, err := r.Run("ps", "-J", jail, "-o", "pid=")
				return err == nil && len(strings.Fields(pids)) == 3
			})
			pids, err := r.Run("ps", "-J", jail, "-o", "pid=")
			if err != nil {
				t.Fatal(err)
			}
			r.docker("service", "rm", "mule")
			if killed {
				r.eventually("the stop signal is logged", func() bool { return r.logged("stop signal sent") })
				r.end(syscall.SIGKILL)
				r.start()
			}
			r.eventually("the jail is gone", func() bool { return r.jailCountIs(0) })
			for _, pid := range strings.Fields(pids) {
				if _, err := os.Stat("/proc/" + pid); err == nil {
					t.Errorf("process %s still exists, maybe as a zombie", pid)
				}
			}
			r.eventually("mounts and links are gone", func() bool {
				return !slices.ContainsFunc(r.Leftovers(), func(l string) bool {
					return strings.HasPrefix(l, "mount ") || strings.Contains(l, "interface s") && !bridge(l)
				})
			})
			r.checkRemovedJailsUntouched()
		})
	}
}
