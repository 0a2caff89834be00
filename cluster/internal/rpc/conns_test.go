// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"satld/internal/util/pipe"
	"satld/test/testutil"
)

// tappedListener records what its connections read.
type tappedListener struct {
	net.Listener
	read *testutil.Buffer
}

func (l tappedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return tappedConn{conn, l.read}, err
}

type tappedConn struct {
	net.Conn
	read *testutil.Buffer
}

func (c tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	_, _ = c.read.Write(p[:n]) // never fails
	return n, err
}

func TestCallsSendNoPings(t *testing.T) {
	const pingFrame = "\x00\x00\x08\x06" // the length and type of a ping, and of its answer (RFC 9113)
	check := func(what string, l net.Listener, conn *grpc.ClientConn, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var read testutil.Buffer
		server := newLocalServer()
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go server.Serve(tappedListener{l, &read}) //nolint:errcheck // the calls would fail
		defer server.Stop()
		for range 5 {
			if _, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		if n := strings.Count(read.String(), pingFrame); n > 0 {
			t.Errorf("%s: %d pings", what, n)
		}
	}
	s := &Servers{Pipe: pipe.New()}
	conn, err := s.DialLocal(AppliedIndex{})
	check("within the process", s.Pipe, conn, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conn, err = NewConns(nil).dial("key", l.Addr().String(), insecure.NewCredentials())
	check("to another node", l, conn, err)
}
