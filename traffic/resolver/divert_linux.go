// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	tableName = "satl-dns"
	// tableOwned (NFT_TABLE_F_OWNER) ties a table to the socket that created it. `nft flush
	// ruleset` leaves it alone, and it is deleted when the socket is closed.
	tableOwned = 2
)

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
	requests := []*nl.NetlinkRequest{request(unix.NFT_MSG_NEWTABLE, text(unix.NFTA_TABLE_NAME, table), number(unix.NFTA_TABLE_FLAGS, flags))}
	chain := func(name string, more ...*nl.RtAttr) {
		requests = append(requests, request(unix.NFT_MSG_NEWCHAIN, append(more, text(unix.NFTA_CHAIN_TABLE, table), text(unix.NFTA_CHAIN_NAME, name))...))
	}
	rule := func(chain string, expressions ...*nl.RtAttr) {
		requests = append(requests, request(unix.NFT_MSG_NEWRULE,
			text(unix.NFTA_RULE_TABLE, table), text(unix.NFTA_RULE_CHAIN, chain), nested(unix.NFTA_RULE_EXPRESSIONS, expressions...)))
	}
	for _, d := range directions {
		rewrite := "rewrite-" + d.chain // a chain of its own, which other packets skip
		chain(rewrite)
		chain(d.chain, text(unix.NFTA_CHAIN_TYPE, "filter"),
			nested(unix.NFTA_CHAIN_HOOK, number(unix.NFTA_HOOK_HOOKNUM, d.hook), number(unix.NFTA_HOOK_PRIORITY, uint32(d.priority))))
		rule(d.chain, load(unix.NFT_PAYLOAD_TRANSPORT_HEADER, d.portOffset, 2), equals(binary.BigEndian.AppendUint16(nil, d.from)), jump(rewrite))
		for _, a := range addrs {
			for proto, checksum := range checksumOffsets {
				rule(rewrite, load(unix.NFT_PAYLOAD_NETWORK_HEADER, d.addrOffset, 4), equals(a.AsSlice()), loadProtocol(), equals([]byte{proto}),
					constant(binary.BigEndian.AppendUint16(nil, d.to)), storePort(d.portOffset, checksum))
			}
		}
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("open nftables: %w", err)
	}
	if err := commit(fd, requests); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("create nftables table %s: %w", table, err)
	}
	return sockets{fd}, nil
}

// commit sends requests as one transaction. The kernel has answered when the write returns.
func commit(fd int, requests []*nl.NetlinkRequest) error {
	requests[len(requests)-1].Flags |= unix.NLM_F_ACK // errors come before it
	batch := batchMark(unix.NFNL_MSG_BATCH_BEGIN)
	for _, r := range requests {
		batch = append(batch, r.Serialize()...)
	}
	batch = append(batch, batchMark(unix.NFNL_MSG_BATCH_END)...)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, len(batch)) // the default is enough for 200 addresses
	if err := unix.Sendto(fd, batch, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	buf := make([]byte, 8192)
	n, err := unix.Read(fd, buf)
	if err != nil {
		return err
	}
	if n < unix.NLMSG_HDRLEN+4 || binary.NativeEndian.Uint16(buf[4:]) != unix.NLMSG_ERROR {
		return errors.New("unexpected answer of the kernel")
	}
	if code := int32(binary.NativeEndian.Uint32(buf[unix.NLMSG_HDRLEN:])); code != 0 {
		return syscall.Errno(-code)
	}
	return nil
}

func batchMark(kind int) []byte {
	r := nl.NewNetlinkRequest(kind, 0)
	r.AddData(&nl.Nfgenmsg{ResId: nl.Swap16(unix.NFNL_SUBSYS_NFTABLES)})
	return r.Serialize()
}

func request(kind int, attributes ...*nl.RtAttr) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|kind, unix.NLM_F_CREATE|unix.NLM_F_APPEND)
	r.AddData(&nl.Nfgenmsg{NfgenFamily: unix.NFPROTO_IPV4})
	for _, a := range attributes {
		r.AddData(a)
	}
	return r
}

func text(kind int, s string) *nl.RtAttr   { return nl.NewRtAttr(kind, nl.ZeroTerminated(s)) }
func number(kind int, n uint32) *nl.RtAttr { return nl.NewRtAttr(kind, nl.BEUint32Attr(n)) }

func nested(kind int, children ...*nl.RtAttr) *nl.RtAttr {
	a := nl.NewRtAttr(kind|unix.NLA_F_NESTED, nil)
	for _, c := range children {
		a.AddChild(c)
	}
	return a
}

func value(kind int, b []byte) *nl.RtAttr { return nested(kind, nl.NewRtAttr(unix.NFTA_DATA_VALUE, b)) }

// expression returns a part of a rule. All of ours pass their value in the first register.
func expression(name string, attributes ...*nl.RtAttr) *nl.RtAttr {
	return nested(unix.NFTA_LIST_ELEM, text(unix.NFTA_EXPR_NAME, name), nested(unix.NFTA_EXPR_DATA, attributes...))
}

func load(header, offset, size uint32) *nl.RtAttr {
	return expression("payload", number(unix.NFTA_PAYLOAD_DREG, unix.NFT_REG_1),
		number(unix.NFTA_PAYLOAD_BASE, header), number(unix.NFTA_PAYLOAD_OFFSET, offset), number(unix.NFTA_PAYLOAD_LEN, size))
}

func loadProtocol() *nl.RtAttr {
	return expression("meta", number(unix.NFTA_META_DREG, unix.NFT_REG_1), number(unix.NFTA_META_KEY, unix.NFT_META_L4PROTO))
}

func equals(b []byte) *nl.RtAttr {
	return expression("cmp", number(unix.NFTA_CMP_SREG, unix.NFT_REG_1), number(unix.NFTA_CMP_OP, unix.NFT_CMP_EQ), value(unix.NFTA_CMP_DATA, b))
}

func constant(b []byte) *nl.RtAttr {
	return expression("immediate", number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_1), value(unix.NFTA_IMMEDIATE_DATA, b))
}

func storePort(offset, checksumOffset uint32) *nl.RtAttr {
	return expression("payload", number(unix.NFTA_PAYLOAD_SREG, unix.NFT_REG_1),
		number(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_TRANSPORT_HEADER), number(unix.NFTA_PAYLOAD_OFFSET, offset), number(unix.NFTA_PAYLOAD_LEN, 2),
		number(unix.NFTA_PAYLOAD_CSUM_TYPE, unix.NFT_PAYLOAD_CSUM_INET), number(unix.NFTA_PAYLOAD_CSUM_OFFSET, checksumOffset))
}

func jump(chain string) *nl.RtAttr {
	code := int32(unix.NFT_JUMP)
	return expression("immediate", number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_VERDICT), nested(unix.NFTA_IMMEDIATE_DATA,
		nested(unix.NFTA_DATA_VERDICT, number(unix.NFTA_VERDICT_CODE, uint32(code)), text(unix.NFTA_VERDICT_CHAIN, chain))))
}
