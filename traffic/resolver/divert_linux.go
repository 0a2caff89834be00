// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

const tableName = "satl-dns"

// direction describes how queries or answers are rewritten. Queries are rewritten after all other
// rules and answers before them, so that firewalls and conntrack see only port 53.
type direction struct {
	chain      string
	hook       uint32
	priority   int32
	addrOffset uint32 // of the server's address in the IP header
	portOffset uint32 // of its port in the UDP or TCP header
	from, to   uint16
}

var directions = []direction{
	{"queries", unix.NF_INET_LOCAL_IN, 1000, 16, 2, port, divertedPort},
	{"answers", unix.NF_INET_LOCAL_OUT, -1000, 12, 0, divertedPort, port},
}

// checksumOffsets are those in the header of each protocol.
var checksumOffsets = map[byte]uint32{unix.IPPROTO_UDP: 6, unix.IPPROTO_TCP: 16}

// divert creates a table in the calling thread's network namespace that leads port 53 of some
// addresses to divertedPort, and returns its socket. It is no NAT, which would make the kernel
// track all connections of a container. nft(8) would cost a process, and own the table itself.
func divert(table string, flags uint32, addrs []netip.Addr) (sockets, error) {
	requests := []*nl.NetlinkRequest{request(unix.NFT_MSG_NEWTABLE, nfbatch.Text(unix.NFTA_TABLE_NAME, table), nfbatch.Number(unix.NFTA_TABLE_FLAGS, flags))}
	chain := func(name string, more ...*nl.RtAttr) {
		requests = append(requests, request(unix.NFT_MSG_NEWCHAIN, append(more, nfbatch.Text(unix.NFTA_CHAIN_TABLE, table), nfbatch.Text(unix.NFTA_CHAIN_NAME, name))...))
	}
	rule := func(chain string, expressions ...*nl.RtAttr) {
		requests = append(requests, request(unix.NFT_MSG_NEWRULE,
			nfbatch.Text(unix.NFTA_RULE_TABLE, table), nfbatch.Text(unix.NFTA_RULE_CHAIN, chain), nfbatch.Nested(unix.NFTA_RULE_EXPRESSIONS, expressions...)))
	}
	for _, d := range directions {
		rewrite := "rewrite-" + d.chain // a chain of its own, which other packets skip
		chain(rewrite)
		chain(d.chain, nfbatch.Text(unix.NFTA_CHAIN_TYPE, "filter"),
			nfbatch.Nested(unix.NFTA_CHAIN_HOOK, nfbatch.Number(unix.NFTA_HOOK_HOOKNUM, d.hook), nfbatch.Number(unix.NFTA_HOOK_PRIORITY, uint32(d.priority))))
		rule(d.chain, load(unix.NFT_PAYLOAD_TRANSPORT_HEADER, d.portOffset, 2), nfbatch.Compare(unix.NFT_CMP_EQ, binary.BigEndian.AppendUint16(nil, d.from)), nfbatch.Jump(rewrite))
		for _, a := range addrs {
			for proto, checksum := range checksumOffsets {
				rule(rewrite, load(unix.NFT_PAYLOAD_NETWORK_HEADER, d.addrOffset, 4), nfbatch.Compare(unix.NFT_CMP_EQ, a.AsSlice()), nfbatch.LoadProtocol(), nfbatch.Compare(unix.NFT_CMP_EQ, []byte{proto}),
					nfbatch.Constant(unix.NFT_REG_1, binary.BigEndian.AppendUint16(nil, d.to)), storePort(d.portOffset, checksum))
			}
		}
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open nftables: %w", err)
	}
	if err := nfbatch.Commit(fd, 0, requests); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("create nftables table %s: %w", table, err)
	}
	return sockets{fd}, nil
}

func request(kind int, attributes ...*nl.RtAttr) *nl.NetlinkRequest {
	return nfbatch.Request(unix.NFPROTO_IPV4, kind, nfbatch.Create, attributes...)
}

func load(header, offset, size uint32) *nl.RtAttr {
	return nfbatch.Expression("payload", nfbatch.Number(unix.NFTA_PAYLOAD_DREG, unix.NFT_REG_1),
		nfbatch.Number(unix.NFTA_PAYLOAD_BASE, header), nfbatch.Number(unix.NFTA_PAYLOAD_OFFSET, offset), nfbatch.Number(unix.NFTA_PAYLOAD_LEN, size))
}

func storePort(offset, checksumOffset uint32) *nl.RtAttr {
	return nfbatch.Expression("payload", nfbatch.Number(unix.NFTA_PAYLOAD_SREG, unix.NFT_REG_1),
		nfbatch.Number(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_TRANSPORT_HEADER), nfbatch.Number(unix.NFTA_PAYLOAD_OFFSET, offset), nfbatch.Number(unix.NFTA_PAYLOAD_LEN, 2),
		nfbatch.Number(unix.NFTA_PAYLOAD_CSUM_TYPE, unix.NFT_PAYLOAD_CSUM_INET), nfbatch.Number(unix.NFTA_PAYLOAD_CSUM_OFFSET, checksumOffset))
}
