// SPDX-License-Identifier: BSD-2-Clause

package e2e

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

	"satld/jail/procstat"
)

var releases = flag.String("releases", "", "directories with the programs of the releases that TestUpgrade starts from, separated by spaces")

// A node, and a cluster node by node, is upgraded from each release as docs/upgrade.md
// describes. No request fails, containers keep their processes and data, and new containers get
// the new shim. `make upgrade-test` builds the releases and runs this test.
func TestUpgrade(t *testing.T) {
	if *releases == "" {
		t.Skip("SKIPPED: needs the programs of earlier releases: run make upgrade-test")
	}
	for _, release := range strings.Fields(*releases) {
		t.Run(filepath.Base(release), func(t *testing.T) {
			t.Run("socket", func(t *testing.T) { testUpgradeWithSocket(t, release) })
			t.Run("addresses", func(t *testing.T) { testAddressesWithRelease(t, release) })
			t.Run("node", func(t *testing.T) { testUpgrade(t, release) })
			t.Run("cluster", func(t *testing.T) { testUpgrade(t, release, "manager", "manager", "worker") })
			if filepath.Base(release) != "9a80fcb" { // it cannot read an encrypted store
				t.Run("back", func(t *testing.T) { testGoingBack(t, release) })
			}
		})
	}
}

// testUpgrade upgrades a cluster of one manager, and a node for each of the roles.
func testUpgrade(t *testing.T, release string, roles ...string) {
	u := newUpgrade(t, release, roles)
	u.deploy()
	tasks := u.containerPIDs("web", -1)
	load := u.startLoad(8080, 10*time.Second)

	for i := range u.nodes { // managers first
		u.upgradeNode(i)
		u.checkCluster(fmt.Sprint("mixed", i))
	}
	if now := u.containerPIDs("web", -1); len(now) != len(u.nodes) || !maps.Equal(now, tasks) {
		t.Errorf("the tasks' containers and PIDs were %v and are %v", tasks, now)
	}
	if list := u.nodes[0].tasks("web"); len(list) != len(u.nodes) {
		t.Errorf("web has had %d tasks, want the first %d: %+v", len(list), len(u.nodes), list)
	}
	u.checkData()
	u.nodes[0].checkSlowReader() // while the release's shim still runs
	u.nodes[0].kill()
	u.nodes[0].start()
	u.awaitNodes()

	u.update()
	u.checkData()
	load.stop()
	load.wg.Wait()
	for i, report := range load.reports {
		t.Logf("node %d: %s", i, report)
		if report.Requests == 0 || len(report.Failures) > 0 {
			t.Errorf("node %d: want requests without a failure: %v", i, report.Failures[:min(len(report.Failures), 10)])
		}
	}

	// The last node of a cluster keeps its old containers and their shim for `satld cleanup`.
	for i := range max(1, len(u.nodes)-1) {
		u.finishContainers(i)
		eventually(t, time.Minute, "the release's shim ends after its last container", func() bool { return !processAlive(u.before[i].shim) })
	}
}

// testGoingBack returns an upgraded node to the release, which runs its services again, with their
// secrets and volumes.
func testGoingBack(t *testing.T, release string) {
	u := newUpgrade(t, release, nil)
	d := u.nodes[0]
	u.deploy()
	u.upgradeNode(0)
	u.update()
	d.term()
	argv := append(d.inNamespace(d.program(), "cleanup"), d.flags()...)
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil { //nolint:gosec // the program under test
		t.Fatalf("cleanup: %v\n%s", err, out)
	}
	install(t, release, d.programs)
	d.start()
	eventually(t, 2*time.Minute, "the services run again", func() bool {
		_, err := u.fetch(u.addr(0) + ":8080")
		return err == nil && d.docker("ps", "-q", "--filter", "name=^/?db\\.") != ""
	})
	u.dbPID = d.onlyContainer("db").State.Pid
	u.checkData()
	u.checkCluster("back")
}

// upgrade is a site whose nodes begin with the programs of a release.
type upgrade struct {
	*site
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
	u := &upgrade{site: newSite(t, 0), roles: append([]string{"manager"}, roles...), volumes: filepath.Base(release) != "9a80fcb"}
	for i, role := range u.roles {
		u.programs = t.TempDir()
		install(t, release, u.programs)
		u.addNode()
		if i > 0 {
			u.join(i, role)
		}
	}
	u.awaitNodes()
	return u
}

// install replaces the programs in a directory with new files, as a package manager does.
func install(t *testing.T, from, to string) {
	t.Helper()
	argv := []string{filepath.Join(from, "satld"), filepath.Join(from, "satl"), filepath.Join(from, "satl-init"), to}
	if out, err := exec.Command("install", argv...).CombinedOutput(); err != nil {
		t.Fatalf("install: %v: %s", err, out)
	}
}

func (u *upgrade) awaitNodes() {
	u.t.Helper()
	eventually(u.t, time.Minute, "all nodes are ready", func() bool {
		out, _, err := u.nodes[u.leader(-1)].try("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
		return err == nil && strings.Count(out, "Ready") == len(u.nodes) && !strings.Contains(out, "Unreachable")
	})
}

// deploy creates what must survive the upgrade.
func (u *upgrade) deploy() {
	first := u.nodes[0]
	first.createFromText("secret", "password", upgradeSecret)
	first.docker("network", "create", "-d", "overlay", "back")
	first.docker("service", "create", "-q", "--name", "web", "--replicas", strconv.Itoa(len(u.nodes)), "-p", "8080:80", "--network", "back",
		"--secret", "password", "--update-order", "start-first", "--update-monitor", "1s",
		"--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "--health-timeout", "30s", "app:1", "/app")
	if u.volumes {
		first.docker("service", "create", "-q", "--name", "db", "--constraint", "node.id=="+node(u.t, first), "--stop-signal", "KILL",
			"--update-monitor", "1s", "--mount", "type=volume,source=data,target=/data", "app:1", "sleep", "10000")
		db := first.onlyContainer("db")
		u.dbPID = db.State.Pid
		u.dbSum = first.docker("exec", db.ID, "sh", "-c", "head -c 5000000 /dev/urandom >/data/rows; sha256sum /data/rows")
	}
	for i, d := range u.nodes {
		d.docker("run", "-d", "-i", "--name", "counter", "app:1", "sh", "-c",
			`i=0; until [ -e stop ]; do i=$((i+1)); echo $i; sleep 0.2; done; read line; echo "$i $line"; exit 7`)
		d.docker("run", "-d", "-i", "-t", "--name", "terminal", "app:1", "sh", "-c", `read line; [ -t 0 ] && echo "got $line"; exit 8`)
		d.docker("run", "-d", "--name", "meanwhile", "app:1", "sh", "-c", `trap 'echo bye; exit 9' TERM; echo on; sleep 10000 & wait`)
		d.docker("run", "--name", "stopped", "app:1", "sh", "-c", "echo run >>file; cat file")
		eventually(u.t, time.Minute, "the container handles signals", func() bool { return d.docker("logs", "meanwhile") == "on" })
		pid := d.pidOf("counter")
		u.before = append(u.before, beforeUpgrade{shim: parentOf(u.t, pid), counter: pid})
		eventually(u.t, time.Minute, fmt.Sprintf("all tasks answer through node %d", i), func() bool {
			seen := u.countAnswers(u.addr(i)+":8080", 3*len(u.nodes))
			return len(seen) == len(u.nodes) && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
}

// upgradeNode installs today's programs on a node, and restarts its daemon. A container ends while
// the daemon is stopped.
func (u *upgrade) upgradeNode(i int) {
	t, d := u.t, u.nodes[i]
	install(t, bin, d.programs)
	ending := d.pidOf("meanwhile")
	d.term()
	signal(t, ending, syscall.SIGTERM)
	eventually(t, time.Minute, "the container ends", func() bool { return !processAlive(ending) })
	d.start()
	u.awaitNodes()

	if code, out := d.docker("wait", "meanwhile"), d.docker("logs", "meanwhile"); code != "9" || out != "on\nbye" {
		t.Errorf("node %d: the container that ended without a daemon has exit code %s and output %q", i, code, out)
	}
	if out := d.docker("start", "-a", "stopped"); out != "run\nrun" {
		t.Errorf("node %d: the second run of a stopped container prints %q", i, out)
	}
	if pid := d.pidOf("counter"); pid != u.before[i].counter {
		t.Errorf("node %d: the container's PID was %d and is %d", i, u.before[i].counter, pid)
	}
	if got, want := d.docker("exec", "terminal", "/app", "-lookup", "counter"), d.docker("inspect", "--format", "{{.NetworkSettings.IPAddress}}", "counter"); got != want {
		t.Errorf("node %d: at the gateway in an old container's resolv.conf, counter is %q, want %s", i, got, want)
	}
	d.docker("run", "-d", "--name", "new", "app:1", "sleep", "10000")
	runs, err1 := os.Stat(fmt.Sprintf("/proc/%d/exe", parentOf(t, d.pidOf("new"))))
	installed, err2 := os.Stat(d.program())
	if err := errors.Join(err1, err2); err != nil || !os.SameFile(runs, installed) {
		t.Errorf("node %d: the shim of a new container does not run the installed program: %v", i, err)
	}
}

// checkCluster checks that the nodes work together, whichever version each has: every manager
// accepts changes, every node starts a task with the secret, and the overlay network connects them.
func (u *upgrade) checkCluster(service string) {
	u.nodes[0].docker("service", "create", "-q", "--name", service, "--mode", "global", "--secret", "password", "--network", "back",
		"--stop-signal", "KILL", "--update-monitor", "1s", "app:1", "sleep", "10000")
	var addresses []string
	for _, d := range u.nodes {
		for _, id := range strings.Fields(d.docker("ps", "-q", "--filter", `name=^/?web\.`)) {
			addresses = append(addresses, d.docker("inspect", "--format", "{{.NetworkSettings.Networks.back.IPAddress}}", id))
		}
	}
	for i, d := range u.nodes {
		id := d.docker("ps", "-q", "--filter", "name="+service+".")
		if got := d.docker("exec", id, "cat", "/run/secrets/password"); got != upgradeSecret {
			u.t.Errorf("node %d: a new task has the secret %q", i, got)
		}
		for _, host := range append(addresses, "web") {
			eventually(u.t, 10*time.Second, fmt.Sprintf("a new task on node %d reaches %s", i, host), func() bool {
				out, stderr, err := d.try("exec", id, "timeout", "5", "/app", "-probe", "http://"+host+"/")
				if err != nil {
					u.t.Logf("node %d, %s: %v: %s%s", i, host, err, out, stderr)
				}
				return err == nil
			})
		}
		if u.roles[i] == "manager" {
			d.createFromText("config", fmt.Sprint(service, "-", i), "from a manager")
		}
	}
	u.nodes[0].docker("service", "rm", service)
}

// checkData checks the secret of each task of web, and the volume.
func (u *upgrade) checkData() {
	for i, d := range u.nodes {
		for _, id := range strings.Fields(d.docker("ps", "-q", "--filter", `name=^/?web\.`)) {
			if got := d.docker("exec", id, "cat", "/run/secrets/password"); got != upgradeSecret {
				u.t.Errorf("node %d: task %s has the secret %q", i, id, got)
			}
		}
	}
	if u.volumes {
		db := u.nodes[0].onlyContainer("db")
		if sum := u.nodes[0].docker("exec", db.ID, "sha256sum", "/data/rows"); sum != u.dbSum || db.State.Pid != u.dbPID {
			u.t.Errorf("db has PID %d and data %s, want %d and %s", db.State.Pid, sum, u.dbPID, u.dbSum)
		}
	}
}

// update replaces all tasks by rolling updates.
func (u *upgrade) update() {
	first := u.nodes[0]
	replace := func(service string) {
		old := first.running(service)
		first.docker("service", "update", "-d", "-q", "--image", "app:2", service)
		first.awaitUpdate(3*time.Minute, service, "completed")
		eventually(u.t, time.Minute, "only new tasks of "+service+" run", func() bool {
			now := slices.DeleteFunc(first.tasks(service), func(x task) bool { return x.Status.State != "running" })
			return len(now) == len(old) && !slices.ContainsFunc(now, func(x task) bool {
				return slices.ContainsFunc(old, func(o task) bool { return o.ID == x.ID })
			})
		})
	}
	replace("web")
	if u.volumes {
		replace("db")
		u.dbPID = first.onlyContainer("db").State.Pid
	}
}

// finishContainers ends the containers that the release has started with `docker run` on a node,
// and checks their stdio and exit codes.
func (u *upgrade) finishContainers(i int) {
	t, d := u.t, u.nodes[i]
	d.docker("exec", "counter", "touch", "stop")
	d.typeInto("counter", "lines\n")
	code, lines := d.docker("wait", "counter"), strings.Split(d.docker("logs", "counter"), "\n")
	var want []string
	for n := 1; n < len(lines); n++ {
		want = append(want, strconv.Itoa(n))
	}
	if want = append(want, fmt.Sprint(len(want), " lines")); code != "7" || !slices.Equal(lines, want) {
		t.Errorf("node %d: the counter has exit code %s and output %q, want 7 and every number", i, code, lines)
	}
	d.typeInto("terminal", "keys\n")
	if code, out := d.docker("wait", "terminal"), d.docker("logs", "terminal"); code != "8" || !strings.HasSuffix(out, "got keys") {
		t.Errorf("node %d: the container with a terminal has exit code %s and output %q", i, code, out)
	}
}

// typeInto writes to a container's stdin. It uses the API, because the Docker CLI attaches to a
// terminal only from a terminal.
func (d *daemon) typeInto(name, text string) {
	d.t.Helper()
	req, err := http.NewRequestWithContext(d.t.Context(), http.MethodPost, "http://satl/containers/"+name+"/attach?stream=1&stdin=1&stdout=1", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := unixClient(d.sock, 0).Do(req)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	stdin, ok := resp.Body.(io.Writer)
	if !ok {
		d.t.Fatalf("attach to %s: %s", name, resp.Status)
	}
	if _, err := io.WriteString(stdin, text); err != nil {
		d.t.Fatal(err)
	}
	d.awaitContainer(time.Minute, name, "it ends", func(c container.InspectResponse) bool { return !c.State.Running })
}

// checkSlowReader checks that all output of a new container reaches a client that reads late.
func (d *daemon) checkSlowReader() {
	d.t.Helper()
	for _, flags := range []string{"", "--rm"} {
		script := `docker "$@" run ` + flags + ` app:1 head -c 60000000 /dev/zero | (sleep 4; wc -c)`
		out, err := exec.Command("bash", "-o", "pipefail", "-c", script, "bash", "-H", "unix://"+d.sock).CombinedOutput()
		if err != nil || strings.TrimSpace(string(out)) != "60000000" {
			d.t.Errorf("%s: %v: %s", script, err, out)
		}
	}
}

// pidOf returns the PID of a running container.
func (d *daemon) pidOf(name string) int {
	d.t.Helper()
	c, ok := d.findContainer(name)
	if !ok || !c.State.Running {
		d.t.Fatalf("container %s does not run", name)
	}
	return c.State.Pid
}

func parentOf(t *testing.T, pid int) int {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	stat, err := procstat.Parse(string(data))
	if err != nil {
		t.Fatal(err)
	}
	return stat.Parent
}
