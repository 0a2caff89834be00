// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"
)

func (kernel) Change(_ context.Context, c Change) error {
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return err
	}
	defer h.close()
	for _, s := range c.Settings {
		if err := h.set(nameOf(c.Interface), s); err != nil {
			return fmt.Errorf("interface %s: %w", Set(c.Interface, s), err)
		}
	}
	return nil
}

func (h handle) set(name ifName, s Setting) error {
	switch text := cString(s.Name); s.Op {
	case Create:
		return h.create(name)
	case Destroy:
		return ioctl(h, "SIOCIFDESTROY", unix.SIOCIFDESTROY, &numberRequest{name: name})
	case Up, Down:
		return h.setUp(name, s.Op == Up)
	case NoTxChecksums:
		enabled, err := h.capabilities(name)
		if err != nil || enabled&txChecksums == 0 {
			return err
		}
		return ioctl(h, "SIOCSIFCAP", unix.SIOCSIFCAP, &numberRequest{name, [4]int32{enabled &^ txChecksums}})
	case Rename:
		return ioctl(h, "SIOCSIFNAME", unix.SIOCSIFNAME, &struct {
			name  ifName
			to, _ *byte
		}{name: name, to: &text[0]})
	case Describe:
		return ioctl(h, "SIOCSIFDESCR", unix.SIOCSIFDESCR, &bufferRequest{name, len(text), &text[0]})
	case AddGroup:
		return h.addGroup(name, nameOf(s.Name))
	case SetMTU:
		return ioctl(h, "SIOCSIFMTU", unix.SIOCSIFMTU, &numberRequest{name, [4]int32{int32(s.MTU)}}) //nolint:gosec // an MTU has 16 bits
	case ToJail:
		return h.move("SIOCSIFVNET", unix.SIOCSIFVNET, name, s.Name)
	case FromJail:
		return h.move("SIOCSIFRVNET", unix.SIOCSIFRVNET, name, s.Name)
	case AddMember:
		return tellDriver(h, name, bridgeAdd, &bridgeMember{name: nameOf(s.Name)})
	case Private:
		return h.changePort(name, s.Name, portPrivate, 0)
	case NoLearning:
		return h.changePort(name, s.Name, 0, portLearns)
	case NoDiscovery:
		return h.changePort(name, s.Name, 0, portDiscovers)
	case SetEther, AddStatic, DeleteStatic:
		return h.setMAC(name, s)
	}
	return errors.ErrUnsupported
}

// create loads the interface's driver if necessary, as ifconfig(8) does.
func (h handle) create(name ifName) error {
	create := func() error { return ioctl(h, "SIOCIFCREATE2", unix.SIOCIFCREATE2, &numberRequest{name: name}) }
	if err := create(); !errors.Is(err, unix.EINVAL) {
		return err
	}
	driver := "if_" + strings.TrimRight(name.String(), "0123456789")
	if err := callWith(unix.SYS_KLDLOAD, driver); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("load the kernel module %s: %w", driver, err)
	}
	return create()
}

func (h handle) setUp(name ifName, up bool) error {
	r := numberRequest{name: name}
	if err := ioctl(h, "SIOCGIFFLAGS", unix.SIOCGIFFLAGS, &r); err != nil {
		return err
	}
	if r.numbers[0] &^= unix.IFF_UP; up {
		r.numbers[0] |= unix.IFF_UP
	}
	return ioctl(h, "SIOCSIFFLAGS", unix.SIOCSIFFLAGS, &r)
}

func (h handle) addGroup(name, group ifName) error {
	err := ioctl(h, "SIOCAIFGROUP", unix.SIOCAIFGROUP, &struct { // ifgroupreq
		name  ifName
		_     uint64
		group ifName
	}{name: name, group: group})
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

func (h handle) move(call string, request uintptr, name ifName, jail string) error {
	jid, err := jailGet(0, cString("name"), cString(jail))
	if err != nil {
		return err
	}
	return ioctl(h, call, request, &numberRequest{name, [4]int32{jid}})
}

// setMAC makes the settings that have a hardware address.
func (h handle) setMAC(name ifName, s Setting) error {
	mac, err := net.ParseMAC(s.MAC)
	switch {
	case err != nil:
		return err
	case s.Op == AddStatic:
		return tellDriver(h, name, bridgeSetAddr, &bridgeEntry{port: nameOf(s.Name), flags: addrStatic, mac: [6]byte(mac)})
	case s.Op == DeleteStatic:
		return tellDriver(h, name, bridgeDeleteAddr, &bridgeEntry{mac: [6]byte(mac)})
	}
	return ioctl(h, "SIOCSIFLLADDR", unix.SIOCSIFLLADDR, &struct {
		name         ifName
		size, family uint8
		mac          [6]byte
		_            uint64
	}{name: name, size: 6, family: unix.AF_LINK, mac: [6]byte(mac)})
}

// AddToLoopback works like `ifconfig lo0 inet ADDR/32 alias`, in the jail of the calling thread.
func AddToLoopback(a netip.Addr) error {
	const siocaifaddr = 0x8044692b // package unix has that of FreeBSD 9
	h, err := newSocket(unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		return err
	}
	defer h.close()
	return ioctl(h, "SIOCAIFADDR", siocaifaddr, &struct { // in_aliasreq
		name          ifName
		addr, _, mask unix.RawSockaddrInet4
		_             int32
	}{name: nameOf("lo0"), addr: sockaddrOf(a.As4()), mask: sockaddrOf([4]byte{255, 255, 255, 255})})
}

func sockaddrOf(a [4]byte) unix.RawSockaddrInet4 {
	return unix.RawSockaddrInet4{Len: unix.SizeofSockaddrInet4, Family: unix.AF_INET, Addr: a}
}
