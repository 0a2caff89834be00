// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/net/route"
	"golang.org/x/sys/unix"
)

// Capabilities for IPv4 and IPv6 (net/if.h).
const (
	rxChecksums = 0x1 | 0x200000
	txChecksums = 0x2 | 0x400000
)

func (kernel) Interfaces(context.Context) ([]Interface, error) { return listInterfaces(0) }

func (kernel) Interface(_ context.Context, name string) (Interface, error) {
	index, err := indexOf(name)
	if err != nil {
		return Interface{}, err
	}
	found, err := listInterfaces(index)
	if err != nil {
		return Interface{}, err
	}
	if len(found) == 0 || found[0].Name != name {
		return Interface{}, ErrNoInterface
	}
	return found[0], nil
}

func indexOf(name string) (int, error) {
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return 0, err
	}
	defer h.close()
	r := numberRequest{name: nameOf(name)}
	err = ioctl(h, "SIOCGIFINDEX", unix.SIOCGIFINDEX, &r)
	return int(r.numbers[0]), err
}

// listInterfaces returns the interface with an index, or all for 0.
func listInterfaces(index int) ([]Interface, error) {
	messages, err := dump(unix.AF_UNSPEC, unix.NET_RT_IFLIST, index)
	if err != nil {
		return nil, err
	}
	var listed []Interface
	for _, m := range messages {
		switch m := m.(type) {
		case *route.InterfaceMessage:
			listed = append(listed, newInterface(m))
		case *route.InterfaceAddrMessage: // follows that of its interface
			if len(listed) > 0 {
				listed[len(listed)-1].addAddr(m)
			}
		}
	}
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return nil, err
	}
	defer h.close()
	all := listed[:0]
	for _, i := range listed {
		if err := h.complete(&i); err == nil {
			all = append(all, i)
		} else if !errors.Is(err, ErrNoInterface) { // else it has just gone
			return nil, fmt.Errorf("interface %s: %w", i.Name, err)
		}
	}
	return all, nil
}

func newInterface(m *route.InterfaceMessage) Interface {
	i := Interface{
		Name: m.Name, Ether: macOf(m.Addrs[unix.RTAX_IFP]),
		Up: m.Flags&unix.IFF_UP != 0, Running: m.Flags&unix.IFF_RUNNING != 0, Loopback: m.Flags&unix.IFF_LOOPBACK != 0,
	}
	for _, sys := range m.Sys() {
		if metrics, ok := sys.(*route.InterfaceMetrics); ok {
			if i.MTU = metrics.MTU; metrics.Type == unix.IFT_BRIDGE {
				i.Ports = make(map[string]Port)
			}
		}
	}
	return i
}

func (i *Interface) addAddr(m *route.InterfaceAddrMessage) {
	bits, _ := net.IPMask(addrOf(m.Addrs[unix.RTAX_NETMASK]).AsSlice()).Size()
	switch a := addrOf(m.Addrs[unix.RTAX_IFA]); {
	case a.Is4():
		i.Inet = append(i.Inet, netip.PrefixFrom(a, bits))
	case a.Is6() && !a.IsLinkLocalUnicast():
		i.Inet6 = append(i.Inet6, netip.PrefixFrom(a, bits))
	}
}

// complete adds what the list of interfaces lacks.
func (h handle) complete(i *Interface) (err error) {
	name := nameOf(i.Name)
	text := make([]byte, 1024) // net.ifdescr_maxlen
	if err := ioctl(h, "SIOCGIFDESCR", unix.SIOCGIFDESCR, &bufferRequest{name, len(text), &text[0]}); err != nil && !errors.Is(err, unix.ENOMSG) {
		return err
	}
	enabled, err := h.capabilities(name)
	if err != nil {
		return err
	}
	i.Description, i.RxChecksums, i.TxChecksums = unix.ByteSliceToString(text), enabled&rxChecksums != 0, enabled&txChecksums != 0
	if i.Groups, err = h.groups(name); err == nil && len(i.Inet6) > 0 {
		i.NoIPv6, err = ipv6Disabled(name)
	}
	switch {
	case err != nil:
	case i.Ports != nil:
		err = h.readPorts(name, i.Ports)
	case slices.Contains(i.Groups, "vxlan"):
		i.VXLAN, err = h.vxlan(name)
	}
	return err
}

func (h handle) capabilities(name ifName) (enabled int32, err error) {
	r := numberRequest{name: name}
	err = ioctl(h, "SIOCGIFCAP", unix.SIOCGIFCAP, &r)
	return r.numbers[1], err
}

func (h handle) groups(name ifName) (groups []string, err error) {
	r := struct { // ifgroupreq
		name ifName
		size uint32
		list *ifName
		_    uint64
	}{name: name}
	if err := ioctl(h, "SIOCGIFGROUP", unix.SIOCGIFGROUP, &r); err != nil {
		return nil, err
	}
	r.size += 8 * unix.IFNAMSIZ // it may be joining more
	list := make([]ifName, r.size/unix.IFNAMSIZ)
	r.list = &list[0]
	err = ioctl(h, "SIOCGIFGROUP", unix.SIOCGIFGROUP, &r)
	for _, g := range list {
		if g := g.String(); g != "" && g != "all" {
			groups = append(groups, g)
		}
	}
	return groups, err
}

func ipv6Disabled(name ifName) (bool, error) {
	const request, disabled = 0xc048696c, 8 // netinet6/in6_var.h, netinet6/nd6.h
	h, err := newSocket(unix.AF_INET6, unix.SOCK_DGRAM)
	if err != nil {
		return false, err
	}
	defer h.close()
	r := struct { // in6_ndireq
		name  ifName
		_     [5]uint32
		flags uint32
		_     [8]uint32
	}{name: name}
	err = ioctl(h, "SIOCGIFINFO_IN6", request, &r)
	return r.flags&disabled != 0, err
}

func (h handle) vxlan(name ifName) (VXLAN, error) {
	const getConfig = 0
	var c struct { // ifvxlancfg
		vni           uint32
		local, remote [unix.SizeofSockaddrInet6]byte
		_             [6]uint32
	}
	if err := askDriver(h, name, getConfig, &c); err != nil || c.remote[1] != unix.AF_INET {
		return VXLAN{}, err
	}
	end := func(sa []byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(sa[4:])), binary.BigEndian.Uint16(sa[2:]))
	}
	return VXLAN{c.vni, end(c.local[:]), end(c.remote[:])}, nil
}
