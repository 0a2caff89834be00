// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"satld/bench/internal/namespace"
	"satld/bench/internal/profile"
	"satld/internal/util/loop"
)

// How often each operation is repeated.
const (
	creates     = 10
	withdrawals = 20
	queries     = 20_000
	connections = 2_000
)

const (
	// cycle is the period of the daemon's regular work, such as audits of the packet filter. Measurements take whole
	// cycles, so that it can be subtracted.
	cycle = 5 * time.Second
	// sampled is how many services get the queries and connections, so that caches hold the same at each size.
	sampled = 10
	// atOnce is how many services are created at a time, outside the measurements.
	atOnce = 8
	// flapping is the service whose task is withdrawn.
	flapping = "flapping"
)

// costs are the CPU times of one operation each, beside a number of services.
type costs struct {
	services                              int
	background                            float64 // the daemon's CPU at rest, in cores
	create, withdrawal, query, connection time.Duration
}

// growth measures how the costs of operations depend on the number of running services. Each has one task, a published
// port, and an address in the same overlay network.
type growth struct {
	*target
	profiles profile.Daemon
	www      string // the directory that the tasks serve
	running  int    // services
}

func memberName(i int) string { return fmt.Sprint("member", i) }

// measureGrowth prints the costs beside few and beside many services. If the time runs out, it prints what it has.
func measureGrowth(ctx context.Context, t *target, profiles profile.Daemon, subnet string, few, many int) error {
	www, err := os.MkdirTemp("", "www")
	if err != nil {
		return err
	}
	defer os.RemoveAll(www)
	g := &growth{target: t, profiles: profiles, www: www}
	t.network = "growth"
	ipam := &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet}}}
	if _, err := t.api.NetworkCreate(ctx, t.network, network.CreateOptions{Driver: "overlay", IPAM: ipam}); err != nil {
		return fmt.Errorf("create a network: %w", err)
	}
	if err := g.startFlapping(ctx); err != nil {
		return err
	}
	var all []costs
	defer func() { printCosts(all) }()
	for _, size := range []int{few, many} {
		log.Printf("starting %d services", size)
		begun := time.Now()
		if err := each(ctx, g.running, size, atOnce, func(ctx context.Context, i int) error {
			return t.start(ctx, g.webService(memberName(i), 1), time.Second/4)
		}); err != nil {
			return fmt.Errorf("start %d services: %w", size, err)
		}
		log.Printf("%d services run after %.1f s; measuring operations beside them", size, time.Since(begun).Seconds())
		g.running = max(g.running, size)
		c, err := g.costs(ctx)
		if err != nil {
			return fmt.Errorf("beside %d services: %w", size, err)
		}
		all = append(all, c)
	}
	return nil
}

// each calls f for the numbers from first up to end, some at a time, until one call fails.
func each(ctx context.Context, first, end, limit int, f func(context.Context, int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(limit)
	for i := first; i < end; i++ {
		g.Go(func() error { return f(ctx, i) })
	}
	return g.Wait()
}

// webService returns a service that publishes a web server, is not probed and stops at once.
func (t *target) webService(name string, replicas uint64) swarm.ServiceSpec {
	spec := t.serviceOf(name, replicas, &container.HealthConfig{Test: []string{"NONE"}}, "httpd", "-f", "-p", "80", "-h", "/tmp")
	spec.TaskTemplate.ContainerSpec.StopSignal = "SIGKILL"
	spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: swarm.PortConfigProtocolTCP, TargetPort: 80}}}
	return spec
}

// startFlapping starts a task that gets traffic while a file exists.
func (g *growth) startFlapping(ctx context.Context) error {
	if err := g.setHealthy(true); err != nil {
		return err
	}
	spec := g.webService(flapping, 1)
	c := spec.TaskTemplate.ContainerSpec
	c.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: g.www, Target: "/tmp", ReadOnly: true}}
	c.Healthcheck = &container.HealthConfig{Interval: 200 * time.Millisecond, Timeout: 5 * time.Second, Retries: 1}
	c.Labels = map[string]string{"satl.health.http": "/ready", "satl.health.action": "unroute"}
	return g.start(ctx, spec, seldom)
}

func (g *growth) setHealthy(healthy bool) error {
	path := filepath.Join(g.www, "ready")
	if healthy {
		return os.WriteFile(path, nil, 0o600)
	}
	return os.Remove(path)
}

func (g *growth) costs(ctx context.Context) (c costs, err error) {
	settle()
	if err := awaitFewConnections(ctx); err != nil {
		return c, err
	}
	c.services = g.running
	idle, span, err := g.usage(ctx, "rest", func(ctx context.Context) error {
		loop.Sleep(ctx, cycle)
		return ctx.Err()
	})
	if err != nil {
		return c, err
	}
	c.background = idle.Seconds() / span.Seconds()
	for _, step := range []struct {
		name  string
		cost  *time.Duration
		count int
		run   func(context.Context) error
	}{
		{"query", &c.query, queries, g.query},
		{"withdrawal", &c.withdrawal, withdrawals, g.flap},
		{"create", &c.create, creates, g.create},
	} {
		used, span, err := g.usage(ctx, step.name, step.run)
		if err != nil {
			return c, fmt.Errorf("%s: %w", step.name, err)
		}
		*step.cost = (used - time.Duration(c.background*float64(span))) / time.Duration(step.count)
	}
	// Last, because a withdrawal reads all connections that the kernel tracks.
	if c.connection, err = g.connect(ctx); err != nil {
		return c, fmt.Errorf("connect to published ports: %w", err)
	}
	return c, nil
}

// awaitFewConnections waits until the kernel tracks few connections, at most as long as it keeps closed ones. Creates and
// withdrawals read them all, so those of earlier work would hide how these depend on the services.
func awaitFewConnections(ctx context.Context) error {
	const few, timeWait = 500, 125 * time.Second
	for begun := time.Now(); ; {
		text, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
		if err != nil {
			return err
		}
		count, err := strconv.Atoi(strings.TrimSpace(string(text)))
		switch {
		case err != nil || count <= few:
			return err
		case time.Since(begun) > timeWait:
			log.Printf("the kernel tracks %d connections, which distorts the figures", count)
			return nil
		case !loop.Sleep(ctx, time.Second):
			return ctx.Err()
		}
	}
}

// usage returns the CPU time of the daemon and its children during the cycles in which f runs, and how long these take.
func (g *growth) usage(ctx context.Context, name string, f func(context.Context) error) (used, span time.Duration, err error) {
	// At each full minute the daemon reads the statistics of all containers, which is no part of a cycle.
	if at := time.Since(time.Now().Truncate(time.Minute)); at < time.Second || at > time.Minute-3*cycle {
		loop.Sleep(ctx, (time.Minute+time.Second-at)%time.Minute)
	}
	defer g.profiles.Record(ctx, fmt.Sprintf("%s-%d", name, g.running))()
	begun := time.Now()
	before, err := g.group.usage()
	if err != nil {
		return 0, 0, err
	}
	if err := f(ctx); err != nil {
		return 0, 0, err
	}
	loop.Sleep(ctx, time.Second/2) // for the work that follows
	loop.Sleep(ctx, cycle-time.Since(begun)%cycle)
	after, err := g.group.usage()
	return after - before, time.Since(begun), errors.Join(err, ctx.Err())
}

// create starts further services, one after the other.
func (g *growth) create(ctx context.Context) error {
	first := g.running
	g.running += creates
	return each(ctx, first, g.running, 1, func(ctx context.Context, i int) error { return g.start(ctx, g.webService(memberName(i), 1), seldom) })
}

// flap makes a task unhealthy and healthy again, and waits for each verdict.
func (g *growth) flap(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	messages, failures := g.api.Events(ctx, events.ListOptions{Filters: filters.NewArgs(filters.Arg("type", "container"), filters.Arg("event", "health_status"))})
	for i := range 2 * withdrawals {
		if err := g.setHealthy(i%2 == 1); err != nil {
			return err
		}
		select {
		case <-messages:
		case err := <-failures:
			return err
		}
	}
	return nil
}

// sample returns the name of a service, from some that are spread over all.
func (g *growth) sample(i int) string { return memberName(i % sampled * g.running / sampled) }

// query resolves the names of services as a container does.
func (g *growth) query(ctx context.Context) error {
	list, err := g.containers(ctx, flapping)
	if err != nil {
		return err
	}
	asker, err := g.api.ContainerInspect(ctx, list[0].ID)
	if err != nil {
		return err
	}
	client := new(dns.Client)
	conn, err := namespace.Open(fmt.Sprintf("/proc/%d/ns/net", asker.State.Pid), func() (*dns.Conn, error) { return client.Dial("127.0.0.11:53") })
	if err != nil {
		return err
	}
	defer conn.Close()
	for i := 0; i < queries && ctx.Err() == nil; i++ {
		answer, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(g.sample(i)+".", dns.TypeA), conn)
		if err != nil {
			return err
		}
		if len(answer.Answer) == 0 {
			return fmt.Errorf("%s has no address", g.sample(i))
		}
	}
	return ctx.Err()
}

// connect returns the median CPU time of opening a connection through a published port. The kernel filters, redirects and
// answers the first packet in the client's system call.
func (g *growth) connect(ctx context.Context) (time.Duration, error) {
	var addrs []string
	for i := range sampled {
		s, _, err := g.api.ServiceInspectWithRaw(ctx, g.sample(i), swarm.ServiceInspectOptions{})
		if err != nil {
			return 0, err
		}
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", s.Endpoint.Ports[0].PublishedPort))
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	costs := make([]time.Duration, connections)
	for i := range costs {
		before := threadCPU()
		conn, err := net.DialTimeout("tcp", addrs[i%sampled], cycle)
		if err != nil {
			return 0, err
		}
		costs[i] = threadCPU() - before
		// Wait for the server, whose backlog is short. End with a reset, after which the kernel soon forgets the connection.
		_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
		err = errors.Join(err, conn.SetDeadline(time.Now().Add(cycle)), conn.(*net.TCPConn).SetLinger(0))
		if err == nil {
			_, err = io.Copy(io.Discard, conn)
		}
		if err = errors.Join(err, conn.Close(), ctx.Err()); err != nil {
			return 0, err
		}
	}
	return median(costs), nil
}

// threadCPU returns the CPU time of the calling thread.
func threadCPU() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // it fails only for unknown clocks
	return time.Duration(t.Nano())
}

func printCosts(all []costs) {
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	row := func(what, unit, target string, value func(costs) float64) {
		fmt.Fprint(w, what, "\t")
		for _, c := range all {
			fmt.Fprintf(w, "%.1f %s\t", value(c), unit)
		}
		if len(all) == 2 {
			fmt.Fprintf(w, "%.2f", value(all[1])/value(all[0]))
		}
		fmt.Fprint(w, "\t", target, "\n")
	}
	fmt.Fprint(w, "CPU of")
	for _, c := range all {
		fmt.Fprintf(w, "\t%d services", c.services)
	}
	fmt.Fprintln(w, "\tratio\ttarget")
	const target = "at most 1.5"
	row("a create", "ms", target, func(c costs) float64 { return c.create.Seconds() * 1e3 })
	row("a withdrawal and the return", "ms", target, func(c costs) float64 { return c.withdrawal.Seconds() * 1e3 })
	row("a DNS query", "us", target, func(c costs) float64 { return c.query.Seconds() * 1e6 })
	row("a new connection", "us", target, func(c costs) float64 { return c.connection.Seconds() * 1e6 })
	row("the daemon at rest (subtracted)", "% core", "", func(c costs) float64 { return c.background * 100 })
}
