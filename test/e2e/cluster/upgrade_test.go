// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
)

var releases = flag.String("releases", "", "directories with the programs of the releases that TestUpgrade starts from, separated by spaces")

// previousRelease is the commit of the only release that a cluster mixes with.
const previousRelease = "5036306"

// A node and a cluster are upgraded from each release as docs/guides/upgrade.md describes: the cluster node by node
// from the previous release, and all together from older ones. No request fails, containers keep their processes and
// data, and new containers get the new shim. `make upgrade-test` builds the releases and runs this test.
func TestUpgrade(t *testing.T) {
	if *releases == "" {
		t.Skip("SKIPPED: needs the programs of earlier releases: run make upgrade-test")
	}
	for _, release := range strings.Fields(*releases) {
		t.Run(filepath.Base(release), func(t *testing.T) {
			t.Run("socket", func(t *testing.T) { testUpgradeWithSocket(t, release) })
			if !slices.Contains([]string{"9a80fcb", "3095a71", "c985597"}, filepath.Base(release)) { // these have no migrations
				t.Run("project", func(t *testing.T) { testUpgradeOfAProject(t, release) })
			}
			t.Run("node", func(t *testing.T) { testUpgrade(t, release, (*upgrade).nodeByNode) })
			if filepath.Base(release) == previousRelease {
				t.Run("path", func(t *testing.T) { testDataPathWithRelease(t, release) })
				t.Run("redeploy", func(t *testing.T) { testRedeployWithRelease(t, release) })
				t.Run("strangers", func(t *testing.T) { testStrangersWithRelease(t, release) })
				t.Run("cluster", func(t *testing.T) { testUpgrade(t, release, (*upgrade).nodeByNode, "manager", "manager", "worker") })
			} else {
				t.Run("join", func(t *testing.T) { testJoinsAreRefused(t, release) })
				t.Run("together", func(t *testing.T) { testUpgrade(t, release, (*upgrade).allTogether, "manager", "manager", "worker") })
				t.Run("late", func(t *testing.T) { testUpgrade(t, release, (*upgrade).withLateNodes, "manager", "manager", "worker") })
			}
			if filepath.Base(release) != "9a80fcb" { // it cannot read an encrypted store
				t.Run("back", func(t *testing.T) { testGoingBack(t, release) })
			}
		})
	}
}

// testUpgrade upgrades a cluster of one manager, and a node for each of the roles.
func testUpgrade(t *testing.T, release string, upgradeNodes func(*upgrade), roles ...string) {
	if len(roles) > 0 {
		harness.RequireTunnels(t)
	}
	u := newUpgrade(t, release, roles)
	u.deploy()
	tasks := containerPIDs(u.Site, "web", -1)
	load := u.StartLoad(8080, 10*time.Second)

	upgradeNodes(u)
	if now := containerPIDs(u.Site, "web", -1); len(now) != len(u.Nodes) || !maps.Equal(now, tasks) {
		t.Errorf("the tasks' containers and PIDs were %v and are %v", tasks, now)
	}
	if list := u.Nodes[0].Tasks("web"); len(list) != len(u.Nodes) {
		t.Errorf("web has had %d tasks, want the first %d: %+v", len(list), len(u.Nodes), list)
	}
	u.checkData()
	checkSlowReader(u.Nodes[0]) // while the release's shim still runs
	u.Nodes[0].Kill()
	u.Nodes[0].Start()
	u.awaitNodes()

	u.update()
	u.checkData()
	load.Stop()
	load.Wg.Wait()
	for i, report := range load.Reports {
		t.Logf("node %d: %s", i, report)
		if report.Requests == 0 || len(report.Failures) > 0 {
			t.Errorf("node %d: want requests without a failure: %v", i, report.Failures[:min(len(report.Failures), 10)])
		}
	}

	// The last node of a cluster keeps its old containers and their shim for `satld cleanup`.
	for i := range max(1, len(u.Nodes)-1) {
		u.finishContainers(i)
		harness.Eventually(t, time.Minute, "the release's shim ends after its last container", func() bool { return !harness.ProcessAlive(u.before[i].shim) })
	}
}

// nodeByNode upgrades one node at a time, managers first.
func (u *upgrade) nodeByNode() {
	for i := range u.Nodes {
		u.upgradeNode(i)
		u.checkCluster(fmt.Sprint("mixed", i))
	}
}

// testGoingBack returns an upgraded node to the release, which runs its services again, with their
// secrets and volumes.
func testGoingBack(t *testing.T, release string) {
	u := newUpgrade(t, release, nil)
	d := u.Nodes[0]
	u.deploy()
	u.upgradeNode(0)
	u.update()
	d.Term()
	argv := append(d.InNamespace(d.Program(), "cleanup"), d.Flags()...)
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil { //nolint:gosec // the program under test
		t.Fatalf("cleanup: %v\n%s", err, out)
	}
	harness.Install(t, release, d.Programs)
	d.Start()
	harness.Eventually(t, 2*time.Minute, "the services run again", func() bool {
		_, err := u.Fetch(u.Addr(0) + ":8080")
		return err == nil && d.Docker("ps", "-q", "--filter", "name=^/?db\\.") != ""
	})
	u.dbPID = d.OnlyContainer("db").State.Pid
	u.checkData()
	u.checkCluster("back")
}

// upgrade is a site whose nodes begin with the programs of a release.
type upgrade struct {
	*harness.Site
	roles   []string // of each node
	volumes bool     // the release has volumes
	before  []beforeUpgrade
	dbPID   int
	dbSum   string
}

// beforeUpgrade has the PIDs of a node's processes under the release.
type beforeUpgrade struct{ shim, counter int }

const upgradeSecret = "5e1f0c-the-password"

func newUpgrade(t *testing.T, release string, roles []string) *upgrade {
	u := &upgrade{Site: harness.NewSite(t, 0), roles: append([]string{"manager"}, roles...), volumes: filepath.Base(release) != "9a80fcb"}
	for i, role := range u.roles {
		u.Programs = t.TempDir()
		harness.Install(t, release, u.Programs)
		u.AddNode()
		if i > 0 {
			u.Join(i, role)
		}
	}
	u.awaitNodes()
	return u
}

func (u *upgrade) awaitNodes() {
	u.T.Helper()
	harness.Eventually(u.T, time.Minute, "all nodes are ready", func() bool {
		out, _, err := u.Nodes[u.Leader(-1)].Try("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
		return err == nil && strings.Count(out, "Ready") == len(u.Nodes) && !strings.Contains(out, "Unreachable")
	})
}

// deploy creates what must survive the upgrade.
func (u *upgrade) deploy() {
	first := u.Nodes[0]
	first.CreateFromText("secret", "password", upgradeSecret)
	first.Docker("network", "create", "-d", "overlay", "back")
	first.Docker("service", "create", "-q", "--name", "web", "--replicas", strconv.Itoa(len(u.Nodes)), "-p", "8080:80", "--network", "back",
		"--secret", "password", "--update-order", "start-first", "--update-monitor", "1s",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "30s", "app:1", "/app")
	if u.volumes {
		first.Docker("service", "create", "-q", "--name", "db", "--constraint", "node.id=="+harness.Node(u.T, first), "--stop-signal", "KILL",
			"--update-monitor", "1s", "--mount", "type=volume,source=data,target=/data", "app:1", "sleep", "10000")
		db := first.OnlyContainer("db")
		u.dbPID = db.State.Pid
		u.dbSum = first.Docker("exec", db.ID, "sh", "-c", "head -c 5000000 /dev/urandom >/data/rows; sha256sum /data/rows")
	}
	for i, d := range u.Nodes {
		d.Docker("run", "-d", "-i", "--name", "counter", "app:1", "sh", "-c",
			`i=0; until [ -e stop ]; do i=$((i+1)); echo $i; sleep 0.2; done; read line; echo "$i $line"; exit 7`)
		d.Docker("run", "-d", "-i", "-t", "--name", "terminal", "app:1", "sh", "-c", `read line; [ -t 0 ] && echo "got $line"; exit 8`)
		d.Docker("run", "-d", "--name", "meanwhile", "app:1", "sh", "-c", `trap 'echo bye; exit 9' TERM; echo on; sleep 10000 & wait`)
		d.Docker("run", "--name", "stopped", "app:1", "sh", "-c", "echo run >>file; cat file")
		harness.Eventually(u.T, time.Minute, "the container handles signals", func() bool { return d.Docker("logs", "meanwhile") == "on" })
		pid := d.PidOf("counter")
		u.before = append(u.before, beforeUpgrade{shim: harness.ParentOf(u.T, pid), counter: pid})
		harness.Eventually(u.T, time.Minute, fmt.Sprintf("all tasks answer through node %d", i), func() bool {
			seen := u.CountAnswers(u.Addr(i)+":8080", 3*len(u.Nodes))
			return len(seen) == len(u.Nodes) && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
}

// upgradeNode installs today's programs on a node, and restarts its daemon.
func (u *upgrade) upgradeNode(i int) {
	u.installAndStop(i)
	u.Nodes[i].Start()
	u.awaitNodes()
	u.checkAdopted(i)
}

// installAndStop installs today's programs on a node, and stops its daemon. A container then ends.
func (u *upgrade) installAndStop(i int) {
	t, d := u.T, u.Nodes[i]
	harness.Install(t, harness.Bin, d.Programs)
	ending := d.PidOf("meanwhile")
	d.Term()
	harness.Signal(t, ending, syscall.SIGTERM)
	harness.Eventually(t, time.Minute, "the container ends", func() bool { return !harness.ProcessAlive(ending) })
}

// checkAdopted checks the containers that the release has started with `docker run` on a node.
func (u *upgrade) checkAdopted(i int) {
	t, d := u.T, u.Nodes[i]
	if code, out := d.Docker("wait", "meanwhile"), d.Docker("logs", "meanwhile"); code != "9" || out != "on\nbye" {
		t.Errorf("node %d: the container that ended without a daemon has exit code %s and output %q", i, code, out)
	}
	if out := d.Docker("start", "-a", "stopped"); out != "run\nrun" {
		t.Errorf("node %d: the second run of a stopped container prints %q", i, out)
	}
	if pid := d.PidOf("counter"); pid != u.before[i].counter {
		t.Errorf("node %d: the container's PID was %d and is %d", i, u.before[i].counter, pid)
	}
	if got, want := d.Docker("exec", "terminal", "/app", "-lookup", "counter"), d.Docker("inspect", "--format", "{{.NetworkSettings.IPAddress}}", "counter"); got != want {
		t.Errorf("node %d: at the gateway in an old container's resolv.conf, counter is %q, want %s", i, got, want)
	}
	d.Docker("run", "-d", "--name", "new", "app:1", "sleep", "10000")
	runs, err1 := harness.ProgramOf(harness.ParentOf(t, d.PidOf("new")))
	installed, err2 := os.Stat(d.Program())
	if err := errors.Join(err1, err2); err != nil || !os.SameFile(runs, installed) {
		t.Errorf("node %d: the shim of a new container does not run the installed program: %v", i, err)
	}
}

// checkCluster checks that the nodes work together, whichever version each has: every manager
// accepts changes, every node starts a task with the secret, and the overlay network connects them.
func (u *upgrade) checkCluster(service string) {
	u.Nodes[0].Docker("service", "create", "-q", "--name", service, "--mode", "global", "--secret", "password", "--network", "back",
		"--stop-signal", "KILL", "--update-monitor", "1s", "app:1", "sleep", "10000")
	var addresses []string
	for _, d := range u.Nodes {
		for _, id := range strings.Fields(d.Docker("ps", "-q", "--filter", `name=^/?web\.`)) {
			addresses = append(addresses, d.Docker("inspect", "--format", "{{.NetworkSettings.Networks.back.IPAddress}}", id))
		}
	}
	for i, d := range u.Nodes {
		id := d.Docker("ps", "-q", "--filter", "name="+service+".")
		if got := d.Docker("exec", id, "cat", "/run/secrets/password"); got != upgradeSecret {
			u.T.Errorf("node %d: a new task has the secret %q", i, got)
		}
		for _, host := range append(addresses, "web") {
			harness.Eventually(u.T, 10*time.Second, fmt.Sprintf("a new task on node %d reaches %s", i, host), func() bool {
				out, stderr, err := d.Try("exec", id, "timeout", "5", "/app", "-probe", "http://"+host+"/")
				if err != nil {
					u.T.Logf("node %d, %s: %v: %s%s", i, host, err, out, stderr)
				}
				return err == nil
			})
		}
		if u.roles[i] == "manager" {
			d.CreateFromText("config", fmt.Sprint(service, "-", i), "from a manager")
			d.Docker("service", "update", "-d", "--label-add", "changed=yes", service)
			d.Docker("service", "rollback", "-d", service)
			if labels := d.Docker("service", "inspect", "--format", "{{.Spec.Labels}}", service); strings.Contains(labels, "changed") {
				u.T.Errorf("node %d: after a rollback the service has the labels %s", i, labels)
			}
		}
	}
	u.Nodes[0].Docker("service", "rm", service)
}

// checkData checks the secret of each task of web, and the volume.
func (u *upgrade) checkData() {
	for i, d := range u.Nodes {
		for _, id := range strings.Fields(d.Docker("ps", "-q", "--filter", `name=^/?web\.`)) {
			if got := d.Docker("exec", id, "cat", "/run/secrets/password"); got != upgradeSecret {
				u.T.Errorf("node %d: task %s has the secret %q", i, id, got)
			}
		}
	}
	if u.volumes {
		db := u.Nodes[0].OnlyContainer("db")
		if sum := u.Nodes[0].Docker("exec", db.ID, "sha256sum", "/data/rows"); sum != u.dbSum || db.State.Pid != u.dbPID {
			u.T.Errorf("db has PID %d and data %s, want %d and %s", db.State.Pid, sum, u.dbPID, u.dbSum)
		}
	}
}

// update replaces all tasks by rolling updates.
func (u *upgrade) update() {
	first := u.Nodes[0]
	replace := func(service string) {
		old := first.Running(service)
		first.Docker("service", "update", "-d", "-q", "--image", "app:2", service)
		first.AwaitUpdate(3*time.Minute, service, "completed")
		harness.Eventually(u.T, time.Minute, "only new tasks of "+service+" run", func() bool {
			now := slices.DeleteFunc(first.Tasks(service), func(x harness.Task) bool { return x.Status.State != "running" })
			return len(now) == len(old) && !slices.ContainsFunc(now, func(x harness.Task) bool {
				return slices.ContainsFunc(old, func(o harness.Task) bool { return o.ID == x.ID })
			})
		})
	}
	replace("web")
	if u.volumes {
		replace("db")
		u.dbPID = first.OnlyContainer("db").State.Pid
	}
}

// finishContainers ends the containers that the release has started with `docker run` on a node,
// and checks their stdio and exit codes.
func (u *upgrade) finishContainers(i int) {
	t, d := u.T, u.Nodes[i]
	d.Docker("exec", "counter", "touch", "stop")
	typeInto(d, "counter", "lines\n")
	code, lines := d.Docker("wait", "counter"), strings.Split(d.Docker("logs", "counter"), "\n")
	var want []string
	for n := 1; n < len(lines); n++ {
		want = append(want, strconv.Itoa(n))
	}
	if want = append(want, fmt.Sprint(len(want), " lines")); code != "7" || !slices.Equal(lines, want) {
		t.Errorf("node %d: the counter has exit code %s and output %q, want 7 and every number", i, code, lines)
	}
	typeInto(d, "terminal", "keys\n")
	if code, out := d.Docker("wait", "terminal"), d.Docker("logs", "terminal"); code != "8" || !strings.HasSuffix(out, "got keys") {
		t.Errorf("node %d: the container with a terminal has exit code %s and output %q", i, code, out)
	}
}

// typeInto writes to a container's stdin. It uses the API, because the Docker CLI attaches to a
// terminal only from a terminal.
func typeInto(d *harness.Daemon, name, text string) {
	d.T.Helper()
	req, err := http.NewRequestWithContext(d.T.Context(), http.MethodPost, "http://satl/containers/"+name+"/attach?stream=1&stdin=1&stdout=1", nil)
	if err != nil {
		d.T.Fatal(err)
	}
	req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := harness.UnixClient(d.Sock, 0).Do(req)
	if err != nil {
		d.T.Fatal(err)
	}
	defer resp.Body.Close()
	stdin, ok := resp.Body.(io.Writer)
	if !ok {
		d.T.Fatalf("attach to %s: %s", name, resp.Status)
	}
	if _, err := io.WriteString(stdin, text); err != nil {
		d.T.Fatal(err)
	}
	d.AwaitContainer(time.Minute, name, "it ends", func(c container.InspectResponse) bool { return !c.State.Running })
}

// checkSlowReader checks that all output of a new container reaches a client that reads late.
func checkSlowReader(d *harness.Daemon) {
	d.T.Helper()
	for _, flags := range []string{"", "--rm"} {
		script := `docker "$@" run ` + flags + ` app:1 head -c 60000000 /dev/zero | (sleep 4; wc -c)`
		out, err := exec.Command(harness.BySystem("bash", "sh"), "-o", "pipefail", "-c", script, "sh", "-H", "unix://"+d.Sock).CombinedOutput()
		if err != nil || strings.TrimSpace(string(out)) != "60000000" {
			d.T.Errorf("%s: %v: %s", script, err, out)
		}
	}
}

// testUpgradeWithSocket upgrades satld under a container that the release has started with the socket.
func testUpgradeWithSocket(t *testing.T, release string) {
	s := harness.NewSite(t, 0)
	s.Programs = release
	d := s.AddNode()
	d.Docker("run", "-d", "--name", "proxy", "-v", d.Sock+":/docker.sock:ro", "app:1")
	d.Term()
	d.Programs = ""
	d.Start()
	d.Docker("exec", "proxy", "/app", "-socket", "/docker.sock", "-probe", "http://satl/_ping")
}
