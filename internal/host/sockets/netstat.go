// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"satld/internal/host/command"
)

// firstEphemeralFreeBSD is the default of net.inet.ip.portrange.first.
const firstEphemeralFreeBSD = 10000

// netstatOutput is what OfJail uses of the JSON that netstat(1) prints.
type netstatOutput struct {
	Statistics struct {
		Socket []struct {
			Protocol      string // tcp4, tcp46, udp6, ...
			Local, Remote netstatAddr
			Unsent        int     `json:"send-bytes-waiting"`
			Unread        int     `json:"receive-bytes-waiting"`
			Closing       string  `json:"msl2-timer"` // runs in TIME_WAIT and FIN_WAIT_2; if overdue, no number: 0.-1
			Idle          float64 `json:"inactivity-timer,string"`
		}
		TCP struct {
			Accepted uint64 `json:"connections-accepts"`
			Opened   int64  `json:"connection-requests"`
		}
		UDP struct {
			Delivered uint64 `json:"delivered-packets"`
		}
	}
}

type netstatAddr struct{ Address, Port string }

// parse returns the address and port. Each is zero where netstat prints "*". The address is also
// zero if netstat has cut it off, as it does with long scoped ones.
func (a netstatAddr) parse() netip.AddrPort {
	addr, _ := netip.ParseAddr(a.Address)
	port, _ := strconv.ParseUint(a.Port, 10, 16)
	return netip.AddrPortFrom(addr.Unmap(), uint16(port))
}

// read adds what netstat prints about a jail.
func (o *netstatOutput) read(ctx context.Context, run command.Runner, jail string, args ...string) error {
	out, err := run(ctx, command.New(append(append([]string{"netstat", "-j", jail}, args...), "--libxo", "json")...))
	if err == nil {
		err = json.Unmarshal([]byte(out), o)
	}
	if err != nil {
		return fmt.Errorf("read sockets of jail %s: %w", jail, err)
	}
	return nil
}

// OfJail samples a VNET jail. A dying jail cannot be sampled.
func OfJail(ctx context.Context, run command.Runner, jail string) (Sample, error) {
	var got netstatOutput
	if err := got.read(ctx, run, jail, "-anxW"); err != nil {
		return Sample{}, err
	}
	var tcp, udp []Conn
	for _, s := range got.Statistics.Socket {
		one := Conn{
			Local: s.Local.parse(), Unread: s.Unread, Asked: -1,
			Remote: s.Remote.parse(), Closed: strings.Trim(s.Closing, " 0.") != "", Unsent: s.Unsent, Idle: time.Duration(s.Idle * float64(time.Second)),
		}
		if strings.HasPrefix(s.Protocol, "tcp") {
			tcp = append(tcp, one)
		} else if strings.HasPrefix(s.Protocol, "udp") {
			udp = append(udp, one)
		}
	}
	conns, listens := connections(tcp)
	sample, servesUDP := Sample{Conns: conns, Listeners: listeners(tcp)}, hasServer(udp, firstEphemeralFreeBSD)
	if listens || servesUDP {
		if err := got.read(ctx, run, jail, "-s", "-f", "inet"); err != nil { // the counters of TCP and UDP include IPv6
			return Sample{}, err
		}
	}
	if listens {
		tcp := got.Statistics.TCP
		sample.Accepted, sample.Opened = tcp.Accepted, tcp.Opened
	}
	if servesUDP {
		sample.Datagrams = got.Statistics.UDP.Delivered
	}
	return sample, nil
}
