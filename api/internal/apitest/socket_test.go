// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/client"

	"satld/api/internal/httpx"
)

// socketFixture is a fixture on a unix socket with Docker's own client.
type socketFixture struct {
	*fixture
	path   string
	client *client.Client
	polls  atomic.Int64 // how often the server has looked at the state of a socket
}

// polledListener counts the calls of SyscallConn on its connections.
type polledListener struct {
	net.Listener
	polls *atomic.Int64
}

func (l polledListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return polledConn{c.(*net.UnixConn), l.polls}, nil
}

type polledConn struct {
	*net.UnixConn
	polls *atomic.Int64
}

func (c polledConn) SyscallConn() (syscall.RawConn, error) {
	c.polls.Add(1)
	return c.UnixConn.SyscallConn()
}

// newSocketFixture serves a fixture on a unix socket. version is the client's API
// version; "" is the newest.
func newSocketFixture(t testing.TB, version string) *socketFixture {
	t.Helper()
	f := &socketFixture{fixture: newFixture(t)}
	dir, err := os.MkdirTemp("", "satl") // t.TempDir may be too long for a socket path
	if err != nil {
		t.Fatal(err)
	}
	f.path = filepath.Join(dir, "s")
	lis, err := net.Listen("unix", f.path)
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: f.server}
	served := make(chan struct{})
	go func() { defer close(served); _ = srv.Serve(polledListener{lis, &f.polls}) }()
	if version == "" {
		version = httpx.MaxVersion
	}
	f.client, err = client.NewClientWithOpts(client.WithHost("unix://"+f.path), client.WithVersion(version))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = f.client.Close()
		_ = srv.Close()
		<-served
		_ = os.RemoveAll(dir)
	})
	return f
}

// dial opens a new connection to the socket.
func (f *socketFixture) dial(t testing.TB) *net.UnixConn {
	t.Helper()
	conn, err := net.Dial("unix", f.path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.(*net.UnixConn)
}

// eventually waits until ok returns true, and fails the test after ten seconds.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(10 * time.Second)
	for !ok() {
		if time.Now().After(deadline) {
			buf := make([]byte, 1<<20)
			t.Fatalf("%s: not within 10 s\n%s", what, buf[:runtime.Stack(buf, true)])
		}
		time.Sleep(time.Millisecond)
	}
}

// noLeak fails the test if goroutines that it started are still running at its end.
func noLeak(t testing.TB) {
	t.Helper()
	before := runtime.NumGoroutine()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		eventually(t, "goroutines of the test end", func() bool { return runtime.NumGoroutine() <= before })
	})
}
