// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
)

// The systems that nodes run.
const (
	linux   = "Linux"
	freeBSD = "FreeBSD"
)

// executable is what the beginning of a binary says about it.
type executable struct {
	system string // "" if it does not say
	arch   string // as in GOARCH
	loader string // "" if it is linked statically, or names its loader later
}

// machines are the values of e_machine in elf(5).
var machines = map[uint16]string{3: "386", 8: "mips", 20: "ppc", 21: "ppc64", 22: "s390x", 40: "arm", 62: "amd64", 183: "arm64", 243: "riscv64", 258: "loong64"}

// binaryOf reads the beginning of a file. ok is false if that is no binary. Package debug/elf is not meant for
// files that are not trusted.
func binaryOf(head []byte) (b executable, ok bool) {
	const headerSize, abiFreeBSD, interpreter = 64, 9, 3
	begins := func(magic string) bool { return len(head) >= headerSize && bytes.HasPrefix(head, []byte(magic)) }
	switch {
	case begins("\xcf\xfa\xed\xfe"), begins("\xca\xfe\xba\xbe\x00\x00\x00\x02"):
		return executable{system: "macOS"}, true
	case begins("MZ\x90\x00"), begins("MZx\x00"):
		return executable{system: "Windows"}, true
	case !begins("\x7fELF"):
		return b, false
	}
	var order binary.ByteOrder = binary.LittleEndian
	if head[5] == 2 {
		order = binary.BigEndian
	}
	// number returns a field whose offset and size depend on the class, or 0 if it lies beyond head.
	number := func(base, at32, at64 uint64) uint64 {
		switch size := uint64(len(head)); {
		case base > size:
		case head[4] == 1 && base+at32+4 <= size:
			return uint64(order.Uint32(head[base+at32:]))
		case head[4] == 2 && base+at64+8 <= size:
			return order.Uint64(head[base+at64:])
		}
		return 0
	}
	machine, counts := order.Uint16(head[18:]), head[54:]
	if head[4] == 1 {
		counts = head[42:]
	}
	b.arch = cmp.Or(machines[machine], fmt.Sprint("number ", machine))
	for i := range uint64(order.Uint16(counts[2:])) {
		entry := number(0, 28, 32) + i*uint64(order.Uint16(counts))
		if entry > uint64(len(head))-4 || order.Uint32(head[entry:]) != interpreter {
			continue
		}
		if at := number(entry, 4, 8); at > 0 && at < uint64(len(head)) {
			if name, _, whole := bytes.Cut(head[at:], []byte{0}); whole {
				b.loader = string(name)
			}
		}
		break
	}
	if head[7] == abiFreeBSD || strings.HasPrefix(b.loader, "/libexec/ld-elf") {
		b.system = freeBSD
	}
	return b, true
}
