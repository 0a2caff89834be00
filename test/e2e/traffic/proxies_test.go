// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"debug/elf"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

// newFrontedSite creates web on a cluster of managers. Its tasks need a second to listen, have an
// HTTP probe, shut down gracefully and are updated start-first. flags are more options of the service.
func newFrontedSite(s *harness.Site, flags ...string) *harness.FrontedSite {
	s.T.Helper()
	for i := 1; i < len(s.Nodes); i++ {
		s.Join(i, "manager")
	}
	harness.Eventually(s.T, time.Minute, "all nodes are ready", func() bool { return s.Reachable() == len(s.Nodes) })
	d := s.Nodes[0]
	d.Docker("network", "create", "-d", "overlay", "--attachable", "front")
	args := []string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", "web", "--replicas", strconv.Itoa(harness.WebReplicas), "--network", "front", "-p", "8080:80",
		"--container-label", "satl.health.http=/health", "--update-order", "start-first", "--rollback-order", "start-first"}
	d.Docker(slices.Concat(args, flags, []string{"app:1", "/app", "-delay", "1s"})...)
	f := &harness.FrontedSite{Site: s}
	awaitTasks(f, harness.WebReplicas)
	return f
}

// awaitTasks waits until web has n running tasks and none that is starting or stopping.
func awaitTasks(f *harness.FrontedSite, n int) (running []harness.Task) {
	f.T.Helper()
	harness.Eventually(f.T, 3*time.Minute, fmt.Sprintf("web has %d tasks", n), func() bool {
		all, err := f.Nodes[0].TryTasks("web") // fails during an election
		running = slices.DeleteFunc(slices.Clone(all), harness.NotRunning)
		return err == nil && len(running) == n && !slices.ContainsFunc(all, func(t harness.Task) bool { return t.Status.State == "running" && harness.NotRunning(t) })
	})
	return running
}

// addClients adds a client with new and one with keep-alive connections, and waits until both are served.
func addClients(f *harness.FrontedSite, route, ns, newAddr, keepAliveAddr string) {
	f.T.Helper()
	for _, c := range []harness.WebClient{{Route: route, NS: ns, Addr: newAddr}, {Route: route, KeepAlive: true, NS: ns, Addr: keepAliveAddr}} {
		harness.Eventually(f.T, time.Minute, c.String()+" is served", func() bool {
			return len(c.Run(context.Background(), loadgen.Config{Rate: 1, Most: 1, Timeout: 3 * time.Second}).Failures) == 0
		})
		f.Clients = append(f.Clients, c)
	}
}

// addPortClients adds clients of ports that the first node publishes.
func addPortClients(f *harness.FrontedSite, route string, newPort, keepAlivePort int) {
	f.T.Helper()
	addClients(f, route, f.ClientNS(), fmt.Sprintf("%s:%d", f.Addr(0), newPort), fmt.Sprintf("%s:%d", f.Addr(0), keepAlivePort))
}

// addVirtualIPClients adds clients in a container that dial the virtual IP of web.
func addVirtualIPClients(f *harness.FrontedSite, route string) {
	f.T.Helper()
	d, ns := f.Nodes[0], f.Prefix+"v"
	c, _ := d.FindContainer(d.Docker("run", "-d", "--network", "front", "app:1"))
	f.IP("netns", "attach", ns, strconv.Itoa(c.State.Pid))
	f.T.Cleanup(func() { f.IP("netns", "del", ns) })
	for _, vip := range d.Service("web").Endpoint.VirtualIPs {
		if prefix, err := netip.ParsePrefix(vip.Addr); err == nil && vip.NetworkID == c.NetworkSettings.Networks["front"].NetworkID {
			addr := netip.AddrPortFrom(prefix.Addr(), 80).String()
			addClients(f, route, ns, addr, addr)
			return
		}
	}
	f.T.Fatalf("web has no virtual IP in the network front: %+v", d.Service("web").Endpoint)
}

// bindFile returns the option that mounts a file of the host read-only.
func bindFile(f *harness.FrontedSite, source, target string) string {
	f.T.Helper()
	source, err := filepath.Abs(source)
	if err != nil {
		f.T.Fatal(err)
	}
	return "--mount=type=bind,readonly,src=" + source + ",dst=" + target
}

// startProxy creates a service on the first node.
func startProxy(f *harness.FrontedSite, name string, args ...string) {
	f.T.Helper()
	d := f.Nodes[0]
	d.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, "--network", "front",
		"--constraint", "node.id==" + harness.Node(f.T, d)}, args)...)
	f.T.Cleanup(func() {
		if f.T.Failed() {
			out, stderr, err := d.Try("logs", "--tail", "30", name)
			f.T.Logf("the end of the log of %s (error: %v):\n%s%s", name, err, out, stderr)
		}
	})
	d.AwaitTask(time.Minute, name, "running", func(t harness.Task) bool { return !harness.NotRunning(t) })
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
func startNginx(f *harness.FrontedSite, archive string) {
	f.T.Helper()
	f.Nodes[0].Docker("load", "-q", "-i", archive)
	startProxy(f, "nginx", fmt.Sprintf("-p=%d-%d:81-83", nginxOncePort, nginxResolverPort),
		bindFile(f, "testdata/proxies/nginx.conf", "/etc/nginx/nginx.conf"), "nginx:e2e")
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
func startTraefik(f *harness.FrontedSite, program string) {
	f.T.Helper()
	args := []string{
		fmt.Sprintf("-p=%d-%d:81-82", traefikPort, traefikKeepAlivePort), bindFile(f, program, "/traefik"),
		bindFile(f, "testdata/proxies/traefik.yaml", "/etc/transports.yaml"), bindFile(f, f.Nodes[0].Sock, "/var/run/docker.sock"),
	}
	file, err := elf.Open(program)
	if err != nil {
		f.T.Fatal(err)
	}
	defer file.Close()
	if section := file.Section(".interp"); section != nil {
		data, err := section.Data()
		if err != nil {
			f.T.Fatal(err)
		}
		loader := strings.TrimRight(string(data), "\x00")
		args = append(args, bindFile(f, loader, loader))
	}
	startProxy(f, "traefik", append(args, "app:1", "/traefik", "--global.checknewversion=false", "--providers.swarm.exposedbydefault=false",
		"--providers.file.filename=/etc/transports.yaml", "--entrypoints.closing.address=:81", "--entrypoints.kept.address=:82")...)
}

// reachesAll reports whether each of the tasks answers every client that opens new connections.
func reachesAll(f *harness.FrontedSite, tasks []harness.Task) bool {
	for _, c := range f.Clients {
		if c.KeepAlive {
			continue
		}
		r := c.Run(context.Background(), loadgen.Config{Rate: 200, Most: 10 * harness.WebReplicas, Timeout: 3 * time.Second})
		if len(r.Failures) > 0 || slices.ContainsFunc(tasks, func(t harness.Task) bool { return r.Bodies[harness.TaskHostname(t)] == 0 }) {
			return false
		}
	}
	return true
}

// replaceTasks runs a docker command that updates web or rolls it back, and waits until no
// earlier task runs.
func replaceTasks(f *harness.FrontedSite, args ...string) []harness.Task {
	f.T.Helper()
	old := awaitTasks(f, harness.WebReplicas)
	f.Nodes[0].Docker(args...)
	return awaitSuccessors(f, old...)
}

// awaitSuccessors waits until other tasks of web run in place of the given ones.
func awaitSuccessors(f *harness.FrontedSite, old ...harness.Task) (now []harness.Task) {
	f.T.Helper()
	harness.Eventually(f.T, 5*time.Minute, "the tasks of web are replaced", func() bool {
		all, err := f.Nodes[0].TryTasks("web")
		return err == nil && !slices.ContainsFunc(all, func(t harness.Task) bool {
			return !harness.NotRunning(t) && slices.ContainsFunc(old, func(o harness.Task) bool { return o.ID == t.ID })
		})
	})
	return awaitTasks(f, harness.WebReplicas)
}

// update replaces the tasks of web by a change of their environment.
func update(f *harness.FrontedSite) []harness.Task {
	f.T.Helper()
	return replaceTasks(f, "service", "update", "-d", "-q", "--env-add", "VERSION="+harness.Stamp(time.Now()), "web")
}
