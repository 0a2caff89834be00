// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	testapi "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The IPv6 addresses of the first node and of the client.
const (
	nodeAddr6   = "fd77::1"
	clientAddr6 = "fd77::100"
)

// addRoutes starts the proxies that the routes need, and adds their clients. Each service has its own proxies.
func addRoutes(services []*harness.FrontedSite, routes []string) {
	s := services[0].Site
	s.T.Helper()
	if slices.Contains(routes, "ipv6") {
		s.AddAddr6(s.NodeNS(0), nodeAddr6)
		s.AddAddr6(s.ClientNS(), clientAddr6)
	}
	for _, f := range services {
		awaitTasks(f, harness.WebReplicas)
		if slices.Contains(routes, "nginx-once") || slices.Contains(routes, "nginx-resolver") {
			archive, err := harness.NginxImage()
			must(f.T, err)
			startNginx(f, archive)
		}
		for _, route := range routes {
			switch route {
			case "port":
				addPortClients(f, route, webPort, webPort)
			case "ipv6":
				addr := fmt.Sprintf("[%s]:%d", nodeAddr6, webPort+f.PortOffset)
				addClients(f, route, f.ClientNS(), addr, addr)
			case "grpc":
				addGRPCClient(f, route)
			case "vip":
				addVirtualIPClients(f, route)
			case "nginx-once":
				addPortClients(f, route, nginxOncePort, nginxOnceKeepAlivePort)
			case "nginx-resolver":
				addPortClients(f, route, nginxResolverPort, nginxResolverPort)
			case "caddy":
				addCaddyClient(f, route)
			case "traefik":
				startTraefik(f, required(s, "traefik", *traefikProgram))
				addPortClients(f, route, traefikPort, traefikKeepAlivePort)
			}
		}
	}
}

// required returns the value of a flag, which must not be empty.
func required(s *harness.Site, flag, value string) string {
	s.T.Helper()
	if value == "" {
		s.T.Fatalf("the selected clients and events need -%s", flag)
	}
	return value
}

// addCaddyClient starts Caddy with the defaults of reverse_proxy. It sends a request over the idle connection
// that it has used last.
func addCaddyClient(f *harness.FrontedSite, route string) {
	f.T.Helper()
	startProxy(f, "caddy", caddyPort, caddyPort, append(bindProgram(f, required(f.Site, "caddy", *caddyProgram), "/caddy"),
		"app:1", "/caddy", "reverse-proxy", "--from", ":81", "--to", f.Service+":80")...)
	addClient(f, harness.WebClient{Route: route, KeepAlive: true, NS: f.ClientNS(), Addr: publishedAddr(f, caddyPort)})
}

// addGRPCClient adds a client of the published port with the defaults of grpc-go, which has one connection.
func addGRPCClient(f *harness.FrontedSite, route string) {
	f.T.Helper()
	logrus.SetLevel(logrus.ErrorLevel) // SwarmKit sends the log of grpc-go there
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return harness.DialIn(ctx, f.ClientNS(), "tcp", addr)
	}
	connect := func() (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///"+publishedAddr(f, webPort), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
	}
	conn, err := connect()
	must(f.T, err)
	f.T.Cleanup(func() { must(f.T, conn.Close()) })
	c := harness.WebClient{Route: route, KeepAlive: true, Call: func(ctx context.Context) (string, error) {
		answer, err := testapi.NewTestServiceClient(conn).UnaryCall(ctx, &testapi.SimpleRequest{})
		if err != nil {
			return "", errors.New(status.Code(err).String()) // without addresses, so that equal failures are grouped
		}
		return answer.GetHostname(), nil
	}}
	c.Redial = func() (err error) {
		if err = conn.Close(); err == nil {
			conn, err = connect()
		}
		return err
	}
	addClient(f, c)
}

// startHAProxy runs the host's HAProxy in a namespace until the test ends.
func startHAProxy(s *harness.Site, ns, config string) {
	s.T.Helper()
	file := filepath.Join(s.T.TempDir(), "haproxy.cfg")
	harness.WriteFile(s.T, file, config)
	output := new(testutil.Buffer)
	cmd := exec.Command("nsenter", "--net="+harness.NetnsDir+ns, "--", required(s, "haproxy", *haproxyProgram), "-db", "-f", file)
	cmd.Stdout, cmd.Stderr = output, output
	must(s.T, harness.StartTied(cmd))
	s.T.Cleanup(func() {
		if err := errors.Join(cmd.Process.Signal(syscall.SIGUSR1), cmd.Wait()); err != nil {
			s.T.Errorf("stop HAProxy: %v", err)
		}
		if s.T.Failed() {
			s.T.Logf("the log of HAProxy:\n%s", output)
		}
	})
}
