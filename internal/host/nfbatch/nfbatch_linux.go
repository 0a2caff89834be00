// SPDX-License-Identifier: BSD-2-Clause

package nfbatch

import (
	"encoding/binary"
	"errors"
	"syscall"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Commit sends requests as one transaction. Unless generation is 0, it fails with ERESTART if that is not
// the ruleset's. After a failure the socket may hold further answers.
func Commit(fd int, generation uint32, requests []*nl.NetlinkRequest) error {
	requests[len(requests)-1].Flags |= unix.NLM_F_ACK // errors come before it
	batch := mark(unix.NFNL_MSG_BATCH_BEGIN, generation)
	for _, r := range requests {
		batch = append(batch, r.Serialize()...)
	}
	batch = append(batch, mark(unix.NFNL_MSG_BATCH_END, 0)...)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, len(batch)) // the default is enough for hundreds of rules
	if err := unix.Sendto(fd, batch, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	// The kernel has answered when the write returns.
	buf := make([]byte, unix.NLMSG_HDRLEN+4)
	n, _, err := unix.Recvfrom(fd, buf, unix.MSG_DONTWAIT)
	if err != nil {
		return err
	}
	if n < len(buf) || binary.NativeEndian.Uint16(buf[4:]) != unix.NLMSG_ERROR {
		return errors.New("unexpected answer of the kernel")
	}
	if code := int32(binary.NativeEndian.Uint32(buf[unix.NLMSG_HDRLEN:])); code != 0 {
		return syscall.Errno(-code)
	}
	return nil
}

func mark(kind int, generation uint32) []byte {
	r := nl.NewNetlinkRequest(kind, 0)
	r.AddData(&nl.Nfgenmsg{ResId: nl.Swap16(unix.NFNL_SUBSYS_NFTABLES)})
	if generation != 0 {
		r.AddData(Number(unix.NFNL_BATCH_GENID, generation))
	}
	return r.Serialize()
}

// Create is the flags of a request that adds something: a rule goes to the end of its chain.
const Create = unix.NLM_F_CREATE | unix.NLM_F_APPEND

// Owned (NFT_TABLE_F_OWNER, Linux 5.13) ties a table to the socket that created it. Other programs cannot
// change it, `nft flush ruleset` leaves it alone, and it is deleted when the socket is closed.
const Owned = 2

// OwnedName returns the name for a table that is Owned. It ends with a space, which nft(8) prints but does not read.
// So a saved `nft list ruleset` still loads: it creates another table, which ends with that process of nft(8).
// With the same name, the kernel would refuse the whole file.
func OwnedName(name string) string { return name + " " }

// Request returns a message of a kind such as NFT_MSG_NEWRULE, for a family such as NFPROTO_IPV4.
func Request(family uint8, kind, flags int, attributes ...*nl.RtAttr) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|kind, flags)
	r.AddData(&nl.Nfgenmsg{NfgenFamily: family})
	for _, a := range attributes {
		r.AddData(a)
	}
	return r
}

// Text returns an attribute that holds a name.
func Text(kind int, s string) *nl.RtAttr { return nl.NewRtAttr(kind, nl.ZeroTerminated(s)) }

// Number returns an attribute that holds a number.
func Number(kind int, n uint32) *nl.RtAttr { return nl.NewRtAttr(kind, nl.BEUint32Attr(n)) }

// Nested returns an attribute that holds others.
func Nested(kind int, children ...*nl.RtAttr) *nl.RtAttr {
	a := nl.NewRtAttr(kind|unix.NLA_F_NESTED, nil)
	for _, c := range children {
		a.AddChild(c)
	}
	return a
}

// Value returns an attribute that holds the contents of a register.
func Value(kind int, b []byte) *nl.RtAttr { return Nested(kind, nl.NewRtAttr(unix.NFTA_DATA_VALUE, b)) }

// Verdict returns an attribute that leads to a chain, with the code NFT_JUMP or NFT_GOTO.
func Verdict(kind int, code int32, chain string) *nl.RtAttr {
	return Nested(kind, Nested(unix.NFTA_DATA_VERDICT, Number(unix.NFTA_VERDICT_CODE, uint32(code)), Text(unix.NFTA_VERDICT_CHAIN, chain)))
}

// Expression returns a part of a rule.
func Expression(name string, attributes ...*nl.RtAttr) *nl.RtAttr {
	return Nested(unix.NFTA_LIST_ELEM, Text(unix.NFTA_EXPR_NAME, name), Nested(unix.NFTA_EXPR_DATA, attributes...))
}

// LoadProtocol returns the expression that puts the transport protocol into the first register.
func LoadProtocol() *nl.RtAttr {
	return Expression("meta", Number(unix.NFTA_META_DREG, unix.NFT_REG_1), Number(unix.NFTA_META_KEY, unix.NFT_META_L4PROTO))
}

// Compare returns the expression that compares the first register, with an operator such as NFT_CMP_EQ.
func Compare(operator uint32, b []byte) *nl.RtAttr {
	return Expression("cmp", Number(unix.NFTA_CMP_SREG, unix.NFT_REG_1), Number(unix.NFTA_CMP_OP, operator), Value(unix.NFTA_CMP_DATA, b))
}

// Constant returns the expression that puts a value into a register.
func Constant(register uint32, b []byte) *nl.RtAttr {
	return Expression("immediate", Number(unix.NFTA_IMMEDIATE_DREG, register), Value(unix.NFTA_IMMEDIATE_DATA, b))
}

// Jump returns the expression that calls a chain.
func Jump(chain string) *nl.RtAttr {
	return Expression("immediate", Number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_VERDICT), Verdict(unix.NFTA_IMMEDIATE_DATA, unix.NFT_JUMP, chain))
}
