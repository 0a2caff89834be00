// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Clients that keep their connections leave a task on another node when it is ejected, and when its machine is lost.
func TestConnectionsLeaveBrokenTask(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	a, b := s.Nodes[0], s.Nodes[1]
	s.Join(1, "worker")
	a.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	a.CreateProbed("web", "http=/health http.port=80", "-p", "8080:80", "--mode", "global", "--network", "back", "--health-retries", "1000")
	a.Docker("run", "-d", "--name", "proxy", "--network", "back", "app:1")
	harness.Eventually(t, 30*time.Second, "both tasks answer", func() bool { return len(s.CountAnswers(s.Addr(0)+":8080", 4)) == 2 })
	near, far := a.Docker("ps", "-q", "--filter", "name=web"), b.Docker("ps", "-q", "--filter", "name=web")
	proxy := s.ContainerNS(a.PidOf("proxy"))
	own := b.Docker("inspect", "--format", "{{.NetworkSettings.Networks.back.IPAddress}}", far) + ":80"
	vip, _, _ := strings.Cut(a.Docker("service", "inspect", "--format", "{{(index .Endpoint.VirtualIPs 1).Addr}}", "web"), "/")

	connect := func(ns, addr, task string) (conn net.Conn) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, addr+" leads to "+task, func() bool {
			var name string
			conn, name = keepAlive(t, ns, addr)
			return name == task
		})
		return conn
	}
	resetBy := func(event string, do func()) {
		t.Helper()
		conns := map[string]net.Conn{"port": connect(s.ClientNS(), s.Addr(0)+":8080", far), "virtual IP": connect(proxy, vip+":80", far), "own address": connect(proxy, own, far)}
		do()
		for way, conn := range conns {
			_ = conn.SetDeadline(time.Now().Add(testutil.Scaled(30 * time.Second))) // fails only if it is closed
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNABORTED) {
				t.Fatalf("%s: the connection through the %s gets %v, want a reset", event, way, err)
			}
		}
		connect(proxy, own, near)
	}

	begun := time.Now()
	if out, code := a.Satl("swarm", "update", "--eject"); code != 0 {
		t.Fatal(out)
	}
	resetBy("ejected", func() { b.MakeUnhealthy(far) })
	if out, _ := a.Satl("health", "web"); !strings.Contains(out, "ejected: a check failed (503)") {
		t.Errorf("satl health does not show the ejection:\n%s", out)
	}
	if events := b.Events(begun, `{"event":["traffic_status"]}`); len(events) == 0 || events[0].Action != "traffic_status: ejected" {
		t.Errorf("events: %+v", events)
	}
	b.MakeHealthy(far)
	resetBy("lost", func() { s.Cut(1, true) })
	s.Cut(1, false)
}

// keepAlive opens a connection that sends nothing by itself, and returns who has answered its first request.
func keepAlive(t *testing.T, ns, addr string) (conn net.Conn, name string) {
	conn, err := harness.DialIn(t.Context(), ns, "tcp", addr)
	if err != nil {
		return nil, err.Error()
	}
	t.Cleanup(func() { conn.Close() })
	_, err = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n")
	if err = errors.Join(err, conn.(*net.TCPConn).SetKeepAlive(false), conn.SetDeadline(time.Now().Add(harness.Slack()))); err != nil {
		return nil, err.Error()
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a part of it is no task's name
	return conn, strings.TrimSpace(string(body))
}
