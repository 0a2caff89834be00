// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"cmp"
	"context"
	"debug/elf"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"satld/test/loadgen"
)

// frontedSite is a site with the service web in the network front. The proxies and clients in
// front of it are on the first node.
type frontedSite struct {
	*site
	clients []webClient
}

// webClient is one way to send requests to web.
type webClient struct {
	route     string
	keepAlive bool
	ns, addr  string // where it runs, and what it dials
}

func (c webClient) String() string {
	if c.keepAlive {
		return c.route + ", keep-alive"
	}
	return c.route + ", new"
}

// webReplicas is the number of tasks of web.
const webReplicas = 3

// newFrontedSite creates web on a cluster of managers. Its tasks need a second to listen, have an
// HTTP probe, shut down gracefully and are updated start-first. flags are more options of the service.
func newFrontedSite(s *site, flags ...string) *frontedSite {
	s.t.Helper()
	for i := 1; i < len(s.nodes); i++ {
		s.join(i, "manager")
	}
	eventually(s.t, time.Minute, "all nodes are ready", func() bool { return s.reachable() == len(s.nodes) })
	d := s.nodes[0]
	d.docker("network", "create", "-d", "overlay", "--attachable", "front")
	args := []string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", "web", "--replicas", strconv.Itoa(webReplicas), "--network", "front", "-p", "8080:80",
		"--container-label", "satl.health.http=/health", "--update-order", "start-first", "--rollback-order", "start-first"}
	d.docker(slices.Concat(args, flags, []string{"app:1", "/app", "-delay", "1s"})...)
	f := &frontedSite{site: s}
	f.awaitTasks(webReplicas)
	return f
}

// awaitTasks waits until web has n running tasks and none that is starting or stopping.
func (f *frontedSite) awaitTasks(n int) (running []task) {
	f.t.Helper()
	eventually(f.t, 3*time.Minute, fmt.Sprintf("web has %d tasks", n), func() bool {
		all, err := f.nodes[0].tryTasks("web") // fails during an election
		running = slices.DeleteFunc(slices.Clone(all), notRunning)
		return err == nil && len(running) == n && !slices.ContainsFunc(all, func(t task) bool { return t.Status.State == "running" && notRunning(t) })
	})
	return running
}

// taskHostname returns the host name of a task, which is the body of its answers.
func taskHostname(t task) string { return t.Status.ContainerStatus.ContainerID[:12] }

// addClients adds a client with new and one with keep-alive connections, and waits until both are served.
func (f *frontedSite) addClients(route, ns, newAddr, keepAliveAddr string) {
	f.t.Helper()
	for _, c := range []webClient{{route, false, ns, newAddr}, {route, true, ns, keepAliveAddr}} {
		eventually(f.t, time.Minute, c.String()+" is served", func() bool {
			return len(c.run(context.Background(), loadgen.Config{Rate: 1, Most: 1, Timeout: 3 * time.Second}).Failures) == 0
		})
		f.clients = append(f.clients, c)
	}
}

// addPortClients adds clients of ports that the first node publishes.
func (f *frontedSite) addPortClients(route string, newPort, keepAlivePort int) {
	f.t.Helper()
	f.addClients(route, f.clientNS(), fmt.Sprintf("%s:%d", f.addr(0), newPort), fmt.Sprintf("%s:%d", f.addr(0), keepAlivePort))
}

// addVirtualIPClients adds clients in a container that dial the virtual IP of web.
func (f *frontedSite) addVirtualIPClients(route string) {
	f.t.Helper()
	d, ns := f.nodes[0], f.prefix+"v"
	c, _ := d.findContainer(d.docker("run", "-d", "--network", "front", "app:1"))
	f.ip("netns", "attach", ns, strconv.Itoa(c.State.Pid))
	f.t.Cleanup(func() { f.ip("netns", "del", ns) })
	for _, vip := range d.service("web").Endpoint.VirtualIPs {
		if prefix, err := netip.ParsePrefix(vip.Addr); err == nil && vip.NetworkID == c.NetworkSettings.Networks["front"].NetworkID {
			addr := netip.AddrPortFrom(prefix.Addr(), 80).String()
			f.addClients(route, ns, addr, addr)
			return
		}
	}
	f.t.Fatalf("web has no virtual IP in the network front: %+v", d.service("web").Endpoint)
}

// bindFile returns the option that mounts a file of the host read-only.
func (f *frontedSite) bindFile(source, target string) string {
	f.t.Helper()
	source, err := filepath.Abs(source)
	if err != nil {
		f.t.Fatal(err)
	}
	return "--mount=type=bind,readonly,src=" + source + ",dst=" + target
}

// startProxy creates a service on the first node.
func (f *frontedSite) startProxy(name string, args ...string) {
	f.t.Helper()
	d := f.nodes[0]
	d.docker(slices.Concat([]string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, "--network", "front",
		"--constraint", "node.id==" + node(f.t, d)}, args)...)
	f.t.Cleanup(func() {
		if f.t.Failed() {
			out, stderr, err := d.try("logs", "--tail", "30", name)
			f.t.Logf("the end of the log of %s (error: %v):\n%s%s", name, err, out, stderr)
		}
	})
	d.awaitTask(time.Minute, name, "running", func(t task) bool { return !notRunning(t) })
}

// The published ports of the proxies; see testdata/proxies.
const (
	nginxOncePort = 8081 + iota
	nginxOnceKeepAlivePort
	nginxResolverPort
	traefikPort
	traefikKeepAlivePort
)

// startNginx starts nginx from the archive of nginxImage.
func (f *frontedSite) startNginx(archive string) {
	f.t.Helper()
	f.nodes[0].docker("load", "-q", "-i", archive)
	f.startProxy("nginx", fmt.Sprintf("-p=%d-%d:81-83", nginxOncePort, nginxResolverPort),
		f.bindFile("testdata/proxies/nginx.conf", "/etc/nginx/nginx.conf"), "nginx:e2e")
}

// traefikLabels are the options of web that Traefik needs: one entry point closes its connections
// to the tasks, and the other keeps them.
var traefikLabels = []string{
	"--label=traefik.enable=true", "--label=traefik.swarm.network=front",
	"--label=traefik.http.routers.closing.entrypoints=closing", "--label=traefik.http.routers.closing.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.closing.service=closing", "--label=traefik.http.services.closing.loadbalancer.server.port=80",
	"--label=traefik.http.services.closing.loadbalancer.serverstransport=closing@file",
	"--label=traefik.http.routers.kept.entrypoints=kept", "--label=traefik.http.routers.kept.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.kept.service=kept", "--label=traefik.http.services.kept.loadbalancer.server.port=80",
}

// startTraefik runs the host's program, with its swarm provider on the mounted API socket. The
// program must need no shared libraries.
func (f *frontedSite) startTraefik(program string) {
	f.t.Helper()
	args := []string{
		fmt.Sprintf("-p=%d-%d:81-82", traefikPort, traefikKeepAlivePort), f.bindFile(program, "/traefik"),
		f.bindFile("testdata/proxies/traefik.yaml", "/etc/transports.yaml"), f.bindFile(f.nodes[0].sock, "/var/run/docker.sock"),
	}
	file, err := elf.Open(program)
	if err != nil {
		f.t.Fatal(err)
	}
	defer file.Close()
	if section := file.Section(".interp"); section != nil {
		data, err := section.Data()
		if err != nil {
			f.t.Fatal(err)
		}
		loader := strings.TrimRight(string(data), "\x00")
		args = append(args, f.bindFile(loader, loader))
	}
	f.startProxy("traefik", append(args, "app:1", "/traefik", "--global.checknewversion=false", "--providers.swarm.exposedbydefault=false",
		"--providers.file.filename=/etc/transports.yaml", "--entrypoints.closing.address=:81", "--entrypoints.kept.address=:82")...)
}

// run sends the client's requests.
func (c webClient) run(ctx context.Context, cfg loadgen.Config) loadgen.Report {
	cfg.Addr, cfg.Path = c.addr, cmp.Or(cfg.Path, "/work")
	cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return dialIn(ctx, c.ns, network, addr)
	}
	if c.keepAlive {
		cfg.KeepAlive = 2 * webReplicas // so that every task has some
	}
	return loadgen.Run(ctx, cfg)
}

// underLoad calls do while all clients send requests, and returns their reports.
func (f *frontedSite) underLoad(cfg loadgen.Config, do func()) []loadgen.Report {
	ctx, stop := context.WithCancel(context.Background())
	reports := make([]loadgen.Report, len(f.clients))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for i, c := range f.clients {
		wg.Go(func() { reports[i] = c.run(ctx, cfg) })
	}
	do()
	return reports
}

// reachesAll reports whether each of the tasks answers every client that opens new connections.
func (f *frontedSite) reachesAll(tasks []task) bool {
	for _, c := range f.clients {
		if c.keepAlive {
			continue
		}
		r := c.run(context.Background(), loadgen.Config{Rate: 200, Most: 10 * webReplicas, Timeout: 3 * time.Second})
		if len(r.Failures) > 0 || slices.ContainsFunc(tasks, func(t task) bool { return r.Bodies[taskHostname(t)] == 0 }) {
			return false
		}
	}
	return true
}

// replaceTasks runs a docker command that updates web or rolls it back, and waits until no
// earlier task runs.
func (f *frontedSite) replaceTasks(args ...string) []task {
	f.t.Helper()
	old := f.awaitTasks(webReplicas)
	f.nodes[0].docker(args...)
	return f.awaitSuccessors(old...)
}

// awaitSuccessors waits until other tasks of web run in place of the given ones.
func (f *frontedSite) awaitSuccessors(old ...task) (now []task) {
	f.t.Helper()
	eventually(f.t, 5*time.Minute, "the tasks of web are replaced", func() bool {
		all, err := f.nodes[0].tryTasks("web")
		return err == nil && !slices.ContainsFunc(all, func(t task) bool {
			return !notRunning(t) && slices.ContainsFunc(old, func(o task) bool { return o.ID == t.ID })
		})
	})
	return f.awaitTasks(webReplicas)
}

// update replaces the tasks of web by a change of their environment.
func (f *frontedSite) update() []task {
	f.t.Helper()
	return f.replaceTasks("service", "update", "-d", "-q", "--env-add", "VERSION="+stamp(time.Now()), "web")
}
