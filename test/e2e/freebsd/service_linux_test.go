// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/testutil"
)

const webTable = "satl_p8080_tcp_80"

// createWeb creates the service that most tests use: the test server behind a
// published port, with a probe.
func (r *testHost) createWeb(args ...string) {
	r.t.Helper()
	r.createWebRunning(nil, args...)
}

// createWebRunning is createWeb with another command.
func (r *testHost) createWebRunning(command []string, args ...string) {
	r.t.Helper()
	argv := []string{
		"service", "create", "--detach", "--no-resolve-image", "--name", "web", "--publish", "8080:80", "--stop-grace-period", "2s", "--restart-delay", "100ms",
		"--health-cmd", "/app -probe http://$(hostname)/health", "--health-start-period", "60s", "--health-interval", "300ms", "--health-timeout", "20s", "--health-retries", "2",
	}
	r.docker(slices.Concat(argv, args, []string{"app:1"}, command)...)
}

// ignoreTerm runs the test server in a shell that ignores SIGTERM, so that it
// runs until the end of its grace period.
var ignoreTerm = []string{"/bin/sh", "-c", "trap : TERM; /app & while :; do wait; done"}

// TestService follows a service from its creation through probes, withdrawal,
// replacement, scaling and a restart of the daemon to its removal.
func TestService(t *testing.T) {
	testutil.Core(t)
	t.Parallel()
	r := startHost(t)
	r.createWeb("--replicas", "2")
	first := r.awaitRunning("web", 2)
	r.awaitPool(webTable, r.addrsOf(first))
	for _, task := range first {
		jail := r.World().Jail(r.jailOf(task))
		if !jail.VNET || jail.Dying {
			t.Errorf("jail is %+v, want it alive with VNET", jail)
		}
	}

	// A client's connections are redirected to the endpoints in turn.
	seen := make(map[netip.AddrPort]bool)
	for port := range uint16(4) {
		v := r.Packet("tcp", netip.AddrPortFrom(netip.MustParseAddr(clientAddr), 4000+port).String(), hostAddr+":8080")
		seen[v.Backend] = true
		if body, err := r.get("http://" + v.Backend.String() + "/"); err != nil || body == "" {
			t.Errorf("%v answers %q, %v", v, body, err)
		}
	}
	if len(seen) != 2 {
		t.Errorf("packets went to %v, want both endpoints", seen)
	}
	// The host itself reaches the port on each of its addresses.
	for _, url := range []string{"http://127.0.0.1:8080/", "http://" + hostAddr + ":8080/"} {
		r.eventually(url+" answers", func() bool { body, err := r.get(url); return err == nil && body != "" })
	}

	// An unhealthy task leaves the pool before it is stopped.
	sick := first[0]
	sickAddr, sickJail := r.addrOf(sick), r.jailOf(sick)
	if _, err := r.get("http://" + sickAddr + "/bad"); err != nil {
		t.Fatal(err)
	}
	var failed swarm.Task
	r.eventually("the unhealthy task has failed", func() bool {
		for _, task := range r.tasks("web") {
			if task.ID == sick.ID && task.Status.State == swarm.TaskStateFailed {
				failed = task
				return true
			}
		}
		return false
	})
	if !strings.Contains(failed.Status.Err, "unhealthy") {
		t.Errorf("Status.Err is %q, want \"unhealthy\" in it", failed.Status.Err)
	}
	now := r.awaitReplaced(sick, 2)
	r.awaitPool(webTable, r.addrsOf(now))
	if slices.Contains(r.pool(webTable), sickAddr) {
		t.Errorf("the failed task's address %s is in the pool", sickAddr)
	}
	r.checkWithdrawnBeforeRemoval(sickAddr, sickJail)

	// Scale up and down again.
	r.docker("service", "scale", "--detach", "web=3")
	r.awaitPool(webTable, r.addrsOf(r.awaitRunning("web", 3)))
	r.docker("service", "scale", "--detach", "web=1")
	kept := r.awaitRunning("web", 1)
	r.awaitPool(webTable, r.addrsOf(kept))

	// A killed daemon leaves everything in place, and the next one adopts the
	// same processes.
	jail := r.jailOf(kept[0])
	main := strconv.Itoa(kept[0].Status.ContainerStatus.PID)
	if pids := r.processesIn(jail); !slices.Contains(pids, main) {
		t.Fatalf("the jail has processes %v, want the main one, %s, among them", pids, main)
	}
	r.eventually("the addresses of ended tasks are virtual", func() bool {
		forwarded, _ := r.Table(r.redirectAnchor(), "satl_v_forwarded")
		taken, _ := r.Table(r.redirectAnchor(), "satl_v_taken")
		return len(forwarded) == 0 && len(taken) == 3
	})
	r.eventually("the tables of the removed slots are gone", func() bool { return !r.hasUnusedVirtualTable() })
	rules := r.pfState()
	r.end(syscall.SIGKILL)
	if got := r.pool(webTable); len(got) != 1 {
		t.Errorf("the killed daemon's pool is %v, want one endpoint", got)
	}
	r.start()
	if again := r.awaitRunning("web", 1); again[0].ID != kept[0].ID {
		t.Errorf("running task is %s, want the adopted %s", again[0].ID, kept[0].ID)
	}
	if pids := r.processesIn(jail); !slices.Contains(pids, main) {
		t.Errorf("after the restart the jail has processes %v, want still %s", pids, main)
	}
	r.eventually("the adopted task is healthy", func() bool {
		return strings.Contains(r.docker("ps", "--format", "{{.Status}}"), "(healthy)")
	})
	if after := r.pfState(); after != rules {
		t.Errorf("pf's rules were:\n%s\nand after the restart are:\n%s", rules, after)
	}
	if body, err := r.get("http://" + r.addrOf(kept[0]) + "/"); err != nil || body == "" {
		t.Errorf("the adopted task answers %q, %v", body, err)
	}

	// With PROXY protocol, satld accepts the connections, and pf lets them pass to it.
	r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "proxied", "--publish", "8081:81", "--stop-grace-period", "2s",
		"--label", "satl.publish.proxy_protocol=v2", "app:1", "/app", "-proxied", ":81")
	var answer string
	r.eventually("the proxied port answers", func() (ok bool) {
		var err error
		answer, err = r.get("http://" + hostAddr + ":8081/client/")
		return err == nil
	})
	if !strings.HasSuffix(answer, " "+hostAddr+" "+hostAddr+":8081") {
		t.Errorf("a task behind the proxy sees %q, want the host as the client", answer)
	}
	if v := r.Packet("tcp", clientAddr+":4100", hostAddr+":8081"); v.Backend.IsValid() || v.Refused || v.Dropped {
		t.Errorf("a client's packet to the proxied port: %+v, want it to reach satld", v)
	}

	r.docker("service", "rm", "web", "proxied")
	r.eventually("all jails are gone", func() bool { live, dying := r.Jails(); return len(live)+len(dying) == 0 })
	r.eventually("the pool is gone", func() bool { _, ok := r.Table(r.redirectAnchor(), webTable); return !ok })
}

// processesIn returns the PIDs of a jail's processes, including probes, in no
// particular order.
func (r *testHost) processesIn(jail string) []string {
	r.t.Helper()
	out, err := r.Run("ps", "-J", jail, "-o", "pid=")
	if err != nil {
		r.t.Fatalf("processes of jail %s: %q, %v", jail, out, err)
	}
	return strings.Fields(out)
}
