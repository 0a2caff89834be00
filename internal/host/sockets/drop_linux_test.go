// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"satld/test/nettest"
	"satld/test/testutil"
)

func TestDropAndPorts(t *testing.T) {
	nettest.Require(t)
	server := nettest.New(t)
	server.Join(t, "dropping", "", netip.MustParsePrefix("10.9.1.1/24"), netip.MustParsePrefix("10.9.1.2/24"), netip.Addr{})
	var ns *os.File
	var listeners []net.Listener
	nettest.Must(t, server.Do(func() (err error) {
		for _, addr := range []string{":80", "10.9.1.2:81", "127.0.0.1:82"} {
			l, listenErr := net.Listen("tcp", addr)
			listeners, err = append(listeners, l), errors.Join(err, listenErr)
		}
		ns, _ = os.Open("/proc/thread-self/ns/net")
		return err
	}))
	defer ns.Close()
	path := fmt.Sprint("/proc/self/fd/", ns.Fd())
	ports, err := PortsOfNamespace(path)
	nettest.Must(t, err)
	defer ports.Close()
	expectPorts := func(when string, want ...uint16) {
		t.Helper()
		got, err := ports.Listening([]uint16{80, 81})
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: ports %v, %v; want %v", when, got, err, want)
		}
	}

	client, err := net.Dial("tcp", "10.9.1.2:80") // never accepted, as by a frozen task
	nettest.Must(t, err)
	defer client.Close()
	_, err = client.Write([]byte("?"))
	nettest.Must(t, err)
	var sample Sample
	for begun := time.Now(); len(sample.Conns) != 1 || sample.Conns[0].Unread != 1; time.Sleep(5 * time.Millisecond) {
		if testutil.Expired(begun, 10*time.Second) {
			t.Fatalf("no sample shows the unread request: %+v", sample)
		}
		sample, err = OfNamespace(path)
		nettest.Must(t, err)
	}
	err = DropInNamespace(path, sample.Conns)
	if predicted := CheckDrop(); !errors.Is(err, predicted) {
		t.Errorf("the check returns %v, but a reset %v", predicted, err)
	}
	if errors.Is(err, ErrCannotDrop) {
		t.Skip("SKIPPED: the kernel cannot destroy sockets")
	}
	nettest.Must(t, err)
	nettest.Must(t, client.SetDeadline(time.Now().Add(time.Minute)))
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client gets %v, want a reset", err)
	}
	nettest.Must(t, DropInNamespace(path, sample.Conns))
	expectPorts("after dropping a connection that is gone", 80, 81)
	nettest.Must(t, listeners[0].Close())
	expectPorts("after closing one", 81)
	nettest.Must(t, errors.Join(listeners[1].Close(), listeners[2].Close()))
}
