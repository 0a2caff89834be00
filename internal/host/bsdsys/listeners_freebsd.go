// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// jailInherit is JAIL_SYS_INHERIT of sys/jail.h.
const jailInherit = 2

// JailListeners returns the sockets on which the selected jails without a VNET await clients. A trial bind(2) would not
// find them, because the kernel lets the host bind a port beside a jail.
func JailListeners(ctx context.Context, selected func(Jail) bool) (all []JailListener, _ error) {
	jails, err := sharingJails(ctx, selected)
	if err != nil || len(jails) == 0 {
		return nil, err
	}
	processes, err := decodeProcesses(readSysctl("kern.proc.proc"))
	if err != nil {
		return nil, err
	}
	for _, p := range processes {
		jail, found := jails[p.Jail()]
		if !found {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		own, err := listenersIn(jail, int(p.pid))
		ended := errors.Is(err, unix.ESRCH) || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EBUSY) // or it executes another program
		if err != nil && !ended {
			return nil, fmt.Errorf("list sockets of jail %s: %w", jail.Name, err)
		}
		all = append(all, own...)
	}
	return all, nil
}

// sharingJails returns the selected live jails that use the caller's network stack, by their IDs.
func sharingJails(ctx context.Context, selected func(Jail) bool) (map[int]Jail, error) {
	all, err := kernel{}.Jails(ctx)
	if err != nil {
		return nil, err
	}
	sharing := make(map[int]Jail)
	for _, j := range all {
		if j.Dying || !selected(j) {
			continue
		}
		vnet, parent := make([]byte, 4), make([]byte, 4)
		if err := j.get(cString("vnet"), vnet, cString("parent"), parent); errors.Is(err, unix.ENOENT) {
			continue // it was just removed
		} else if err != nil {
			return nil, err
		}
		parentID := int(binary.NativeEndian.Uint32(parent))
		_, parentShares := sharing[parentID]
		if binary.NativeEndian.Uint32(vnet) == jailInherit && (parentID == 0 || parentShares) {
			sharing[j.ID] = j
		}
	}
	return sharing, nil
}

func (j Jail) get(params ...[]byte) error {
	id := binary.NativeEndian.AppendUint32(nil, uint32(j.ID)) //nolint:gosec // it is positive
	_, err := jailGet(0, append(params, cString("jid"), id)...)
	return err
}

// listenersIn returns those of one process.
func listenersIn(jail Jail, pid int) (all []JailListener, _ error) {
	sockets, err := unconnected(pid)
	if err != nil {
		return nil, err
	}
	for _, s := range sockets {
		addrs := []netip.Addr{s.at.Addr().Unmap()}
		if addrs[0].IsUnspecified() {
			if addrs, err = jail.wildcardAddrs(addrs[0]); err != nil {
				return nil, err
			}
		}
		for _, a := range addrs {
			all = append(all, JailListener{jail, s.proto, netip.AddrPortFrom(a, s.at.Port())})
		}
	}
	return all, nil
}

// wildcardAddrs returns what an unspecified address means in the jail. A socket of IPv6 may serve IPv4 too, and the
// kernel does not tell.
func (j Jail) wildcardAddrs(wildcard netip.Addr) ([]netip.Addr, error) {
	ipv4, err := j.addrs("ip4", netip.IPv4Unspecified())
	if err != nil || wildcard.Is4() {
		return ipv4, err
	}
	ipv6, err := j.addrs("ip6", wildcard)
	return append(ipv4, ipv6...), err
}

// addrs returns the jail's addresses of one family, or the unspecified address if it has all of the host's.
func (j Jail) addrs(family string, unspecified netip.Addr) (addrs []netip.Addr, _ error) {
	const room = 1024 // security.jail.jail_max_af_ips is 255 by default
	size := unspecified.BitLen() / 8
	mode, list := make([]byte, 4), make([]byte, room*size)
	if err := j.get(cString(family), mode, cString(family+".addr"), list); err != nil {
		return nil, err
	}
	if binary.NativeEndian.Uint32(mode) == jailInherit {
		return []netip.Addr{unspecified}, nil
	}
	for one := range slices.Chunk(list, size) {
		if a, _ := netip.AddrFromSlice(one); a != unspecified {
			addrs = append(addrs, a)
		}
	}
	return addrs, nil
}
