// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync/atomic"

	"golang.org/x/net/route"
	"golang.org/x/sys/unix"
)

// announced is RTF_ANNOUNCE, the flag of proxy entries.
const announced = unix.RTF_PROTO2

// dump reads a list of the sysctl net.route.
func dump(family int, kind route.RIBType, arg int) ([]route.Message, error) {
	raw, err := whileGrowing(func() ([]byte, error) { return route.FetchRIB(family, kind, arg) })
	if err != nil {
		return nil, err
	}
	return parse(kind, raw)
}

func parse(kind route.RIBType, raw []byte) ([]route.Message, error) {
	if len(raw) > 2 && raw[2] != unix.RTM_VERSION { // package route would skip them
		return nil, fmt.Errorf("this kernel's routing messages have the unknown version %d", raw[2])
	}
	return route.ParseRIB(kind, raw)
}

func addrOf(a route.Addr) netip.Addr {
	switch a := a.(type) {
	case *route.Inet4Addr:
		return netip.AddrFrom4(a.IP)
	case *route.Inet6Addr:
		return netip.AddrFrom16(a.IP)
	}
	return netip.Addr{}
}

func routeAddr(a netip.Addr) route.Addr {
	if a.Is4() {
		return &route.Inet4Addr{IP: a.As4()}
	}
	return &route.Inet6Addr{IP: a.As16()}
}

func macOf(a route.Addr) string {
	if link, ok := a.(*route.LinkAddr); ok {
		return net.HardwareAddr(link.Addr).String()
	}
	return ""
}

func (h handle) send(m route.RouteMessage) error {
	raw, err := m.Marshal()
	if err == nil {
		_, err = unix.Write(int(h), raw)
	}
	return os.NewSyscallError("routing socket", err)
}

// questions numbers those of RouteMTU, because every routing socket gets all answers.
var questions atomic.Int32

func (kernel) RouteMTU(_ context.Context, to netip.Addr) (int, error) {
	h, err := newSocket(unix.AF_ROUTE, unix.SOCK_RAW)
	if err != nil {
		return 0, err
	}
	defer h.close()
	if err := unix.SetsockoptTimeval(int(h), unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}); err != nil {
		return 0, os.NewSyscallError("SO_RCVTIMEO", err)
	}
	question := route.RouteMessage{Type: unix.RTM_GET, ID: uintptr(os.Getpid()), Seq: int(questions.Add(1)), Addrs: []route.Addr{routeAddr(to)}}
	if err := h.send(question); errors.Is(err, unix.ESRCH) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	for raw := make([]byte, 2048); ; {
		n, err := unix.Read(int(h), raw)
		if errors.Is(err, unix.EINTR) || err == nil && raw[3] != unix.RTM_GET {
			continue
		} else if err != nil {
			return 0, os.NewSyscallError("routing socket", err)
		}
		messages, err := parse(route.RIBTypeRoute, raw[:n])
		if err != nil {
			return 0, err
		}
		for _, m := range messages {
			if m, ok := m.(*route.RouteMessage); ok && m.ID == question.ID && m.Seq == question.Seq {
				if metrics, ok := m.Sys()[0].(*route.RouteMetrics); ok {
					return metrics.PathMTU, nil
				}
			}
		}
	}
}

func (kernel) AddBlackhole(_ context.Context, to netip.Prefix) error {
	h, err := newSocket(unix.AF_ROUTE, unix.SOCK_RAW)
	if err != nil {
		return err
	}
	defer h.close()
	gateway, mask := &route.Inet4Addr{IP: [4]byte{127, 0, 0, 1}}, &route.Inet4Addr{IP: [4]byte(net.CIDRMask(to.Bits(), 32))}
	err = h.send(route.RouteMessage{
		Type: unix.RTM_ADD, Flags: unix.RTF_UP | unix.RTF_GATEWAY | unix.RTF_STATIC | unix.RTF_BLACKHOLE, Addrs: []route.Addr{routeAddr(to.Addr()), gateway, mask},
	})
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

func (kernel) Proxies(_ context.Context, name string, ipv6 bool) (map[netip.Addr]string, error) {
	index, err := indexOf(name)
	if err != nil {
		return nil, err
	}
	family := unix.AF_INET
	if ipv6 {
		family = unix.AF_INET6
	}
	messages, err := dump(family, unix.NET_RT_FLAGS, unix.RTF_LLINFO)
	proxies := make(map[netip.Addr]string)
	for _, m := range messages {
		if m, ok := m.(*route.RouteMessage); ok && m.Index == index && m.Flags&announced != 0 {
			proxies[addrOf(m.Addrs[unix.RTAX_DST])] = macOf(m.Addrs[unix.RTAX_GATEWAY])
		}
	}
	return proxies, err
}

func (kernel) SetProxies(_ context.Context, name string, changes map[netip.Addr]string) error {
	index, err := indexOf(name)
	if err != nil {
		return err
	}
	h, err := newSocket(unix.AF_ROUTE, unix.SOCK_RAW)
	if err != nil {
		return err
	}
	defer h.close()
	for addr, mac := range changes {
		if err := h.setProxy(index, addr, mac); err != nil {
			return fmt.Errorf("set the proxy entry of %s: %w", addr, err)
		}
	}
	return nil
}

func (h handle) setProxy(index int, addr netip.Addr, mac string) (err error) {
	link := &route.LinkAddr{Index: index}
	m := route.RouteMessage{Type: unix.RTM_DELETE, Flags: unix.RTF_HOST | unix.RTF_STATIC | unix.RTF_LLDATA | announced, Addrs: []route.Addr{routeAddr(addr), link}}
	if mac == "" || addr.Is6() { // a new entry for IPv6 does not always replace the old one
		if err := h.send(m); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	if mac == "" {
		return nil
	}
	if link.Addr, err = net.ParseMAC(mac); err != nil {
		return err
	}
	m.Type = unix.RTM_ADD
	return h.send(m)
}
