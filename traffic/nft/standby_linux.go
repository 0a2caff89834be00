// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// standby is a copy of the tables that belongs to a socket. `nft flush ruleset` leaves it alone, so it
// serves until the tables are written again. The kernel deletes it when the last process closes the socket.
//
// The tables themselves have no owner. They would need the flag persist to outlive the socket, and then
// neither nft(8) nor an earlier release could write them.
type standby struct {
	keeper      Keeper   // may be nil
	owner       *os.File // nil before its first use
	current     bool     // it holds the rules of the last Apply
	unsupported bool     // before Linux 5.13
}

func openOwner() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	return os.NewFile(uintptr(fd), "nftables"), nil //nolint:gosec // a descriptor
}

// send makes one transaction as the owner. The generation 0 stands for any. The socket stays open after a failure.
func (s *standby) send(generation uint32, requests []*nl.NetlinkRequest) (err error) {
	switch {
	case s.owner != nil:
	case s.keeper != nil:
		s.owner, err = s.keeper.Keep(openOwner)
	default:
		s.owner, err = openOwner()
	}
	if err != nil {
		return err
	}
	fd := int(s.owner.Fd()) //nolint:gosec // a descriptor
	// A failed transaction can leave answers, also one of the last daemon.
	for err == nil || errors.Is(err, unix.ENOBUFS) {
		_, _, err = unix.Recvfrom(fd, nil, unix.MSG_DONTWAIT)
	}
	if err = nfbatch.Commit(fd, generation, requests); errors.Is(err, unix.ERESTART) {
		return errOutdated
	}
	return err
}

// removeStandby deletes the standby, if this Redirector has written one.
func (r *Redirector) removeStandby() error {
	s := &r.standby
	if s.current = false; s.owner == nil || s.unsupported {
		return nil
	}
	var requests []*nl.NetlinkRequest
	for _, f := range r.families {
		requests = append(requests, ownedRemoval(f, r.standbyName())...)
	}
	if err := r.counted(s.send(0, requests)); err != nil {
		return fmt.Errorf("delete nft table %s: %w", r.standbyName(), err)
	}
	return nil
}

// ownedRemoval returns the messages that delete an owned table, even if it does not exist.
func ownedRemoval(f family, table string) []*nl.NetlinkRequest {
	name := nfbatch.Text(unix.NFTA_TABLE_NAME, table)
	return []*nl.NetlinkRequest{
		nfbatch.Request(f.number(), unix.NFT_MSG_NEWTABLE, unix.NLM_F_CREATE, name, nfbatch.Number(unix.NFTA_TABLE_FLAGS, nfbatch.Owned)),
		nfbatch.Request(f.number(), unix.NFT_MSG_DELTABLE, 0, name),
	}
}

func (s *standby) close() {
	if s.owner != nil {
		s.owner.Close()
	}
	s.owner, s.current = nil, false
}

func (r *Redirector) standbyName() string { return nfbatch.OwnedName(r.table + "_standby") }

// updateStandby follows a write of the tables. If that fails, it deletes the standby, whose old rules would
// still take connections.
func (r *Redirector) updateStandby(d difference) {
	s := &r.standby
	if s.unsupported {
		return
	}
	if s.current && !d.fixed {
		if d.empty() || r.counted(s.send(0, requestsOf(r.standbyName(), d.changes))) == nil {
			return
		}
	}
	s.current = false
	err := errOutdated
	for attempt := 0; attempt < 3 && errors.Is(err, errOutdated); attempt++ {
		err = r.copyTables()
	}
	switch {
	case err == nil:
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.EOPNOTSUPP):
		r.log.Info("this kernel cannot protect rules from nft flush ruleset", "table", r.table, "err", errors.Join(err, r.removeStandby()))
		s.unsupported = true
	default:
		r.log.Warn("rules are not protected from nft flush ruleset until their next write", "table", r.table, "err", errors.Join(err, r.removeStandby()))
	}
}

// counted records a transaction of ours, unless it has failed.
func (r *Redirector) counted(err error) error {
	if err == nil && r.known != 0 {
		r.known++
	}
	return err
}

// copyTables replaces the standby by what the kernel has in the tables. So only nft(8) has to encode the fixed rules.
func (r *Redirector) copyTables() error {
	generation, err := r.kernel.generation()
	if err != nil {
		return err
	}
	var requests []*nl.NetlinkRequest
	for _, f := range r.families {
		more, err := r.kernel.copyRequests(f, r.table, r.standbyName())
		switch {
		case errors.Is(err, unix.ENOENT):
			return nil // flushed just now: the old copy serves until Watch has caused the next write
		case err != nil && r.generation() != generation:
			return errOutdated
		case err != nil:
			return fmt.Errorf("read table %s %s: %w", f, r.table, err)
		}
		requests = append(requests, more...)
	}
	verified := generation == r.known // otherwise another program may have changed the tables since our write
	err = r.counted(r.standby.send(generation, requests))
	r.standby.current = err == nil && verified
	return err
}

// copyRequests returns the messages that replace an owned table by the chains and sets of ours in another one.
func (k *kernel) copyRequests(f family, from, to string) (out []*nl.NetlinkRequest, err error) {
	// The table's name has the same number in all these messages.
	const table = unix.NFTA_TABLE_NAME
	write := func(kind, flags int, attributes ...*nl.RtAttr) {
		out = append(out, nfbatch.Request(f.number(), kind, flags, append(attributes, nfbatch.Text(table, to))...))
	}
	read := func(kind, flags int, attributes ...*nl.RtAttr) (objects []map[uint16][]byte) {
		if err == nil {
			objects, err = k.ask(nfbatch.Request(f.number(), kind, flags, append(attributes, nfbatch.Text(table, from))...))
		}
		return slices.DeleteFunc(objects, func(o map[uint16][]byte) bool { return unix.ByteSliceToString(o[table]) != from })
	}
	out = ownedRemoval(f, to)
	write(unix.NFT_MSG_NEWTABLE, unix.NLM_F_CREATE, nfbatch.Number(unix.NFTA_TABLE_FLAGS, nfbatch.Owned))
	for _, c := range read(unix.NFT_MSG_GETCHAIN, unix.NLM_F_DUMP) {
		if name := unix.ByteSliceToString(c[unix.NFTA_CHAIN_NAME]); ourChain.MatchString(name) || isFixed(name) {
			// The tables translate first, because a new daemon cannot change the standby of a shim that hangs.
			if priority := attributeList(c[unix.NFTA_CHAIN_HOOK]).get(unix.NFTA_HOOK_PRIORITY); len(priority) == 4 && unix.ByteSliceToString(c[unix.NFTA_CHAIN_TYPE]) == "nat" {
				binary.BigEndian.PutUint32(priority, binary.BigEndian.Uint32(priority)+1)
			}
			write(unix.NFT_MSG_NEWCHAIN, nfbatch.Create, pick(c, unix.NFTA_CHAIN_NAME, unix.NFTA_CHAIN_HOOK, unix.NFTA_CHAIN_POLICY, unix.NFTA_CHAIN_TYPE)...)
		}
	}
	for i, set := range sets {
		name := nfbatch.Text(unix.NFTA_SET_NAME, set.name)
		for _, s := range read(unix.NFT_MSG_GETSET, 0, name) {
			write(unix.NFT_MSG_NEWSET, nfbatch.Create, append(pick(s, unix.NFTA_SET_NAME, unix.NFTA_SET_FLAGS, unix.NFTA_SET_KEY_TYPE, unix.NFTA_SET_KEY_LEN,
				unix.NFTA_SET_DATA_TYPE, unix.NFTA_SET_DATA_LEN, unix.NFTA_SET_USERDATA), nfbatch.Number(unix.NFTA_SET_ID, uint32(i)))...)
		}
		for _, list := range read(unix.NFT_MSG_GETSETELEM, unix.NLM_F_DUMP, name) {
			write(unix.NFT_MSG_NEWSETELEM, nfbatch.Create, pick(list, unix.NFTA_SET_ELEM_LIST_SET, unix.NFTA_SET_ELEM_LIST_ELEMENTS)...)
		}
	}
	for _, rule := range read(unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP) {
		write(unix.NFT_MSG_NEWRULE, nfbatch.Create, pick(rule, unix.NFTA_RULE_CHAIN, unix.NFTA_RULE_EXPRESSIONS, unix.NFTA_RULE_USERDATA)...)
	}
	return out, err
}

func isFixed(chain string) bool {
	return slices.Contains(fixedChains, chain) || slices.ContainsFunc(baseChains, func(c baseChain) bool { return c.name == chain })
}

// pick returns those of the attributes that an object has.
func pick(object map[uint16][]byte, attributes ...uint16) (out []*nl.RtAttr) {
	for _, a := range attributes {
		if value, ok := object[a]; ok {
			out = append(out, nl.NewRtAttr(int(a), value))
		}
	}
	return out
}
