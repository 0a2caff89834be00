// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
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
	return c.Run(context.Background(), loadgen.Config{Path: path, Rate: 1, Most: 1, Timeout: testutil.Stretched(3 * time.Second)})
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
	d := f.Nodes[0]
	c, _ := d.FindContainer(d.Docker("run", "-d", "--network", "front", "app:1"))
	ns := f.ContainerNS(c.State.Pid)
	for _, vip := range d.Service(f.Service).Endpoint.VirtualIPs {
		if prefix, err := netip.ParsePrefix(vip.Addr); err == nil && vip.NetworkID == c.NetworkSettings.Networks["front"].NetworkID {
			addr := netip.AddrPortFrom(prefix.Addr(), 80).String()
			addClients(f, route, ns, addr, addr)
			return
		}
	}
	f.T.Fatalf("%s has no virtual IP in the network front: %+v", f.Service, d.Service(f.Service).Endpoint)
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func awaitNodes(s *harness.Site) {
	harness.Eventually(s.T, time.Minute, "all nodes are ready", func() bool { return s.Reachable() == len(s.Nodes) })
}

// reachesAll reports whether each of the tasks answers every client that opens new connections.
func reachesAll(f *harness.FrontedSite, tasks []harness.Task) bool {
	for _, c := range f.Clients {
		if c.KeepAlive {
			continue
		}
		r := c.Run(context.Background(), loadgen.Config{Rate: 200, Most: 10 * harness.WebReplicas, Timeout: testutil.Stretched(3 * time.Second)})
		if len(r.Failures) > 0 || slices.ContainsFunc(tasks, func(t harness.Task) bool { return r.Bodies[harness.TaskHostname(t)] == 0 }) {
			return false
		}
	}
	return true
}
