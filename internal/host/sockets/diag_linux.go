// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

const (
	firstEphemeralLinux = 32768       // the default of net.ipv4.ip_local_port_range
	timeWait            = time.Minute // TCP_TIMEWAIT_LEN, and the default of net.ipv4.tcp_fin_timeout
	longestAckDelay     = 500         // in milliseconds (RFC 1122); a later acknowledgement answers a keep-alive
	timeWaitTimer       = 3           // idiag_timer of a socket that is in this wait: sock_diag(7)
)

// OfNamespace samples the network namespace at path.
func OfNamespace(path string) (s Sample, err error) {
	if err := visit(path, func() (err error) { s, err = ofThread(); return err }); err != nil {
		return Sample{}, fmt.Errorf("read sockets of network namespace %s: %w", path, err)
	}
	return s, nil
}

// visit calls f in a network namespace, on another thread.
func visit(path string, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- inNamespace(path, f) }()
	return <-done
}

// inNamespace calls f in a network namespace. If the thread cannot return from there, it stays
// locked, and ends with the calling goroutine.
func inNamespace(path string, f func() error) error {
	target, err := netns.GetFromPath(path)
	if err != nil {
		return err
	}
	defer target.Close()
	runtime.LockOSThread()
	own, err := netns.Get()
	if err != nil {
		return err
	}
	defer own.Close()
	if err := netns.Set(target); err != nil {
		return err
	}
	err = f()
	if backErr := netns.Set(own); backErr != nil {
		return errors.Join(err, backErr)
	}
	runtime.UnlockOSThread()
	return err
}

// ofThread samples the namespace of the calling thread.
func ofThread() (s Sample, err error) {
	var tcp, udp []Conn
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		streams, err := netlink.SocketDiagTCPInfo(family)
		if failed(err) {
			return s, fmt.Errorf("list TCP sockets: %w", err)
		}
		for _, d := range streams {
			tcp = append(tcp, tcpSocket(d.InetDiagMsg, d.TCPInfo))
		}
		datagrams, err := netlink.SocketDiagUDP(family)
		if failed(err) && !errors.Is(err, unix.ENOENT) { // CONFIG_INET_UDP_DIAG is optional
			return s, fmt.Errorf("list UDP sockets: %w", err)
		}
		for _, d := range datagrams {
			udp = append(udp, socketOf(d))
		}
	}
	s.Listeners = listeners(tcp)
	var listens bool
	if s.Conns, listens = connections(tcp); listens {
		if err := s.countTCP(); err != nil {
			return s, err
		}
	}
	if hasServer(udp, firstEphemeralLinux) {
		s.Datagrams, err = datagrams()
	}
	return s, err
}

// failed reports whether a list of sockets is unusable. One that changed while it was read will do.
func failed(err error) bool { return err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) }

func socketOf(d *netlink.Socket) Conn {
	at := func(ip net.IP, port uint16) netip.AddrPort {
		addr, _ := netip.AddrFromSlice(ip)
		return netip.AddrPortFrom(addr.Unmap(), port)
	}
	return Conn{Local: at(d.ID.Source, d.ID.SourcePort), Remote: at(d.ID.Destination, d.ID.DestinationPort), cookie: d.ID.Cookie}
}

// tcpSocket translates a TCP socket. info is nil before its handshake has ended, and once it is closed.
func tcpSocket(d *netlink.Socket, info *netlink.TCPInfo) Conn {
	s := socketOf(d)
	s.Connecting = d.State == netlink.TCP_SYN_SENT
	if d.Timer == timeWaitTimer {
		s.Closed, s.Idle = true, max(0, timeWait-time.Duration(d.Expires)*time.Millisecond)
	}
	if info == nil {
		return s
	}
	s.Idle = time.Duration(min(info.Last_data_recv, info.Last_data_sent)) * time.Millisecond
	// The handshake counts as the last data sent, so the times tie for a request that follows it at once.
	first := info.Data_segs_in > 0 && info.Data_segs_out == 0
	s.Unanswered = d.State == netlink.TCP_ESTABLISHED && (first || info.Last_data_recv < info.Last_data_sent)
	// They also tie for a request that follows an answer at once. The client then has nothing left to acknowledge later.
	s.Tied = d.State == netlink.TCP_ESTABLISHED && info.Data_segs_in > 1 && info.Last_data_recv == info.Last_data_sent && info.Last_ack_recv == info.Last_data_recv
	// If a query follows an answer at once, only the delayed acknowledgement of the query shows that it came last.
	acknowledged := info.Last_data_sent == info.Last_data_recv && info.Last_ack_recv < info.Last_data_recv && info.Last_data_recv-info.Last_ack_recv <= longestAckDelay
	s.Awaiting = d.State == netlink.TCP_ESTABLISHED && info.Data_segs_out > 0 && (info.Data_segs_in == 0 || info.Last_data_sent < info.Last_data_recv || acknowledged)
	s.Asked = time.Duration(info.Last_data_recv) * time.Millisecond
	switch d.State {
	case netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT:
		s.Unsent, s.Unread = int(d.WQueue), int(d.RQueue)
	case netlink.TCP_FIN_WAIT1, netlink.TCP_CLOSING, netlink.TCP_LAST_ACK:
		s.Unsent = max(0, int(d.WQueue)-1) // the FIN counts as a byte
	}
	return s
}

// countTCP reads the TCP counters of the calling thread's namespace.
func (s *Sample) countTCP() error {
	tcp, err := counters("Tcp:")
	if err != nil {
		return err
	}
	s.Accepted, s.Opened = uint64(tcp["PassiveOpens"]), tcp["ActiveOpens"]
	return nil
}

// counters returns a protocol's counters in the calling thread's namespace, by name. The file has two lines for each
// protocol: names, then values.
func counters(protocol string) (map[string]int64, error) {
	const path = "/proc/thread-self/net/snmp"
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var rows [][]string
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, protocol); ok {
			rows = append(rows, strings.Fields(rest))
		}
	}
	if len(rows) != 2 || len(rows[0]) != len(rows[1]) {
		return nil, fmt.Errorf("%s has no counters %s", path, protocol)
	}
	values := make(map[string]int64, len(rows[0]))
	for i, name := range rows[0] {
		if values[name], err = strconv.ParseInt(rows[1][i], 10, 64); err != nil && !errors.Is(err, strconv.ErrRange) { // a gauge can be just below 0
			return nil, fmt.Errorf("read counter %s of %s: %w", name, path, err)
		}
	}
	return values, nil
}

// datagrams returns how many UDP datagrams the calling thread's namespace has received.
func datagrams() (uint64, error) {
	udp, err := counters("Udp:")
	if err != nil {
		return 0, err
	}
	v4 := uint64(udp["InDatagrams"])
	data, err := os.ReadFile("/proc/thread-self/net/snmp6")
	if errors.Is(err, os.ErrNotExist) { // the kernel has no IPv6
		return v4, nil
	}
	if err != nil {
		return 0, err
	}
	var v6 uint64
	_, rest, _ := strings.Cut(string(data), "Udp6InDatagrams")
	if _, err := fmt.Sscan(rest, &v6); err != nil {
		return 0, fmt.Errorf("read counter Udp6InDatagrams: %w", err)
	}
	return v4 + v6, nil
}
