// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/host/platform"
	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"
)

// clientSocket returns the address and port of a client's n-th socket.
func clientSocket(n int) string { return fmt.Sprintf("%s:%d", clientAddr, 40000+n) }

// A UDP flow moves to a current endpoint of the pool soon after each change, and
// no state with a removed address is left (case pool-1).
func TestUDPFlowsFollowThePool(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "dns", "--publish", "5300:5300/udp", "--stop-grace-period", "2s",
		"app:1", "/app", "-udp", ":5300")
	send := func() string { return r.Packet("udp", clientSocket(0), hostAddr+":5300").Backend.Addr().String() }
	// Keep sending packets: each one renews its state.
	follows := func(what string, endpoints []string, removed ...string) {
		t.Helper()
		r.awaitPool("satl_p5300_udp_5300", endpoints)
		start := time.Now()
		r.within(20*time.Second, what, func() bool {
			to := send()
			for _, addr := range removed {
				if to == addr || len(r.States(addr)) > 0 {
					return false
				}
			}
			return len(endpoints) == 0 || slices.Contains(endpoints, to)
		})
		t.Logf("%s: %v after the change of the table", what, time.Since(start).Round(time.Millisecond))
	}
	a := r.addrOf(r.awaitRunning("dns", 1)[0])
	follows("the flow goes to the first task", []string{a})
	r.docker("service", "scale", "--detach", "dns=0")
	follows("the flow goes to no task", nil, a)
	// The rule refuses the packet. Once the port has gone with the last jail,
	// the host refuses it.
	if v := r.Packet("udp", clientSocket(1), hostAddr+":5300"); v.Backend.IsValid() || v.Dropped {
		t.Errorf("verdict is %+v, want the packet refused with no task running", v)
	}
	r.docker("service", "scale", "--detach", "dns=2")
	two := r.addrsOf(r.awaitRunning("dns", 2))
	follows("the flow goes to one of two tasks", two, a)
	r.within(20*time.Second, "the flow that began without tasks reaches one", func() bool {
		return slices.Contains(two, r.Packet("udp", clientSocket(1), hostAddr+":5300").Backend.Addr().String())
	})
	for n := range 6 { // flows to both of them
		r.Packet("udp", clientSocket(10+n), hostAddr+":5300")
	}
	r.docker("service", "scale", "--detach", "dns=1")
	left := r.addrOf(r.awaitRunning("dns", 1)[0])
	gone := two[0]
	if gone == left {
		gone = two[1]
	}
	follows("the flow goes to the remaining task", []string{left}, gone)
	if len(r.States(left)) == 0 {
		t.Error("the flows to the remaining task were cut too")
	}
	r.docker("service", "rm", "dns")
	r.eventually("all flows are cut", func() bool { return len(r.States(left)) == 0 })
}

// redirects returns the states that redirect packets to an endpoint. Of the two
// states of a flow it is the inbound one.
func (r *testHost) redirects(addr string) []world.State {
	r.t.Helper()
	return slices.DeleteFunc(r.States(addr), func(s world.State) bool { return !s.Redirected() || !strings.HasPrefix(s.Backend, addr+":") })
}

// countFlows counts the flows to an endpoint.
func (r *testHost) countFlows(addr string) (halfOpen, established int) {
	r.t.Helper()
	for _, s := range r.redirects(addr) {
		if s.HalfOpen {
			halfOpen++
		} else {
			established++
		}
	}
	return halfOpen, established
}

// A draining task keeps its established connections until its process ends,
// while half-open ones are cut at once (cases pool-2 and pool-9). Other
// connections are not touched. States are killed only after the table was
// replaced.
func TestDrainKeepsEstablishedConnections(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.createWebRunning(ignoreTerm, "--replicas", "2", "--stop-grace-period", "8s")
	tasks := r.awaitRunning("web", 2)
	r.awaitPool(webTable, r.addrsOf(tasks))
	// Each endpoint gets an established flow and a half-open one.
	for n := range 4 {
		r.Packet("tcp", clientSocket(n), hostAddr+":8080")
		if n < 2 {
			r.Packet("tcp", clientSocket(n), hostAddr+":8080")
		}
	}
	r.Packet("tcp", clientSocket(9), hostAddr+":22")
	r.Packet("tcp", clientSocket(9), hostAddr+":22")

	r.docker("service", "scale", "--detach", "web=1")
	var kept, leaving string
	r.eventually("only one task is in the pool", func() bool {
		in := r.pool(webTable)
		if len(in) == 1 {
			kept = in[0]
		}
		return len(in) == 1
	})
	for _, a := range r.addrsOf(tasks) {
		if a != kept {
			leaving = a
		}
	}
	r.eventually("no half-open connections are left to "+leaving, func() bool { n, _ := r.countFlows(leaving); return n == 0 })
	if _, n := r.countFlows(leaving); n != 1 && r.jailCountIs(2) {
		t.Errorf("%d established connections to the draining task, want 1", n)
	}
	if half, established := r.countFlows(kept); half != 1 || established != 1 {
		t.Errorf("%d half-open and %d established connections to the one that stays", half, established)
	}
	r.eventually("the draining task has ended", func() bool { return r.jailCountIs(1) })
	r.eventually("its established connections are cut", func() bool { return len(r.States(leaving)) == 0 })
	if half, established := r.countFlows(kept); half != 1 || established != 1 {
		t.Errorf("%d half-open and %d established connections to the one that stays", half, established)
	}
	if !slices.ContainsFunc(r.States(""), func(s world.State) bool { return s.Dialled == hostAddr+":22" }) {
		t.Error("the operator's SSH session was cut")
	}
	r.checkStatesKilledAfterReplace(leaving)
}

// jailCountIs reports whether there are n jails, including dying ones.
func (r *testHost) jailCountIs(n int) bool {
	live, dying := r.Jails()
	return len(live)+len(dying) == n
}

// checkStatesKilledAfterReplace checks in the log of commands that no state was
// killed before the table had changed (case pool-9).
func (r *testHost) checkStatesKilledAfterReplace(endpoint string) {
	r.t.Helper()
	named := regexp.MustCompile(`\b` + regexp.QuoteMeta(endpoint) + `\b`)
	declared := regexp.MustCompile(`table <` + webTable + `>.*`)
	inTable, wasIn := false, false
	for i, c := range r.Calls() {
		line := c.String()
		if strings.Contains(line, "-t "+webTable+" -T replace") {
			inTable = named.MatchString(line + " " + c.Stdin)
		} else if table := declared.FindString(c.Stdin); table != "" { // a load of the anchor also sets it
			inTable = named.MatchString(table)
		}
		wasIn = wasIn || inTable
		if strings.HasPrefix(line, "pfctl -k ") && (inTable || !wasIn) {
			r.t.Errorf("call %d killed a state before the endpoint was out of the table: %s", i, line)
		}
	}
}

// An unhealthy task keeps its established connections until it is killed (case
// pool-2).
func TestEstablishedConnectionsEndWithTheProcess(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.createWebRunning(ignoreTerm, "--stop-grace-period", "8s")
	task := r.awaitRunning("web", 1)[0]
	addr := r.addrOf(task)
	r.awaitPool(webTable, []string{addr})
	r.Packet("tcp", clientSocket(0), hostAddr+":8080")
	r.Packet("tcp", clientSocket(0), hostAddr+":8080")
	if _, err := r.get("http://" + addr + "/bad"); err != nil {
		t.Fatal(err)
	}
	r.eventually("the unhealthy task is withdrawn", func() bool { return !slices.Contains(r.pool(webTable), addr) })
	if _, n := r.countFlows(addr); n != 1 && r.jailIsLive(task) {
		t.Error("an established connection was cut while the process was running")
	}
	r.eventually("the task has ended", func() bool { return !r.jailIsLive(task) })
	r.eventually("its connections are cut", func() bool { return len(r.States(addr)) == 0 })
}

// jailIsLive reports whether a task's jail is alive.
func (r *testHost) jailIsLive(task swarm.Task) bool {
	live, _ := r.Jails()
	return slices.ContainsFunc(live, func(j string) bool { return strings.HasPrefix(j, task.Status.ContainerStatus.ContainerID) })
}

// The table follows the tasks although some commands fail, and manual changes
// to it are repaired without any event (case pool-3).
func TestPoolsDoNotDrift(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.createWeb("--replicas", "2")
	r.awaitPool(webTable, r.addrsOf(r.awaitRunning("web", 2)))
	for i, n := range []int{4, 1, 3, 2} {
		r.Fail("-T replace", 1+i%2) // some of the calls fail
		r.docker("service", "scale", "--detach", fmt.Sprintf("web=%d", n))
		r.awaitPool(webTable, r.addrsOf(r.awaitRunning("web", n)))
	}
	r.Clear()
	want := r.pool(webTable)
	for _, change := range [][]string{append([]string{"10.88.0.250"}, want...), want[1:], nil} {
		args := append([]string{"-a", r.redirectAnchor(), "-t", webTable, "-T", "replace"}, change...)
		if _, err := r.Run("pfctl", args...); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		r.awaitPool(webTable, want)
		t.Logf("%v: repaired after %v", change, time.Since(start).Round(time.Millisecond))
	}
}

// A failed or hanging write is retried, and the task is not killed before it has
// left its pool (case pool-4).
func TestFailedApplyIsRetried(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(r *testHost){
		"fails": func(r *testHost) { r.Fail("-T replace", 1) },
		"hangs": (*testHost).hangLoad,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startHost(t)
			r.createWeb("--replicas", "2")
			tasks := r.awaitRunning("web", 2)
			r.awaitPool(webTable, r.addrsOf(tasks))
			addr, jail := r.addrOf(tasks[0]), r.jailOf(tasks[0])
			fault(r)
			if _, err := r.get("http://" + addr + "/bad"); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			r.eventually("the unhealthy task is withdrawn", func() bool { return !slices.Contains(r.pool(webTable), addr) })
			t.Logf("withdrawn %v after the task turned unhealthy", time.Since(start).Round(time.Millisecond))
			r.awaitPool(webTable, r.addrsOf(r.awaitReplaced(tasks[0], 2)))
			if hits := r.Clear(); !slices.Equal(hits, []int{1}) {
				t.Errorf("the injected fault hit %v calls, want 1", hits)
			}
			if !r.logged("level=", "write pf") {
				t.Error("the failure is not logged")
			}
			r.checkWithdrawnBeforeRemoval(addr, jail)
		})
	}
}

// hangLoad returns while pfctl hangs in the load of an anchor. Changes of pools, which are system calls, wait behind it.
func (r *testHost) hangLoad() {
	r.t.Helper()
	const load = " -f -"
	r.Hang(load, 1, 10*time.Minute)
	first := len(r.Calls())
	r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "other", "--publish", "8081:80", "app:1", "/app")
	r.eventually("an anchor is being loaded", func() bool {
		return slices.ContainsFunc(r.Calls()[first:], func(c call) bool { return strings.HasSuffix(c.String(), load) })
	})
}

// checkWithdrawnBeforeRemoval checks in the log of commands that a successful
// call removed an endpoint from the table before its jail was removed.
func (r *testHost) checkWithdrawnBeforeRemoval(addr, jail string) {
	r.t.Helper()
	in, was := false, false
	for _, c := range r.Calls() {
		if holds, tells := inTable(c, addr); tells && c.Exit == 0 {
			in, was = holds, was || holds
		}
		if c.Tool == "jail" && slices.Contains(c.Args, jail) {
			if in || !was {
				r.t.Errorf("%s: want %s withdrawn first; it was in the pool: %v, and still is: %v", c, addr, was, in)
			}
			return
		}
	}
	r.t.Errorf("jail %s was never removed", jail)
}

// inTable reports whether a call leaves an address in the pool. tells is false
// if the call neither replaces the table nor loads the whole anchor.
func inTable(c call, addr string) (holds, tells bool) {
	words := c.Args
	if !strings.Contains(c.String(), "-t "+webTable+" -T replace") {
		declared := regexp.MustCompile(`(?m)^table <` + webTable + `> .*$`).FindString(c.Stdin)
		if c.Tool != "pfctl" || declared == "" {
			return false, false
		}
		words = strings.FieldsFunc(declared, func(r rune) bool { return strings.ContainsRune(" ,{}", r) })
	}
	return slices.Contains(words, addr), true
}

// Flushed rules are restored without restarting a task, and a missing anchor
// line in the main ruleset is reported (case pool-6).
func TestFlushedRulesComeBack(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.createWeb("--replicas", "2")
	tasks := r.awaitRunning("web", 2)
	r.awaitPool(webTable, r.addrsOf(tasks))
	before, rdr, nat := r.pfState(), r.redirectAnchor(), r.anchor("nat")
	for _, anchor := range []string{rdr, nat} {
		if _, err := r.Run("pfctl", "-a", anchor, "-F", "all"); err != nil {
			t.Fatal(err)
		}
	}
	start := time.Now()
	r.eventually("the rules are restored", func() bool { return len(r.World().PF.AnchorNames()) == 2 && r.pfState() == before })
	t.Logf("restored after %v", time.Since(start).Round(time.Millisecond))
	after := r.awaitRunning("web", 2)
	if !slices.EqualFunc(tasks, after, func(a, b swarm.Task) bool { return a.ID == b.ID }) {
		t.Error("tasks were restarted")
	}
	r.ruleset = strings.ReplaceAll(r.ruleset, "rdr-anchor \"satl/*\"\n", "")
	r.MainRuleset(r.ruleset)
	r.eventually("docker info reports the missing anchor line", func() bool { return strings.Contains(r.docker("info"), `rdr-anchor "satl/*"`) })
	r.ruleset = fakefreebsd.MainRuleset // cleanup needs the line
	r.MainRuleset(r.ruleset)
}

// The host reaches its own published ports (case pool-7). rdr rules do not see
// these connections, so satld forwards them itself: on all the host's
// addresses, or only on 127.0.0.1 if net.pf.filter_local=1.
func TestHostReachesItsOwnPorts(t *testing.T) {
	t.Parallel()
	for local, byForwarder := range map[string]bool{"0": true, "1": false} {
		t.Run("filter_local="+local, func(t *testing.T) {
			t.Parallel()
			r := newHost(t)
			r.Sysctl("net.pf.filter_local", local)
			r.ruleset = strings.ReplaceAll(r.ruleset, "set skip on lo0\n", "")
			r.MainRuleset(r.ruleset)
			r.startWithImages()
			r.createWeb()
			r.awaitPool(webTable, r.addrsOf(r.awaitRunning("web", 1)))
			r.eventually("the port answers on 127.0.0.1", func() bool { body, err := r.get("http://127.0.0.1:8080/"); return err == nil && body != "" })
			if platform.IPv6() {
				r.eventually("the port answers on ::1", func() bool { body, err := r.get("http://[::1]:8080/"); return err == nil && body != "" })
			}
			if byForwarder {
				r.eventually("the port answers on the host's address", func() bool { body, err := r.get("http://" + hostAddr + ":8080/"); return err == nil && body != "" })
			} else if body, err := r.get("http://" + hostAddr + ":8080/"); err == nil {
				t.Errorf("satld answers %q on %s, want it left to pf", body, hostAddr)
			}
			n := 0 // pf keeps passing a flow that it once passed without a redirect
			r.eventually("a client's packet is redirected", func() bool { n++; return r.Packet("tcp", clientSocket(n), hostAddr+":8080").Backend.IsValid() })
			if v := r.Packet("tcp", hostAddr+":40000", hostAddr+":8080"); v.Backend.IsValid() == byForwarder {
				t.Errorf("unexpected redirect of the host's own packet: %v", v.Backend)
			}
			if v := r.Packet("tcp", "127.0.0.1:40001", "127.0.0.1:8080"); v.Backend.IsValid() {
				t.Errorf("a packet to 127.0.0.1 is redirected to %v", v.Backend)
			}
		})
	}
}
