// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"satld/test/loadgen"
)

var (
	soakKills = flag.Int("kills", 2, "number of leaders that TestSoak kills")
	lostNodes = flag.Int("lost", 1, "number of nodes that TestLostNode takes away, one after the other")
	// The default is low because tests may share the machine; a higher rate
	// would overload the client.
	loadRate = flag.Int("rate", 10, "requests a second that TestSoak and TestLostNode send to each manager, each over a new connection")
)

// portLoad is the load from the client's namespace on a published port of each
// manager.
type portLoad struct {
	s       *site
	stop    context.CancelFunc
	wg      sync.WaitGroup
	reports []loadgen.Report
	down    [][]span
}

// span is a time in which a manager was down. A zero end means that it still
// is.
type span struct{ from, to time.Time }

func (s span) has(t time.Time) bool { return !t.Before(s.from) && (s.to.IsZero() || !t.After(s.to)) }

func (s *site) startLoad(port int, timeout time.Duration) *portLoad {
	ctx, cancel := context.WithCancel(context.Background())
	u := &portLoad{s: s, stop: cancel, reports: make([]loadgen.Report, len(s.nodes)), down: make([][]span, len(s.nodes))}
	for i := range s.nodes {
		u.wg.Go(func() {
			u.reports[i] = loadgen.Run(ctx, loadgen.Config{Addr: fmt.Sprintf("%s:%d", s.addr(i), port), Rate: *loadRate, Timeout: timeout,
				Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
					return dialIn(ctx, s.clientNS(), network, addr)
				}})
		})
	}
	s.t.Cleanup(func() { cancel(); u.wg.Wait() })
	return u
}

// finish stops the load and returns the failed requests, separated by whether
// their manager was up or down.
func (u *portLoad) finish() (up, down []loadgen.Failure) {
	u.s.t.Helper()
	u.stop()
	u.wg.Wait()
	for i, r := range u.reports {
		u.s.t.Logf("node %d: %s", i, r)
		for _, f := range r.Failures {
			if slices.ContainsFunc(u.down[i], func(s span) bool { return s.has(f.At) }) {
				down = append(down, f)
			} else {
				up = append(up, f)
			}
		}
	}
	return up, down
}

// containerPIDs returns the main PID of each container of a service, by
// container ID, on all nodes except one. A restarted container has another PID.
func (s *site) containerPIDs(service string, but int) map[string]int {
	s.t.Helper()
	out := map[string]int{}
	for i, d := range s.nodes {
		if i == but {
			continue
		}
		for _, id := range strings.Fields(d.docker("ps", "-q", "--no-trunc", "--filter", "name="+service+".")) {
			c, ok := d.findContainer(id)
			if !ok {
				s.t.Fatalf("container %s is gone", id)
			}
			out[id] = c.State.Pid
		}
	}
	return out
}

// soakService creates a cluster of three managers and a service with a task on
// each. Its probe timeout is long: on a machine that runs three nodes the
// default for published services can be too short, and healthy tasks would be
// replaced.
func (s *site) soakService() {
	s.t.Helper()
	s.join(1, "manager")
	s.join(2, "manager")
	s.nodes[0].docker("service", "create", "-q", "--name", "web", "--replicas", "3", "-p", "8080:80",
		probePath, probePort, "--health-interval", "1s", "--health-timeout", "30s", "app:1", "/app")
	for i := range s.nodes {
		addr := s.addr(i) + ":8080"
		eventually(s.t, 20*time.Second, fmt.Sprintf("all tasks answer through node %d", i), func() bool {
			seen := s.countAnswers(addr, 6)
			return len(seen) == 3 && !strings.Contains(fmt.Sprint(seen), "error")
		})
	}
}

// Leaders are killed and restarted under load, one after the other. A new
// leader is elected within 5 s, no request fails, since each daemon is back before two
// polls have failed, and no container is disturbed. The published port of a killed daemon keeps working too, because
// the kernel keeps its rules.
func TestSoak(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.soakService()
	before := s.containerPIDs("web", -1)
	if len(before) != 3 {
		t.Fatalf("containers are %v, want 3", before)
	}
	load := s.startLoad(8080, 10*time.Second)
	var elections []time.Duration
	for range *soakKills {
		leader := s.leader(-1)
		killed := time.Now()
		s.nodes[leader].kill()
		s.leader(leader)
		elections = append(elections, time.Since(killed))
		s.nodes[leader].start()
		load.down[leader] = append(load.down[leader], span{killed, time.Now()})
		eventually(t, time.Minute, "all managers are reachable", func() bool { return s.reachable() == 3 })
	}
	up, down := load.finish()
	slices.Sort(elections)
	t.Logf("%d kills: election took %v at best, %v in the median, %v at worst; failed requests to managers that were up: %d, down: %d",
		*soakKills, elections[0].Round(time.Millisecond), elections[len(elections)/2].Round(time.Millisecond),
		elections[len(elections)-1].Round(time.Millisecond), len(up), len(down))
	if worst := elections[len(elections)-1]; worst > *electionBound {
		t.Errorf("the slowest election took %v, want at most %v", worst, *electionBound)
	}
	if failed := append(up, down...); len(failed) > 0 {
		t.Errorf("%d requests failed, the first at %v: %v", len(failed), failed[0].At, failed[0].Err)
	}
	if after := s.containerPIDs("web", -1); !maps.Equal(before, after) {
		t.Errorf("containers and their PIDs were %v and are %v", before, after)
	}
	if list := s.nodes[0].tasks("web"); len(list) != 3 {
		t.Errorf("web has had %d tasks, want the first 3: %+v", len(list), list)
	}
}

// reachable counts the managers that the leader can reach.
func (s *site) reachable() (n int) {
	leader := s.leader(-1)
	out, _, err := s.nodes[leader].try("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
	if err != nil {
		return 0
	}
	return strings.Count(out, "Ready Reachable") + strings.Count(out, "Ready Leader")
}

// lose simulates the loss of a machine: it disconnects the node and kills all
// its processes.
func (s *site) lose(i int) {
	s.t.Helper()
	d := s.nodes[i]
	var pids []int
	for _, id := range strings.Fields(d.docker("ps", "-q", "--no-trunc")) {
		if c, ok := d.findContainer(id); ok {
			pids = append(pids, c.State.Pid)
		}
	}
	s.cut(i, true)
	d.kill()
	pids = append(pids, processesOf(d.dir)...)
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			s.t.Fatalf("kill %d: %v", pid, err)
		}
	}
}

// processesOf returns the PIDs of the processes whose command line contains
// word.
func processesOf(word string) (pids []int) {
	found, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range found {
		if data, err := os.ReadFile(p + "/cmdline"); err == nil && bytes.Contains(data, []byte(word)) {
			if pid, err := strconv.Atoi(filepath.Base(p)); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// After the loss of a machine, the remaining managers send it requests until they suspect
// it. If they are too busy for that, two missed polls end it: after 12 seconds at
// most (docs/cluster.md). The lost tasks are replaced, and the machine can rejoin.
func TestLostNode(t *testing.T) {
	t.Parallel()
	const interval, timeout = 5 * time.Second, 2 * time.Second
	s := newSite(t, 3)
	s.soakService()
	// Otherwise the node is Down after 15 s, or 30 s under a new leader that never saw it.
	s.nodes[0].docker("swarm", "update", "--dispatcher-heartbeat", "2500ms")
	for range *lostNodes {
		gone := s.leader(-1)
		id, kept := node(t, s.nodes[gone]), s.containerPIDs("web", gone)
		load := s.startLoad(8080, 5*time.Second)
		eventually(t, time.Minute, "all managers are reachable", func() bool { return s.reachable() == 3 })
		cut := time.Now()
		s.lose(gone)
		load.down[gone] = []span{{from: cut.Add(-time.Second)}}
		s.leader(gone)
		elected := time.Since(cut)
		other := s.nodes[(gone+1)%3]
		eventually(t, 2*time.Minute, "the lost node's task is replaced", func() bool {
			list, err := other.tryTasks("web")
			list = slices.DeleteFunc(list, func(x task) bool { return notRunning(x) || x.NodeID == id })
			return err == nil && len(list) == 3
		})
		t.Logf("node %d lost: new leader after %v, task replaced after %v", gone, elected.Round(time.Millisecond), time.Since(cut).Round(time.Millisecond))
		if elected > *electionBound {
			t.Errorf("the election took %v, want at most %v", elected, *electionBound)
		}
		up, _ := load.finish()
		first, last := time.Duration(0), time.Duration(0)
		for _, f := range up {
			first, last = min(first, f.At.Sub(cut)), max(last, f.At.Sub(cut))
		}
		// Two managers remain, and one of the three tasks is gone.
		const worst = 2*interval + timeout
		most := int(worst.Seconds()) * *loadRate * 2 / 3
		t.Logf("failed requests to the remaining managers: %d, the last one sent %v after the loss; expected at most %d, until %v",
			len(up), last.Round(time.Millisecond), most, worst)
		// Requests that were open at the loss were sent shortly before it.
		if first < -5*time.Second || last > worst+3*time.Second || len(up) > most*3/2 {
			t.Errorf("%d requests failed, sent from %v to %v after the loss; want about %d at most, until %v", len(up), first, last, most, worst)
		}
		now := s.containerPIDs("web", gone)
		for container, pid := range kept {
			if now[container] != pid {
				t.Errorf("container %s of a remaining manager is gone or was restarted\n%s\n%s", container[:12],
					other.docker("service", "ps", "--no-trunc", "web"), other.docker("node", "ls"))
			}
		}
		s.cut(gone, false)
		s.nodes[gone].start()
		eventually(t, 2*time.Minute, "the lost node is back and three tasks run", func() bool {
			list, err := s.nodes[gone].tryTasks("web")
			return err == nil && len(slices.DeleteFunc(list, notRunning)) == 3 && s.reachable() == 3
		})
	}
}

// A service that keeps failing uses up its restart budget while leaders are
// killed. No attempt is lost or counted twice.
func TestBudgetSurvivesLeaderKills(t *testing.T) {
	t.Parallel()
	const attempts = 6
	s := newSite(t, 3)
	s.join(1, "manager")
	s.join(2, "manager")
	runs := filepath.Join(s.nodes[0].dir, "runs")
	if err := os.Mkdir(runs, 0o777); err != nil {
		t.Fatal(err)
	}
	s.nodes[0].docker("service", "create", "-d", "-q", "--name", "failing", "--restart-max-attempts", strconv.Itoa(attempts), "--restart-delay", "300ms",
		"--restart-condition", "on-failure", "--mount", "type=bind,src="+runs+",dst=/runs", "app:1", "sh", "-c", "touch /runs/$(hostname); sleep 1.5; exit 1")
	made := func() int {
		list, err := os.ReadDir(runs)
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	for kill := range 2 {
		eventually(t, 2*time.Minute, "some tasks have run", func() bool { return made() >= 2*(kill+1) })
		leader := s.leader(-1)
		s.nodes[leader].kill()
		next := s.leader(leader)
		// Each task except the first is an attempt, which is counted before the task runs.
		before, used := 0, 0
		eventually(t, time.Minute, "the new leader reports the budget", func() (ok bool) {
			before = made()
			used, ok = s.nodes[next].budget("failing")
			return ok
		})
		if after := made(); before > used+1 || used > after {
			t.Errorf("%d attempts counted after kill %d, but %d to %d tasks ran", used, kill, before, after)
		}
		s.nodes[leader].start()
	}
	d := s.nodes[s.leader(-1)]
	eventually(t, 2*time.Minute, "the budget is exhausted", func() bool {
		list, err := d.tryTasks("failing")
		used, ok := d.budget("failing")
		return err == nil && ok && used == attempts && !slices.ContainsFunc(list, func(x task) bool {
			return x.DesiredState == "running" || x.DesiredState == "ready"
		})
	})
	if n := made(); n != 1+attempts {
		t.Errorf("%d tasks ran, want the first and %d attempts", n, attempts)
	}
}

// budget returns how many attempts the only slot of a service has used.
func (d *daemon) budget(service string) (used int, ok bool) {
	data, err := d.get("/satl/v1/services/" + service)
	if err != nil {
		return 0, false
	}
	var more struct {
		Budget struct{ Slots []struct{ Used int } }
	}
	if err := json.Unmarshal(data, &more); err != nil || len(more.Budget.Slots) != 1 {
		d.t.Errorf("budget of %s is not that of one slot: %s (%v)", service, data, err)
		return 0, false
	}
	return more.Budget.Slots[0].Used, true
}
