// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: limits memory with cgroups, and mounts another boot ID in /proc.

package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

var yearDeploys = flag.Int("year", 0, "run TestYear with so many deploys")

const (
	yearDisk  = 320 // MiB for each node
	yearImage = 5   // MiB that each deploy brings
)

// year is a site that is left alone: a shop on both nodes, and a database with a volume on the worker.
type year struct {
	*smallSite
	deploys int
	used    [2][]uint64 // MiB on each node's disk, after each deploy
}

// TestYear plays the deploys and faults of a year, and repairs nothing.
func TestYear(t *testing.T) {
	if *yearDeploys == 0 {
		t.Skip("needs -year, as in `make soak`")
	}
	y := newYear(t)
	faults := []struct {
		incident string // the beginning of its title
		play     func()
	}{
		{"node worker got a new address", func() { y.SetAddr(1, "10.77.0.52") }},
		{"node manager got a new address", func() { y.SetAddr(0, "10.77.0.51") }},
		{"the cluster had no leader", y.cutPower},
		{"node worker had a clone", y.bootClone},
		{"node worker was short of memory", y.hogMemory},
		{"db crashed 4 times", y.crashDatabase},
	}
	for i, f := range faults {
		y.deployUpTo(*yearDeploys * (i + 1) / (len(faults) + 1))
		begun := time.Now()
		f.play()
		y.awaitIncident(f.incident)
		y.awaitWell()
		t.Logf("%s: well after %v", f.incident, time.Since(begun).Round(time.Second))
	}
	y.deployUpTo(*yearDeploys)
	y.awaitIncident(fmt.Sprintf("deploy of shop (revision %d, completed)", y.deploys+1))

	for _, in := range y.manager.Incidents() {
		if in.Kind != satl.FindingDeploy {
			t.Logf("%s for %v: %s: %v", in.Start.Format(time.TimeOnly), in.Duration.Round(time.Second), in.Title, in.Causes)
		}
	}
	for _, f := range faults {
		if found := y.incidents(f.incident); len(found) != 1 || found[0].Times != max(found[0].Crashes, 1) || len(found[0].Causes) == 0 {
			t.Errorf("want %q once, with its cause: %+v", f.incident, found)
		}
	}
	if out, _ := y.manager.Satl("incidents"); strings.Count(out, "does not have its address "+y.Addr(0)) != 1 {
		t.Error("want the late DHCP once")
	}
	if n := len(y.incidents("deploy of shop")); n != y.deploys+1 {
		t.Errorf("%d deploys are recorded, want %d", n, y.deploys+1)
	}
	if data := y.worker.Docker("exec", y.database(), "cat", "/data/orders"); data != "January" {
		t.Errorf("the volume has %q", data)
	}
	y.checkDisks()
}

func newYear(t *testing.T) *year {
	memory := harness.NewMemory(t, "256M")
	disk := func(t *testing.T) string {
		dir := memoryDisk(t)
		nettest.Must(t, unix.Mount("", dir, "", unix.MS_REMOUNT, fmt.Sprintf("size=%dm", yearDisk)))
		return dir
	}
	y := &year{smallSite: newSmallCluster(t, disk)}
	y.worker.Term()
	y.worker.Extra = append(slices.Clone(y.worker.Extra), memory.Flag())
	y.worker.Start()
	y.manager.ExpectSatl(0, "", "swarm update --preset production")
	y.manager.ExpectSatl(0, "", "service create --name shop --replicas 2 -p 8080:80 --health-http /health --update-monitor 1ms --update-parallelism 2 "+y.push(0, yearImage))
	y.manager.ExpectSatl(0, "", "service create --name db -p 8081:80 --health-http /health --mount src=data,dst=/data --constraint "+onWorker+" app:1")
	y.worker.Docker("exec", y.database(), "sh", "-c", "echo January >/data/orders")
	y.awaitWell()
	return y
}

// database returns the ID of its container.
func (y *year) database() string { return y.worker.Docker("ps", "-q", "--filter", "name=db.") }

// deployUpTo deploys new images under load, until there have been so many deploys.
func (y *year) deployUpTo(n int) {
	load := y.StartLoad(8080, harness.Patient)
	for y.deploys < n {
		y.deploys++
		y.manager.ExpectSatl(0, "", "service update --image "+y.push(y.deploys, yearImage)+" shop")
		for i := range y.used {
			var fs unix.Statfs_t
			nettest.Must(y.T, unix.Statfs(y.disks[y.Nodes[i]], &fs))
			y.used[i] = append(y.used[i], yearDisk*(fs.Blocks-fs.Bfree)/fs.Blocks)
		}
	}
	if failed, _ := load.Finish(); len(failed) > 0 {
		y.T.Errorf("up to deploy %d, %d requests have failed; the first: %+v", n, len(failed), failed[0])
	}
}

func (y *year) incidents(title string) []satl.Incident {
	var list satl.Incidents
	if status, body := y.manager.Call(http.MethodGet, "/satl/v1/incidents", nil); status == http.StatusOK { // it may be restarting
		nettest.Must(y.T, json.Unmarshal(body, &list))
	}
	return slices.DeleteFunc(list.Incidents, func(in satl.Incident) bool { return !strings.HasPrefix(in.Title, title) })
}

func (y *year) awaitIncident(title string) {
	y.T.Helper()
	harness.Eventually(y.T, 2*time.Minute, "an incident says: "+title, func() bool { return len(y.incidents(title)) > 0 })
}

// awaitWell waits until the status is green, and both nodes lead to all tasks.
func (y *year) awaitWell() {
	y.T.Helper()
	harness.Eventually(y.T, 3*time.Minute, "the site is well", func() bool {
		for i := range y.used {
			tasks := map[string]bool{}
			for _, port := range slices.Repeat([]string{":8080", ":8081"}, 4) {
				task, err := y.Fetch(y.Addr(i) + port)
				if err != nil {
					return false
				}
				tasks[task] = true
			}
			if len(tasks) != 3 {
				return false
			}
		}
		out, code := y.manager.Satl("status")
		return code == 0 && strings.HasPrefix(out, "2 of 2 services healthy; 2 of 2 nodes ready")
	})
}

// cutPower takes the power from both machines. The router returns only after the manager has given the worker up.
func (y *year) cutPower() {
	var tasks []int
	for _, d := range y.Nodes {
		for id := range strings.FieldsSeq(d.Docker("ps", "-q")) {
			tasks = append(tasks, d.PidOf(id))
		}
	}
	y.PowerOff(0)
	y.PowerOff(1)
	for _, pid := range tasks {
		harness.Signal(y.T, pid, unix.SIGKILL)
	}
	const bootID = "/proc/sys/kernel/random/boot_id" // the tests have their own mount namespace
	next := filepath.Join(y.T.TempDir(), "boot_id")
	harness.WriteFile(y.T, next, "after-the-power-cut\n")
	nettest.Must(y.T, unix.Mount(next, bootID, "", unix.MS_BIND, ""))
	y.T.Cleanup(func() { nettest.Must(y.T, unix.Unmount(bootID, 0)) })

	y.BootWithoutAddr(0)
	y.BootWithoutAddr(1)
	awaitStatus(y.manager, 1, "node worker is down")
	y.SetAddr(1, y.Addr(1))
	y.SetAddr(0, y.Addr(0))
}

func (y *year) bootClone() {
	before, clone := y.database(), y.Clone(1)
	y.Nodes[clone].Extra = []string{"--listen-addr", "0.0.0.0:2377", "--node-name", "worker"} // on a disk of its own
	y.Nodes[clone].Start()
	y.awaitIncident("node worker had a clone")
	y.PowerOff(clone)
	y.Nodes = y.Nodes[:clone]
	if y.database() != before {
		y.T.Error("the clone has cost the database its task")
	}
}

// hogMemory runs a process that wants more memory than the worker has.
func (y *year) hogMemory() {
	y.worker.ExpectSatl(137, "", "run --rm app:1 dd if=/dev/zero of=/dev/null bs=400M count=1")
}

func (y *year) crashDatabase() {
	for i := range 4 {
		y.worker.Docker("kill", y.database())
		harness.Eventually(y.T, 3*time.Minute, "the crash is over", func() bool {
			found := y.incidents("db crashed")
			return len(found) > 0 && found[0].Crashes > i && !found[0].End.IsZero()
		})
	}
	y.manager.ExpectSatl(0, "db keeps crashing (4 times)", "status")
}

// checkDisks checks that no deploy has taken a disk past the level at which its node deletes images. Below that level, use
// grows with each image that the node runs, so the time at which it levels off depends on where the tasks were placed.
func (y *year) checkDisks() {
	const collectAt = yearDisk * 80 / 100 // see docs/guides/disk-and-logs.md
	y.checkNeverShort()
	for i, used := range y.used {
		y.T.Logf("node %d: MiB in use after each deploy: %v", i, used)
		// An arriving image waits for room. Other writes, such as those of the raft log, do not.
		if peak := slices.Max(used); peak >= collectAt+yearImage {
			y.T.Errorf("node %d has used %d MiB, but must delete images from %d MiB on", i, peak, collectAt)
		}
	}
}
