// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package sockets

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/sys/reexec"

	"satld/internal/host/command"
	"satld/test/jailtest"
)

func TestMain(m *testing.M) {
	if !reexec.Init() {
		jailtest.Main(m)
	}
}

func TestHostDropAndPorts(t *testing.T) {
	j := jailtest.New(t, fmt.Sprint("dropping", time.Now().UnixNano()))
	j.Join(t, "957", netip.MustParsePrefix("10.67.247.1/24"), netip.MustParsePrefix("10.67.247.2/24"))
	j.Serve(t, "tcp4", "0.0.0.0:80", "hello")
	j.Serve(t, "tcp", "[::]:81", "hello")
	j.Serve(t, "tcp6", "[::1]:82", "hello")
	var talks []*jailtest.Talk
	for _, addr := range []string{"10.67.247.2:80", "10.67.247.2:81"} {
		k, err := (*jailtest.Jail)(nil).Talk(t, "tcp4", addr)
		jailtest.Must(t, err)
		talks = append(talks, k)
	}
	sample, err := OfJail(t.Context(), command.Run, j.Name)
	if jailtest.Must(t, err); len(sample.Conns) != len(talks) {
		t.Fatalf("%+v", sample)
	}
	for range 2 { // the second time, they are gone
		jailtest.Must(t, DropInJail(t.Context(), j.Name, sample.Conns))
	}
	for _, k := range talks {
		if _, err := k.Say(""); err == nil || !strings.Contains(err.Error(), "reset") {
			t.Errorf("the client gets %v, want a reset", err)
		}
	}
	ports, err := PortsOfJail(j.Name)
	jailtest.Must(t, err)
	for _, expected := range [][]uint16{nil, {80, 81}, {80, 99}} {
		got, err := ports.Listening(expected)
		if slices.Sort(got); err != nil || !slices.Equal(got, []uint16{80, 81}) {
			t.Errorf("expecting %v: %v, %v", expected, got, err)
		}
	}
}

func TestHostServers(t *testing.T) {
	j := jailtest.New(t, fmt.Sprint("serving", time.Now().UnixNano()))
	j.Join(t, "958", netip.MustParsePrefix("10.67.248.1/24"), netip.MustParsePrefix("10.67.248.2/24"))
	_, err := jailtest.Run("ifconfig", "-j", j.Name, "lo0", "inet", "127.0.0.1/8")
	jailtest.Must(t, err)
	for _, at := range [][2]string{{"tcp4", "0.0.0.0:80"}, {"tcp", "[::]:81"}, {"tcp6", "[::]:82"}, {"tcp4", "127.0.0.1:83"}, {"udp4", "0.0.0.0:84"}, {"udp6", "[::]:85"}} {
		j.Serve(t, at[0], at[1], "hello")
	}
	servers, err := ServersOfJail(t.Context(), command.Run, j.Name, true)
	jailtest.Must(t, err)
	var got []string
	for _, s := range servers {
		got = append(got, fmt.Sprint(s.Proto, s.Addr.Port(), s.Addr.Addr().IsLoopback(), s.IPv6Only))
	}
	want := []string{"tcp80 false false", "tcp81 false false", "tcp82 false true", "tcp83 true false", "udp84 false false", "udp85 false true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
