// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The field cases about DNS and traffic are covered here:
//
//	gate-dns-1  TestFastFirstPass, without the change of leader
//	gate-dns-2  TestTrafficFollowsHealth
//	gate-dns-3  TestPeersFindEachOther
//	gate-dns-4  TestAddressesFollowTheTasks

// A task that passes its first probe within a millisecond is in DNS and in the
// pool as soon as it is reported RUNNING.
func TestFastFirstPass(t *testing.T) {
	harness.Parallel(t)
	const services, deploys = 3, 5
	d := harness.Loaded(t)
	name := func(i int) string { return fmt.Sprintf("fast%d", i) }
	for i := range services {
		d.Create(name(i), harness.Shell("exit 0", harness.Starting(0, time.Millisecond)), harness.Publish(d.Port(i)), harness.Restarts(0), func(s *swarm.ServiceSpec) {
			s.UpdateConfig = &swarm.UpdateConfig{Parallelism: 1, Order: swarm.UpdateOrderStopFirst, Monitor: time.Millisecond}
		})
	}
	var wg sync.WaitGroup
	seen := make([]int, services)
	for i := range services {
		wg.Go(func() {
			d := d.ForTest(t)
			last := ""
			for deploy := range deploys {
				if deploy > 0 {
					if err := d.Change(name(i), func(s *swarm.ServiceSpec) { s.TaskTemplate.ForceUpdate++ }); err != nil {
						t.Errorf("%s: %v", name(i), err)
						return
					}
				}
				var now harness.Task
				for deadline := time.Now().Add(testutil.Stretched(30 * time.Second)); ; {
					if list := d.Running(name(i)); len(list) == 1 && list[0].ID != last {
						now = list[0]
						break
					}
					if time.Now().After(deadline) {
						t.Errorf("deploy %d of %s is not RUNNING after 30s: %+v", deploy, name(i), d.Tasks(name(i)))
						return
					}
					time.Sleep(5 * time.Millisecond)
				}
				addrs, _, err := d.LookupHost(name(i))
				body, fetchErr := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", d.Port(i)))
				// The probe does not use the port, which the app opens a moment after its start.
				for again := 0; fetchErr != nil && again < 40; again++ {
					time.Sleep(50 * time.Millisecond)
					body, fetchErr = harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", d.Port(i)))
				}
				c, ok := d.FindContainer(now.Status.ContainerStatus.ContainerID)
				if !ok || c.State.Health == nil || c.State.Health.Status != "healthy" {
					t.Errorf("deploy %d of %s is RUNNING but not healthy", deploy, name(i))
					return
				}
				if err != nil || !slices.Equal(addrs, []string{harness.Address(t, c)}) {
					t.Errorf("deploy %d of %s is RUNNING, but DNS answers %v, %v", deploy, name(i), addrs, err)
				}
				if fetchErr != nil || body != c.Config.Hostname {
					t.Errorf("deploy %d of %s is RUNNING, but its port answers %q, %v", deploy, name(i), body, fetchErr)
				}
				last = now.ID
				seen[i]++
			}
		})
	}
	wg.Wait()
	for i := range services {
		if seen[i] != deploys {
			t.Errorf("checked %d of %d deploys of %s", seen[i], deploys, name(i))
		}
	}
}

// poller requests a published port continuously and records who answered and
// when.
type poller struct {
	mu   sync.Mutex
	list []answer
	stop chan struct{}
	done sync.WaitGroup
}

type answer struct {
	sent, received time.Time
	host           string
	err            error
}

// pollPort requests a published port 100 times a second until finish is called.
func pollPort(url string) *poller {
	a := &poller{stop: make(chan struct{})}
	for range 2 {
		a.done.Go(func() {
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for {
				select {
				case <-a.stop:
					return
				case <-tick.C:
				}
				x := answer{sent: time.Now()}
				x.host, x.err = harness.Fetch(url)
				x.received = time.Now()
				a.mu.Lock()
				a.list = append(a.list, x)
				a.mu.Unlock()
			}
		})
	}
	return a
}

func (a *poller) finish() []answer {
	close(a.stop)
	a.done.Wait()
	return a.list
}

// A task gets traffic only after its first pass and until it is unhealthy or
// asked to stop. No request is lost on the way.
func TestTrafficFollowsHealth(t *testing.T) {
	testutil.Core(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	start := time.Now()
	// The application answers from its start, so premature traffic shows.
	d.Create("web", harness.Shell("[ -e /tmp/ready ] && [ ! -e /tmp/bad ]", harness.Timing(time.Second, harness.Patient, 2), harness.Starting(time.Minute, 300*time.Millisecond)), harness.Publish(d.Port(0)), harness.Restarts(time.Hour))
	first := d.AwaitContainer(20*time.Second, "web.1", "up", func(c container.InspectResponse) bool { return c.State.Running })
	d.Docker("exec", first.ID, "touch", "/tmp/ready")
	d.AwaitTask(10*time.Second, "web", "running", func(x harness.Task) bool { return x.Status.State == "running" })
	url := fmt.Sprintf("http://127.0.0.1:%d/", d.Port(0))
	harness.Eventually(t, 5*time.Second, "the published port answers", func() bool { _, err := harness.Fetch(url); return err == nil })
	clients := pollPort(url)

	scale := func(n uint64) {
		t.Helper()
		if err := d.Change("web", func(s *swarm.ServiceSpec) { harness.Replicas(n)(s) }); err != nil {
			t.Fatal(err)
		}
	}
	scale(3)
	ids := map[int]string{1: first.ID}
	for slot := 2; slot <= 3; slot++ {
		ids[slot] = d.AwaitProbes(20*time.Second, fmt.Sprintf("web.%d", slot), 3).ID
	}
	ready := map[int]time.Time{}
	for slot := 2; slot <= 3; slot++ {
		ready[slot] = time.Now()
		d.Docker("exec", ids[slot], "touch", "/tmp/ready")
	}
	harness.Eventually(t, 15*time.Second, "all three tasks run", func() bool { return len(d.Running("web")) == 3 })
	time.Sleep(500 * time.Millisecond)
	d.Docker("exec", ids[2], "touch", "/tmp/bad")
	d.AwaitTask(15*time.Second, "web", "failed", harness.Failed)
	scale(1)
	// Which slot remains is the orchestrator's choice.
	harness.Eventually(t, 15*time.Second, "one task runs", func() bool { return len(d.Running("web")) == 1 })
	harness.Eventually(t, 15*time.Second, "the other containers have ended", func() bool {
		var up int
		for slot := 1; slot <= 3; slot++ {
			if c, ok := d.FindContainer(ids[slot]); ok && c.State.Running {
				up++
			}
		}
		return up <= 1
	})
	list := clients.finish()
	happened := d.Events(start, `{"type":["container"]}`)

	by := map[string]int{}
	for _, x := range list {
		if x.err != nil {
			t.Errorf("a request failed %v after the start of the test: %v", x.sent.Sub(start), x.err)
			continue
		}
		by[x.host]++
	}
	for slot, id := range ids {
		if by[id[:12]] == 0 {
			t.Errorf("slot %d got no request", slot)
		}
		pass, ok := harness.EventOf(happened, id, "health_status: healthy")
		if !ok {
			t.Errorf("slot %d has no event for its first pass", slot)
		}
		bad, unhealthy := harness.EventOf(happened, id, "health_status: unhealthy")
		kill, killed := harness.EventOf(happened, id, events.ActionKill)
		for _, x := range list {
			switch {
			case x.err != nil || x.host != id[:12]:
			case x.received.Before(ready[slot]) || slot != 1 && x.received.Before(pass):
				t.Errorf("slot %d got a request %v before its first pass", slot, pass.Sub(x.received))
			case unhealthy && x.sent.After(bad.Add(testutil.Scaled(time.Second))):
				t.Errorf("slot %d got a request %v after it turned unhealthy", slot, x.sent.Sub(bad))
			case killed && x.sent.After(kill):
				t.Errorf("slot %d got a request %v after its stop signal", slot, x.sent.Sub(kill))
			}
		}
	}
	t.Logf("%d requests, by container: %v", len(list), by)
}

// Tasks whose probe needs their peers find each other while they start if the
// service has the label satl.dns.not-ready. Without the label, only serving tasks resolve.
func TestPeersFindEachOther(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	peers := func(name string) *container.HealthConfig {
		return harness.Shell(`n=$(nslookup -type=a `+name+` | sed 1,2d | grep -c '^Address'); echo "$n of `+name+`"; [ "$n" -eq 3 ]`,
			harness.Timing(time.Second, 10*time.Second, 1000), harness.Starting(0, 300*time.Millisecond))
	}
	d.Create("plain", nil)
	d.Create("lone", peers("tasks.lone"), harness.Replicas(3))
	d.Create("byname", peers("db2"), harness.Replicas(3), harness.Label("satl.dns.not-ready", "true"))
	d.AwaitProbes(30*time.Second, "lone.1", 2)
	d.Create("db", peers("tasks.db"), harness.Replicas(3), harness.Label("satl.dns.not-ready", "true"))
	sawPlain := 0
	start := time.Now()
	for len(d.Running("db")) < 3 {
		if n := len(d.Resolve("db")); n > 0 {
			sawPlain++
			if len(d.Running("db")) == 0 && n > 3 {
				t.Errorf("db resolves to %d addresses before any task runs", n)
			}
		}
		if time.Since(start) > testutil.Scaled(30*time.Second) {
			t.Fatalf("not all tasks are healthy after 30s: %+v", d.Tasks("db"))
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Logf("all healthy after %v", time.Since(start))
	if n := len(d.Resolve("db")); n != 3 {
		t.Errorf("db resolves to %d addresses, want the 3 serving tasks", n)
	}
	// Without the label they wait for each other forever.
	if n := len(d.Running("lone")); n != 0 {
		t.Errorf("%d tasks of lone run, want none as their peers do not resolve", n)
	}
	for _, name := range []string{"lone", "tasks.lone"} {
		if addrs := d.Resolve(name); len(addrs) != 0 {
			t.Errorf("%s resolves to tasks that do not serve: %v", name, addrs)
		}
	}
	for _, name := range []string{"byname", "tasks.byname"} {
		harness.Eventually(t, 30*time.Second, name+" resolves to its three starting tasks", func() bool { return len(d.Resolve(name)) == 3 })
	}
	// A starting task resolves other services and itself.
	c, _ := d.FindContainer("lone.1")
	for _, name := range []string{"plain", "db", "lone.1"} {
		if out, stderr, err := d.Try("exec", c.ID, "nslookup", "-type=a", name); err != nil {
			t.Errorf("a starting task cannot resolve %s: %v\n%s%s", name, err, out, stderr)
		}
	}
	if got := d.Resolve("lone.1"); !slices.Equal(got, []string{harness.Address(t, c)}) {
		t.Errorf("lone.1 resolves to %v, want %s", got, harness.Address(t, c))
	}
	if harness.OnLinux(t, harness.NeedsResolver) {
		if got, _, err := d.LookupHost(harness.ExternalName); err != nil || !slices.Equal(got, []string{harness.ExternalAddr}) {
			t.Errorf("an external name resolves to %v, want %s: %v", got, harness.ExternalAddr, err)
		}
	}
}

// DNS follows the tasks through scaling and removal. A released address is not
// reused while a resolver may still have it cached.
func TestAddressesFollowTheTasks(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	start := time.Now()
	d.Create("web", harness.Shell("exit 0", harness.Starting(0, 100*time.Millisecond)), harness.Replicas(3), harness.Restarts(0))
	harness.Eventually(t, 30*time.Second, "three tasks run", func() bool { return len(d.Running("web")) == 3 })

	// Record every answer with the time of its question.
	type dnsAnswer struct {
		at    time.Time
		addrs []string
	}
	var mu sync.Mutex
	var log []dnsAnswer
	stop := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
			at := time.Now()
			addrs, ttl, err := d.LookupHost("web")
			if err != nil && !strings.Contains(err.Error(), "NXDOMAIN") {
				t.Errorf("web: %v", err)
			}
			if ttl > 5 {
				t.Errorf("TTL is %d, want at most 5", ttl)
			}
			mu.Lock()
			log = append(log, dnsAnswer{at, addrs})
			mu.Unlock()
		}
	})
	owner := map[string]string{} // address: container
	recordOwners := func() {
		t.Helper()
		for _, x := range d.Running("web") {
			if c, ok := d.FindContainer(x.Status.ContainerStatus.ContainerID); ok && c.State.Running {
				owner[harness.Address(t, c)] = c.ID
			}
		}
	}
	runningAddrs := func() (addrs []string) {
		for _, x := range d.Running("web") {
			if c, ok := d.FindContainer(x.Status.ContainerStatus.ContainerID); ok && c.State.Running {
				addrs = append(addrs, harness.Address(t, c))
			}
		}
		slices.Sort(addrs)
		return addrs
	}
	recordOwners()
	for _, n := range []uint64{1, 3} {
		if err := d.Change("web", func(s *swarm.ServiceSpec) { harness.Replicas(n)(s) }); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, 20*time.Second, fmt.Sprint("scaled to ", n), func() bool { return len(d.Running("web")) == int(n) })
		harness.Eventually(t, time.Second+harness.Slack(), "web resolves to exactly the running tasks", func() bool { return slices.Equal(d.Resolve("web"), runningAddrs()) })
		recordOwners()
	}
	d.Remove("web")
	harness.Eventually(t, time.Second+harness.Slack(), "the name of the removed service is gone", func() bool {
		addrs, _, _ := d.LookupHost("web")
		return len(addrs) == 0
	})
	close(stop)
	asking.Wait()
	harness.Eventually(t, 20*time.Second, "the containers have ended", func() bool { return len(d.Events(start, `{"event":["die"]}`)) >= 5 })
	freed := time.Now()
	d.Create("next", nil, harness.Replicas(3))
	harness.Eventually(t, 30*time.Second, "three tasks of service next run", func() bool { return len(d.Running("next")) == 3 })
	if took := time.Since(freed); took < 5*time.Second {
		for _, x := range d.Running("next") {
			c, _ := d.FindContainer(x.Status.ContainerStatus.ContainerID)
			if a := harness.Address(t, c); owner[a] != "" {
				t.Errorf("address %s was reused by another service within %v", a, took)
			}
		}
	} else {
		t.Logf("the machine is too slow to check the reuse of addresses: %v", took)
	}

	// No address is in DNS after its container's stop signal.
	happened := d.Events(start, `{"type":["container"]}`)
	if len(owner) < 5 {
		t.Errorf("saw only %d addresses of 5 tasks: %v", len(owner), owner)
	}
	for addr, id := range owner {
		if net.ParseIP(addr) == nil {
			t.Fatalf("invalid container address %q", addr)
		}
		kill, ok := harness.EventOf(happened, id, events.ActionKill)
		if !ok {
			t.Errorf("container %s has no stop event", id)
		}
		for _, x := range log {
			if x.at.After(kill) && slices.Contains(x.addrs, addr) {
				t.Errorf("container %s is in DNS %v after its stop signal", addr, x.at.Sub(kill))
			}
		}
	}
	t.Logf("%d DNS answers checked", len(log))
}
