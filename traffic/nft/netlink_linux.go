// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// kernel is a socket to nftables, for one goroutine at a time. It is opened at its first use and stays open:
// closing one after a transaction waits for an RCU grace period, and delays the next transaction as long.
type kernel struct{ socket *nl.SocketHandle }

func (k *kernel) open() error {
	if k.socket != nil {
		return nil
	}
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_NETFILTER)
	if err != nil {
		return fmt.Errorf("open netlink: %w", err)
	}
	timeout := unix.NsecToTimeval(Timeout.Nanoseconds())
	if err := s.SetReceiveTimeout(&timeout); err != nil {
		s.Close()
		return err
	}
	k.socket = &nl.SocketHandle{Socket: s}
	return nil
}

func (k *kernel) close() {
	if k.socket != nil {
		k.socket.Close()
		k.socket = nil
	}
}

func (f family) number() uint8 {
	if f == ipv6 {
		return unix.NFPROTO_IPV6
	}
	return unix.NFPROTO_IPV4
}

func requestsOf(table string, changes []change) (requests []*nl.NetlinkRequest) {
	for _, c := range changes {
		requests = append(requests, c.requests(table)...)
	}
	return requests
}

// commit makes the changes in one transaction.
func (k *kernel) commit(table string, changes []change) error {
	if err := k.open(); err != nil {
		return err
	}
	err := nfbatch.Commit(k.socket.Socket.GetFd(), 0, requestsOf(table, changes))
	if err != nil {
		k.close() // with its further answers
	}
	return err
}

func (k *kernel) generation() (uint32, error) {
	id, err := k.number(nfbatch.Request(unix.AF_UNSPEC, unix.NFT_MSG_GETGEN, 0), unix.NFTA_GEN_ID)
	if err != nil {
		return 0, fmt.Errorf("read nftables generation: %w", err)
	}
	return binary.BigEndian.Uint32(id), nil
}

// chains returns the names of a table's chains.
func (k *kernel) chains(f family, table string) (names []string, err error) {
	all, err := k.ask(nfbatch.Request(f.number(), unix.NFT_MSG_GETCHAIN, unix.NLM_F_DUMP))
	for _, chain := range all {
		if unix.ByteSliceToString(chain[unix.NFTA_CHAIN_TABLE]) == table {
			names = append(names, unix.ByteSliceToString(chain[unix.NFTA_CHAIN_NAME]))
		}
	}
	return names, err
}

// number returns a numeric attribute of the answer to a request.
func (k *kernel) number(req *nl.NetlinkRequest, attribute uint16) ([]byte, error) {
	answers, err := k.ask(req)
	if err != nil {
		return nil, err
	}
	if len(answers) != 1 || len(answers[0][attribute]) < 4 {
		return nil, errors.New("the kernel's answer lacks the value")
	}
	return answers[0][attribute], nil
}

// ask returns the attributes of each answer to a request.
func (k *kernel) ask(req *nl.NetlinkRequest) (out []map[uint16][]byte, err error) {
	if err := k.open(); err != nil {
		return nil, err
	}
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: k.socket}
	answers, err := req.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil {
		if !errors.Is(err, unix.ENOENT) {
			k.close() // the answer may be unfinished
		}
		return nil, err
	}
	for _, a := range answers {
		attrs, err := nl.ParseRouteAttr(a[nl.SizeofNfgenmsg:])
		if err != nil {
			return nil, err
		}
		values := make(map[uint16][]byte, len(attrs))
		for _, attr := range attrs {
			values[attr.Attr.Type] = attr.Value
		}
		out = append(out, values)
	}
	return out, nil
}
