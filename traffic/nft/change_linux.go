// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// requests returns the messages that make the change. They do what nft(8) makes of script.change.
func (c change) requests(table string) (out []*nl.NetlinkRequest) {
	request := func(kind, flags int, attributes ...*nl.RtAttr) {
		// The table's name has the same number in all these messages.
		out = append(out, nfbatch.Request(c.family.number(), kind, flags, append(attributes, nfbatch.Text(unix.NFTA_CHAIN_TABLE, table))...))
	}
	element := func(kind, flags int, s *set, attributes ...*nl.RtAttr) {
		request(kind, flags, nfbatch.Text(unix.NFTA_SET_ELEM_LIST_SET, s.name),
			nfbatch.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, nfbatch.Nested(unix.NFTA_LIST_ELEM, attributes...)))
	}
	for chain := range c.gone.chains {
		request(unix.NFT_MSG_DELRULE, 0, nfbatch.Text(unix.NFTA_RULE_CHAIN, chain))
	}
	for chain := range c.added.chains {
		if _, exists := c.gone.chains[chain]; !exists {
			request(unix.NFT_MSG_NEWCHAIN, nfbatch.Create, nfbatch.Text(unix.NFTA_CHAIN_NAME, chain))
		}
	}
	for chain, turns := range c.added.chains {
		for _, t := range turns {
			request(unix.NFT_MSG_NEWRULE, nfbatch.Create, nfbatch.Text(unix.NFTA_RULE_CHAIN, chain),
				nfbatch.Nested(unix.NFTA_RULE_EXPRESSIONS, t.expressions(c.family)...), commentOf(rule{chain, t.String()}))
		}
	}
	for e := range c.gone.elements {
		element(unix.NFT_MSG_DELSETELEM, 0, e.set, e.key())
	}
	for e := range c.added.elements {
		element(unix.NFT_MSG_NEWSETELEM, nfbatch.Create, e.set, append(e.value(), e.key())...)
	}
	for chain := range c.gone.chains {
		if _, stays := c.added.chains[chain]; !stays {
			request(unix.NFT_MSG_DELCHAIN, 0, nfbatch.Text(unix.NFTA_CHAIN_NAME, chain))
		}
	}
	return out
}

// commentOf returns a rule's comment as libnftnl stores it: the type 0, the length, and the text.
func commentOf(r rule) *nl.RtAttr {
	text := nl.ZeroTerminated(r.comment())
	return nl.NewRtAttr(unix.NFTA_RULE_USERDATA, append([]byte{0, byte(len(text))}, text...))
}

func (t turn) expressions(f family) (out []*nl.RtAttr) {
	number := nfbatch.Number
	if t.proto != 0 {
		out = append(out, nfbatch.LoadProtocol(), nfbatch.Compare(unix.NFT_CMP_EQ, []byte{t.proto}))
	}
	if t.share < t.total {
		out = append(out,
			nfbatch.Expression("numgen", number(unix.NFTA_NG_DREG, unix.NFT_REG_1),
				number(unix.NFTA_NG_TYPE, unix.NFT_NG_INCREMENTAL), number(unix.NFTA_NG_MODULUS, uint32(t.total))),
			nfbatch.Expression("byteorder", number(unix.NFTA_BYTEORDER_SREG, unix.NFT_REG_1), number(unix.NFTA_BYTEORDER_DREG, unix.NFT_REG_1),
				number(unix.NFTA_BYTEORDER_OP, unix.NFT_BYTEORDER_HTON), number(unix.NFTA_BYTEORDER_LEN, 4), number(unix.NFTA_BYTEORDER_SIZE, 4)),
			nfbatch.Compare(unix.NFT_CMP_LT, nl.BEUint32Attr(uint32(t.share))))
	}
	if t.chain != "" {
		return append(out, nfbatch.Jump(t.chain))
	}
	out = append(out, nfbatch.Constant(unix.NFT_REG_1, t.to.Addr().AsSlice()))
	nat := []*nl.RtAttr{
		number(unix.NFTA_NAT_TYPE, unix.NFT_NAT_DNAT), number(unix.NFTA_NAT_FAMILY, uint32(f.number())), number(unix.NFTA_NAT_REG_ADDR_MIN, unix.NFT_REG_1),
	}
	if t.proto != 0 {
		out = append(out, nfbatch.Constant(unix.NFT_REG_2, nl.BEUint16Attr(t.to.Port())))
		nat = append(nat, number(unix.NFTA_NAT_REG_PROTO_MIN, unix.NFT_REG_2), number(unix.NFTA_NAT_FLAGS, unix.NF_NAT_RANGE_PROTO_SPECIFIED))
	}
	return append(out, nfbatch.Expression("nat", nat...))
}

// key returns the element's key. In a key of several parts, each fills whole registers of 4 bytes.
func (e element) key() *nl.RtAttr {
	var key []byte
	if e.bridge != "" {
		key = make([]byte, unix.IFNAMSIZ)
		copy(key, e.bridge)
	}
	key = append(key, e.addr.AsSlice()...)
	if e.proto != 0 {
		key = append(binary.BigEndian.AppendUint16(append(key, e.proto, 0, 0, 0), e.port), 0, 0)
	} else if e.hasPort() {
		key = binary.BigEndian.AppendUint16(key, e.port)
	}
	return nfbatch.Value(unix.NFTA_SET_ELEM_KEY, key)
}

// value returns what the element leads to, if it is in a map.
func (e element) value() []*nl.RtAttr {
	switch {
	case e.to.IsValid():
		return []*nl.RtAttr{nfbatch.Value(unix.NFTA_SET_ELEM_DATA, e.to.AsSlice())}
	case e.set.leaves:
		return []*nl.RtAttr{nfbatch.Verdict(unix.NFTA_SET_ELEM_DATA, unix.NFT_GOTO, e.chain)}
	case e.chain != "":
		return []*nl.RtAttr{nfbatch.Verdict(unix.NFTA_SET_ELEM_DATA, unix.NFT_JUMP, e.chain)}
	}
	return nil
}
