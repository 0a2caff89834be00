// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"satld/internal/host/command"
)

// netstatLine returns a socket in the format of FreeBSD 14.2, without the fields that are not used.
func netstatLine(protocol, local, remote string, unsent int, msl2, inactivity string) string {
	end := func(s string) string {
		address, port, _ := strings.Cut(s, " ")
		return fmt.Sprintf(`{"address":%q,"port":%q}`, address, port)
	}
	return fmt.Sprintf(`{"protocol":%q,"receive-bytes-waiting":5,"send-bytes-waiting":%d,"local":%s,"remote":%s,"msl2-timer":%q,"inactivity-timer":%q}`,
		protocol, unsent, end(local), end(remote), msl2, inactivity)
}

func TestOfJail(t *testing.T) {
	const counters = `{"statistics": {"tcp": {"connection-requests":1,"connections-accepts":4},
		"udp": {"received-datagrams":9,"delivered-packets":7}, "ip": {"received-packets":30}}}`
	answers := map[string]string{
		"netstat -j web -anxW --libxo json": `{"statistics": {"socket": [` + strings.Join([]string{
			netstatLine("tcp4", "10.0.0.2 80", "10.0.0.3 47292", 48980, "0.00", "1.50"),
			netstatLine("tcp6", "fd00::2 80", "fd00::3 16298", 0, "3.00", "1.00"),
			netstatLine("tcp6", "fd00::2 80", "fd00::3 16299", 0, "0.-1", "1.00"),
			netstatLine("tcp4", "10.0.0.2 20000", "10.0.0.4 5432", 0, "0.00", "90.25"),
			netstatLine("tcp6", "::1 80", "::1 16298", 0, "0.00", "0.00"),
			netstatLine("tcp4", "10.0.0.2 80", "10.0.0.2 30000", 0, "0.00", "0.00"),
			netstatLine("tcp46", "* 80", "* *", 0, "0.00", "2.17"),
			`{"protocol":"udp4","local":{"address":"*","port":"53"},"remote":{"address":"*","port":"*"}}`,
			`{"address":"fffff800","type":"stream","receive-bytes-waiting":0,"send-bytes-waiting":0}`,
		}, ",") + `]}}`,
		"netstat -j web -s -f inet --libxo json": counters,
		"netstat -j tcp -anxW --libxo json":      `{"statistics": {"socket": [` + netstatLine("tcp4", "* 80", "* *", 0, "0.00", "2.17") + `]}}`,
		"netstat -j tcp -s -f inet --libxo json": counters,
	}
	run := func(_ context.Context, c command.Command) (string, error) {
		if out, ok := answers[strings.Join(c.Argv, " ")]; ok {
			return out, nil
		}
		return "", errors.New("Jail not found")
	}
	at := netip.MustParseAddrPort
	want := Sample{Accepted: 4, Opened: 1, Datagrams: 7, Listeners: []netip.AddrPort{netip.AddrPortFrom(netip.Addr{}, 80)}, Conns: []Conn{
		{Local: at("10.0.0.2:80"), Remote: at("10.0.0.3:47292"), Asked: -1, Unread: 5, Inbound: true, Unsent: 48980, Idle: 1500 * time.Millisecond},
		{Local: at("[fd00::2]:80"), Remote: at("[fd00::3]:16298"), Asked: -1, Unread: 5, Inbound: true, Closed: true, Idle: time.Second},
		{Local: at("[fd00::2]:80"), Remote: at("[fd00::3]:16299"), Asked: -1, Unread: 5, Inbound: true, Closed: true, Idle: time.Second},
		{Local: at("10.0.0.2:20000"), Remote: at("10.0.0.4:5432"), Asked: -1, Unread: 5, Idle: 90250 * time.Millisecond},
	}}
	if got, err := OfJail(t.Context(), run, "web"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
	if got, err := OfJail(t.Context(), run, "tcp"); err != nil || got.Accepted != 4 || got.Datagrams != 0 {
		t.Errorf("without a server of UDP: %+v, %v", got, err)
	}
	if _, err := OfJail(t.Context(), run, "gone"); err == nil || !strings.Contains(err.Error(), "jail gone") {
		t.Errorf("a missing jail: %v", err)
	}
}

func TestServersOfJail(t *testing.T) {
	run := func(context.Context, command.Command) (string, error) {
		return `{"statistics": {"socket": [` + strings.Join([]string{
			netstatLine("tcp4", "10.0.0.2 80", "10.0.0.3 47292", 0, "0.00", "1.50"),
			netstatLine("tcp6", "* 81", "* *", 0, "0.00", "2.17"),
			netstatLine("tcp46", "* 80", "* *", 0, "0.00", "2.17"),
			netstatLine("udp4", "127.0.0.1 53", "* *", 0, "0.00", "0.00"),
		}, ",") + `]}}`, nil
	}
	want := []Server{
		{"udp", netip.MustParseAddrPort("127.0.0.1:53"), false}, {"tcp", netip.AddrPortFrom(netip.Addr{}, 80), false}, {"tcp", netip.AddrPortFrom(netip.Addr{}, 81), true},
	}
	if got, err := ServersOfJail(t.Context(), run, "web", true); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
