// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"debug/elf"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

// webPort is the published port of a FrontedSite's service.
const webPort = 8080

// newFrontedSite creates web on a cluster of managers. flags are more options of the service.
func newFrontedSite(s *harness.Site, flags ...string) *harness.FrontedSite {
	s.T.Helper()
	formCluster(s)
	f := &harness.FrontedSite{Site: s, Service: "web"}
	createService(f, flags...)
	awaitTasks(f, harness.WebReplicas)
	return f
}

// formCluster makes all nodes managers of one cluster with the network front.
func formCluster(s *harness.Site) {
	s.T.Helper()
	for i := 1; i < len(s.Nodes); i++ {
		s.Join(i, "manager")
	}
	awaitNodes(s)
	s.Nodes[0].Docker("network", "create", "-d", "overlay", "--attachable", "front")
}

// createService creates the service. Its tasks need a second to listen, have an HTTP probe, shut down
// gracefully and are updated start-first.
func createService(f *harness.FrontedSite, flags ...string) {
	f.T.Helper()
	createTasks(f, append([]string{fmt.Sprintf("-p=%d:80", webPort+f.PortOffset), "--container-label", "satl.health.http=/health",
		"--update-order", "start-first", "--rollback-order", "start-first"}, flags...)...)
}

// createTasks is createService without a probe or a published port.
func createTasks(f *harness.FrontedSite, flags ...string) {
	f.T.Helper()
	args := []string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", f.Service, "--replicas", strconv.Itoa(harness.WebReplicas), "--network", "front"}
	f.Nodes[0].Docker(slices.Concat(args, flags, []string{"app:1", "/app", "-delay", "1s", "-grpc"})...)
}

// awaitUnderLoad is harness.Eventually with fewer checks, which would take CPU time from the clients.
func awaitUnderLoad(f *harness.FrontedSite, within time.Duration, what string, ok func() bool) {
	f.T.Helper()
	harness.Eventually(f.T, within, what, func() bool {
		if ok() {
			return true
		}
		time.Sleep(50 * time.Millisecond) // Eventually pauses four times as long
		return false
	})
}

// awaitTasks waits until the service has n running tasks and none that is starting or stopping.
func awaitTasks(f *harness.FrontedSite, n int) (running []harness.Task) {
	f.T.Helper()
	awaitUnderLoad(f, 3*time.Minute, fmt.Sprintf("%s has %d tasks", f.Service, n), func() bool {
		all, err := f.Nodes[0].TryTasks(f.Service) // fails during an election
		running = slices.DeleteFunc(slices.Clone(all), harness.NotRunning)
		return err == nil && len(running) == n && !slices.ContainsFunc(all, func(t harness.Task) bool { return t.Status.State == "running" && harness.NotRunning(t) })
	})
	return running
}

// addClients adds a client with new and one with keep-alive connections, and waits until both are served.
func addClients(f *harness.FrontedSite, route, ns, newAddr, keepAliveAddr string) {
	f.T.Helper()
	addClient(f, harness.WebClient{Route: route, NS: ns, Addr: newAddr})
	addClient(f, harness.WebClient{Route: route, KeepAlive: true, NS: ns, Addr: keepAliveAddr})
}

func addClient(f *harness.FrontedSite, c harness.WebClient) {
	f.T.Helper()
	harness.Eventually(f.T, time.Minute, c.String()+" is served", func() bool { return len(askOnce(c, "").Failures) == 0 })
	f.Clients = append(f.Clients, c)
}

// askOnce sends one request. An empty path is the client's default.
func askOnce(c harness.WebClient, path string) loadgen.Report {
	return c.Run(context.Background(), loadgen.Config{Path: path, Rate: 1, Most: 1, Timeout: 3 * time.Second})
}

// publishedAddr returns the address of a port of the service or its proxies on the first node.
func publishedAddr(f *harness.FrontedSite, port int) string {
	return fmt.Sprintf("%s:%d", f.Addr(0), port+f.PortOffset)
}

// addPortClients adds clients of ports that the first node publishes.
func addPortClients(f *harness.FrontedSite, route string, newPort, keepAlivePort int) {
	f.T.Helper()
	addClients(f, route, f.ClientNS(), publishedAddr(f, newPort), publishedAddr(f, keepAlivePort))
}

// addVirtualIPClients adds clients in a container that dial the virtual IP of the service.
func addVirtualIPClients(f *harness.FrontedSite, route string) {
	f.T.Helper()
	d, ns := f.Nodes[0], f.Prefix+"v"+f.Service
	c, _ := d.FindContainer(d.Docker("run", "-d", "--network", "front", "app:1"))
	f.IP("netns", "attach", ns, strconv.Itoa(c.State.Pid))
	f.T.Cleanup(func() { f.IP("netns", "del", ns) })
	for _, vip := range d.Service(f.Service).Endpoint.VirtualIPs {
		if prefix, err := netip.ParsePrefix(vip.Addr); err == nil && vip.NetworkID == c.NetworkSettings.Networks["front"].NetworkID {
			addr := netip.AddrPortFrom(prefix.Addr(), 80).String()
			addClients(f, route, ns, addr, addr)
			return
		}
	}
	f.T.Fatalf("%s has no virtual IP in the network front: %+v", f.Service, d.Service(f.Service).Endpoint)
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

// bindProgram returns the options that mount a program of the host, with its loader and its libraries.
func bindProgram(f *harness.FrontedSite, program, target string) []string {
	f.T.Helper()
	args := []string{bindFile(f, program, target)}
	file, err := elf.Open(program)
	must(f.T, err)
	defer file.Close()
	if section := file.Section(".interp"); section != nil {
		data, err := section.Data()
		must(f.T, err)
		loader := strings.TrimRight(string(data), "\x00")
		args = append(args, bindFile(f, loader, loader))
		libraries, err := exec.Command(loader, "--list", program).Output()
		must(f.T, err)
		for _, found := range regexp.MustCompile(`\t([^/ ]+) => (/\S+)`).FindAllStringSubmatch(string(libraries), -1) {
			args = append(args, bindFile(f, found[2], "/lib/"+found[1]))
		}
	}
	return args
}

// startProxy creates a service on the first node that publishes its ports from 81 on as first to last.
func startProxy(f *harness.FrontedSite, kind string, first, last int, args ...string) {
	f.T.Helper()
	d, name := f.Nodes[0], kind+"-"+f.Service
	d.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, "--network", "front",
		"--constraint", "node.id==" + harness.Node(f.T, d), fmt.Sprintf("-p=%d-%d:81-%d", first+f.PortOffset, last+f.PortOffset, 81+last-first)}, args)...)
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
	caddyPort
)

// startNginx starts nginx from the archive of nginxImage.
func startNginx(f *harness.FrontedSite, archive string) {
	f.T.Helper()
	f.Nodes[0].Docker("load", "-q", "-i", archive)
	text, err := os.ReadFile("testdata/proxies/nginx.conf")
	must(f.T, err)
	conf := filepath.Join(f.Nodes[0].Dir, f.Service+".conf")
	harness.WriteFile(f.T, conf, strings.ReplaceAll(string(text), "web", f.Service))
	startProxy(f, "nginx", nginxOncePort, nginxResolverPort, bindFile(f, conf, "/etc/nginx/nginx.conf"), "nginx:e2e")
}

// traefikLabels are the options of a service that Traefik needs: one entry point closes its connections
// to the tasks, and the other keeps them.
var traefikLabels = []string{
	"--label=traefik.enable=true", "--label=traefik.swarm.network=front",
	"--label=traefik.http.routers.closing.entrypoints=closing", "--label=traefik.http.routers.closing.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.closing.service=closing", "--label=traefik.http.services.closing.loadbalancer.server.port=80",
	"--label=traefik.http.services.closing.loadbalancer.serverstransport=closing@file",
	"--label=traefik.http.routers.kept.entrypoints=kept", "--label=traefik.http.routers.kept.rule=PathPrefix(`/`)",
	"--label=traefik.http.routers.kept.service=kept", "--label=traefik.http.services.kept.loadbalancer.server.port=80",
}

// startTraefik runs the host's program, with its swarm provider on the mounted API socket. It sees only the site's service.
func startTraefik(f *harness.FrontedSite, program string) {
	f.T.Helper()
	f.Nodes[0].Docker("service", "update", "-d", "-q", "--label-add", "proxy="+f.Service, f.Service)
	startProxy(f, "traefik", traefikPort, traefikKeepAlivePort, append(bindProgram(f, program, "/traefik"),
		bindFile(f, "testdata/proxies/traefik.yaml", "/etc/transports.yaml"), bindFile(f, f.Nodes[0].Sock, "/var/run/docker.sock"),
		"app:1", "/traefik", "--global.checknewversion=false", "--providers.swarm.constraints=Label(`proxy`,`"+f.Service+"`)",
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

// awaitSuccessors waits until other tasks of the service run in place of the given ones.
func awaitSuccessors(f *harness.FrontedSite, old ...harness.Task) (now []harness.Task) {
	f.T.Helper()
	awaitUnderLoad(f, 5*time.Minute, "the tasks of "+f.Service+" are replaced", func() bool {
		all, err := f.Nodes[0].TryTasks(f.Service)
		return err == nil && !slices.ContainsFunc(all, func(t harness.Task) bool {
			return !harness.NotRunning(t) && slices.ContainsFunc(old, func(o harness.Task) bool { return o.ID == t.ID })
		})
	})
	return awaitTasks(f, harness.WebReplicas)
}

// update replaces the tasks of the service by a change of their environment.
func update(f *harness.FrontedSite) []harness.Task {
	f.T.Helper()
	old := awaitTasks(f, harness.WebReplicas)
	beginUpdate(f)
	return awaitSuccessors(f, old...)
}

func beginUpdate(f *harness.FrontedSite) {
	f.T.Helper()
	f.Nodes[0].Docker("service", "update", "-d", "-q", "--env-add", "VERSION="+harness.Stamp(time.Now()), f.Service)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
