// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"net"
	"testing"
)

// FreePort returns a TCP port on which nothing listens. Until the test ends, a connection keeps the kernel
// from giving it to another process, but the test can listen on it.
func FreePort(t testing.TB) uint16 {
	t.Helper()
	l, err := net.Listen("tcp", ":0") //nolint:gosec // it must be free on all addresses
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).AddrPort().Port()
	client, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	held, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = held.Close() })
	return port
}
