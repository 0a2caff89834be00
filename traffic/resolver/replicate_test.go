// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/traffic/dns"
)

// unreadConn returns a connection whose other end reads nothing.
func unreadConn(t *testing.T) *net.UnixConn {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	end := os.NewFile(uintptr(fds[0]), "standby")
	defer end.Close()
	c, err := net.FileConn(end)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); sockets{fds[1]}.close() })
	return c.(*net.UnixConn)
}

func TestOnlyAddressesChangeListeners(t *testing.T) {
	p, asked := newPair(0), 0
	l := &listener{sockets: sockets{}, client: func() dns.Client { asked++; return dns.Client{} }}
	r := &Resolver{cfg: Config{Table: p.Table}, names: &p.names, listeners: map[key]*listener{"task": l}}
	conn := &standbyConn{UnixConn: unreadConn(t), holds: map[key]*listener{"task": l}}
	expect := func(what string, err error, want int) {
		t.Helper()
		asked, conn.compared = 0, time.Now().Add(time.Hour) // no refresh is due
		if err == nil {
			err = r.update(conn, false)
		}
		if err != nil || asked != want || len(conn.names.state.Listeners) != 1 {
			t.Errorf("%s: asked %d times, want %d; the standby has %v; %v", what, asked, want, conn.names.state.Listeners, err)
		}
	}
	b := tasks(1, 1)[0]
	expect("a start", p.Put(t.Context(), b), 1)
	expect("a withdrawal", p.Withdraw(t.Context(), b.ContainerID), 0)
	expect("the return", p.Put(t.Context(), b), 0)
	b.Endpoints = append(b.Endpoints, tasks(2, 1)[0].Endpoints...)
	expect("a further network", p.Put(t.Context(), b), 1)
}
