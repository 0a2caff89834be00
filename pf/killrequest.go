// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"encoding/binary"
	"math/bits"
)

// killRequest returns the argument of the ioctl DIOCKILLSTATESNV of pf(4) that kills
// the state with the ID, packed as by nv(9). The kernel requires all fields, but
// ignores the others if there is an ID.
func killRequest(id uint64, creator uint32) []byte {
	var p packer
	p.begin()
	p.list("cmp", func() {
		p.number("id", id)
		p.number("creatorid", uint64(bits.ReverseBytes32(creator))) // in network byte order, unlike the ID
		p.number("direction", 0)
	})
	p.number("af", 0)
	p.number("proto", 0)
	p.list("src", p.anywhere)
	p.list("dst", p.anywhere)
	p.pair(nvString, "ifname", 0, 0)
	p.pair(nvString, "label", 0, 0)
	p.pair(nvBool, "kill_match", 0, 0)
	p.pair(nvBool, "nat", 0, 0) // since FreeBSD 15
	return p.end()
}

// killedBy returns the number of killed states from the reply, a list with the only
// element "killed".
func killedBy(reply []byte) uint64 {
	if len(reply) < 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(reply[len(reply)-8:])
}

// Types of nv(9).
const (
	nvBool    = 2
	nvNumber  = 3
	nvString  = 4
	nvList    = 5
	nvBinary  = 7
	nvNumbers = 9
	nvUp      = 255 // the end of a nested list
)

const (
	nvMagic      = 0x6c
	nvListHeader = 19 // magic, version and flags; number of descriptors; bytes that follow
	nvPairSize   = 3  // offset of the data's size in the header of a pair
)

// packer encodes a list of nv(9), little-endian.
type packer struct {
	b     []byte
	lists []int // offsets of the headers of lists
}

func (p *packer) begin() {
	p.lists = append(p.lists, len(p.b))
	p.b = append(p.b, nvMagic)
	p.b = append(p.b, make([]byte, nvListHeader-1)...)
}

// end sets the size in each list's header, which counts all bytes up to the end of the
// outermost list.
func (p *packer) end() []byte {
	for _, at := range p.lists {
		after := at + nvListHeader
		binary.LittleEndian.PutUint64(p.b[after-8:], uint64(len(p.b)-after))
	}
	return p.b
}

func (p *packer) pair(kind byte, name string, items int, data ...byte) {
	p.b = append(p.b, kind)
	p.b = binary.LittleEndian.AppendUint16(p.b, uint16(len(name)+1))
	p.b = binary.LittleEndian.AppendUint64(p.b, uint64(len(data)))
	p.b = binary.LittleEndian.AppendUint64(p.b, uint64(items))
	p.b = append(append(p.b, name...), 0)
	p.b = append(p.b, data...)
}

func (p *packer) number(name string, n uint64) {
	p.pair(nvNumber, name, 0, binary.LittleEndian.AppendUint64(nil, n)...)
}

func (p *packer) list(name string, fill func()) {
	size := len(p.b) + nvPairSize
	p.pair(nvList, name, 0)
	start := len(p.b)
	p.begin()
	fill()
	binary.LittleEndian.PutUint64(p.b[size:], uint64(len(p.b)-start))
	p.pair(nvUp, "", 0)
}

// anywhere adds a struct pf_rule_addr that matches every address and port.
func (p *packer) anywhere() {
	addr := func() { p.pair(nvBinary, "addr", 0, make([]byte, 16)...) }
	p.list("addr", func() {
		p.number("type", 0)
		p.number("iflags", 0)
		p.list("addr", addr)
		p.list("mask", addr)
	})
	p.pair(nvNumbers, "port", 2, make([]byte, 16)...)
	p.number("neg", 0)
	p.number("port_op", 0)
}
