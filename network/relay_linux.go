// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// The hook of nftables' bridge family that precedes the choice of a port, and a priority before br_netfilter.
const (
	bridgePrerouting = 0
	relayPriority    = -300
)

// relay implements links with a table that readdresses the frames to the bridge.
func (l *netlinkLinks) relay(_ context.Context, overlays []relayed) error {
	table := "satl_" + string(l.mark) + "_relay"
	named := nfbatch.Text(unix.NFTA_TABLE_NAME, table)
	create, remove := bridgeRequest(unix.NFT_MSG_NEWTABLE, nfbatch.Create, named), bridgeRequest(unix.NFT_MSG_DELTABLE, 0, named)
	var rules []*nl.RtAttr
	var content []string
	for _, n := range overlays {
		for _, a := range n.addrs {
			tunnel, from, to := l.mark.tunnel(n.ID), macOf(a), macOf(n.Gateway)
			rule, err := readdress(tunnel, from, to)
			if err != nil {
				return err
			}
			rules, content = append(rules, rule), append(content, tunnel, from, to)
		}
	}
	requests := []*nl.NetlinkRequest{remove}
	if len(rules) > 0 {
		// The chain is named after its rules, so that the transaction fails if they are there already. One that
		// succeeds makes package nft write its whole table at the next change.
		name, priority := hash(12, content...), int32(relayPriority)
		chain := bridgeRequest(unix.NFT_MSG_NEWCHAIN, unix.NLM_F_CREATE|unix.NLM_F_EXCL,
			nfbatch.Text(unix.NFTA_CHAIN_TABLE, table), nfbatch.Text(unix.NFTA_CHAIN_NAME, name), nfbatch.Text(unix.NFTA_CHAIN_TYPE, "filter"),
			nfbatch.Nested(unix.NFTA_CHAIN_HOOK, nfbatch.Number(unix.NFTA_HOOK_HOOKNUM, bridgePrerouting), nfbatch.Number(unix.NFTA_HOOK_PRIORITY, uint32(priority)))) //nolint:gosec // it is signed for the kernel
		requests = []*nl.NetlinkRequest{create, chain, remove, create, chain}
		for _, rule := range rules {
			requests = append(requests, bridgeRequest(unix.NFT_MSG_NEWRULE, nfbatch.Create, nfbatch.Text(unix.NFTA_RULE_TABLE, table), nfbatch.Text(unix.NFTA_RULE_CHAIN, name), rule))
		}
	}
	switch err := commit(requests); {
	case len(rules) == 0 && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EPROTONOSUPPORT)):
		return nil // there was no table, or the kernel has no nftables
	case err != nil && !errors.Is(err, unix.EEXIST):
		return fmt.Errorf("write nftables table bridge %s: %w", table, err)
	}
	var errs []error
	for _, n := range overlays {
		// With br_netfilter, it is the bridge that sends a redirected packet back into the tunnel.
		tunnel, err := l.answers.LinkByName(l.mark.tunnel(n.ID))
		if err == nil {
			err = l.answers.LinkSetHairpin(tunnel, len(n.addrs) > 0)
		}
		if err != nil && !notFound(err) {
			errs = append(errs, fmt.Errorf("set hairpin mode of the tunnel of network %s: %w", n.Name, err))
		}
	}
	return errors.Join(errs...)
}

// readdress returns the rule `iifname TUNNEL ether daddr FROM ether daddr set TO meta pkttype set host`.
func readdress(tunnel, from, to string) (*nl.RtAttr, error) {
	old, oldErr := net.ParseMAC(from)
	next, nextErr := net.ParseMAC(to)
	destination := func(register int) *nl.RtAttr {
		return nfbatch.Expression("payload", nfbatch.Number(register, unix.NFT_REG_1), nfbatch.Number(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_LL_HEADER),
			nfbatch.Number(unix.NFTA_PAYLOAD_OFFSET, 0), nfbatch.Number(unix.NFTA_PAYLOAD_LEN, 6))
	}
	meta := func(register int, key uint32) *nl.RtAttr {
		return nfbatch.Expression("meta", nfbatch.Number(register, unix.NFT_REG_1), nfbatch.Number(unix.NFTA_META_KEY, key))
	}
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, tunnel)
	return nfbatch.Nested(unix.NFTA_RULE_EXPRESSIONS,
		meta(unix.NFTA_META_DREG, unix.NFT_META_IIFNAME), nfbatch.Compare(unix.NFT_CMP_EQ, name),
		destination(unix.NFTA_PAYLOAD_DREG), nfbatch.Compare(unix.NFT_CMP_EQ, old),
		nfbatch.Constant(unix.NFT_REG_1, next), destination(unix.NFTA_PAYLOAD_SREG),
		nfbatch.Constant(unix.NFT_REG_1, []byte{unix.PACKET_HOST}), meta(unix.NFTA_META_SREG, unix.NFT_META_PKTTYPE),
	), errors.Join(oldErr, nextErr)
}

func bridgeRequest(kind, flags int, attributes ...*nl.RtAttr) *nl.NetlinkRequest {
	return nfbatch.Request(unix.NFPROTO_BRIDGE, kind, flags, attributes...)
}

// commit sends one transaction to nftables.
func commit(requests []*nl.NetlinkRequest) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return nfbatch.Commit(fd, 0, requests)
}
