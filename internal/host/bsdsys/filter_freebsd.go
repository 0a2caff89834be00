// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/netip"
	"path"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// callFilter makes the request _IOWR('D', number, T) of net/pfvar.h.
func callFilter[T any](name string, number uintptr, arg *T) error {
	fd, err := unix.Open("/dev/pf", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: "open", Path: "/dev/pf", Err: err}
	}
	defer unix.Close(fd)
	return ioctl(handle(fd), "/dev/pf: "+name, 0xc0000000|'D'<<8|number, arg)
}

// listRequest is struct pfioc_nv.
type listRequest struct {
	data       *byte
	used, size int
}

// KillStates passes a packed list of nv(9) to pf, and returns its reply.
func KillStates(request []byte) ([]byte, error) {
	list := slices.Clone(request) // the reply is shorter
	r := listRequest{&list[0], len(list), len(list)}
	err := callFilter("DIOCKILLSTATESNV", 41, &r)
	return list[:min(r.used, r.size)], err
}

func (k kernel) FilterStatus(ctx context.Context) (s FilterStatus, err error) {
	const states, tableEntries = 0, 3 // PF_LIMIT_*
	list := make([]byte, 16<<10)
	if err := callFilter("DIOCGETSTATUSNV", 21, &listRequest{data: &list[0], size: len(list)}); err != nil {
		return s, err
	}
	running, count := nvValue(list, "running", 1), nvValue(list, "states", 8)
	if running == nil || count == nil {
		return s, errors.New("/dev/pf: DIOCGETSTATUSNV: this kernel's answer has an unknown format")
	}
	s.Enabled, s.States.Used = running[0] != 0, int(binary.NativeEndian.Uint32(count))
	for index, u := range map[uint32]*Usage{states: &s.States, tableEntries: &s.TableEntries} {
		r := struct{ index, limit uint32 }{index: index}
		if err := callFilter("DIOCGETLIMIT", 39, &r); err != nil {
			return s, err
		}
		u.Limit = int(r.limit)
	}
	if s.TableEntries.Used, err = k.Number(ctx, "vm.uma.pf_table_entries.stats.current"); errors.Is(err, fs.ErrNotExist) {
		s.TableEntries, err = Usage{}, nil
	}
	return s, err
}

// nvValue returns the first value with a name and size in a packed list of nv(9), or nil.
func nvValue(list []byte, name string, size uint8) []byte {
	header := [16]byte{size} // the size, and the number of elements of an array
	if _, rest, _ := bytes.Cut(list, append(header[:], cString(name)...)); len(rest) >= int(size) {
		return rest[:size]
	}
	return nil
}

// RulesVersion returns the tickets of the transactions that have loaded the rules, and the numbers of rules.
func (kernel) RulesVersion(_ context.Context, anchor string) (version string, err error) {
	const pass, nat, rdr = 0, 4, 8
	for _, action := range []uint8{pass, nat, rdr} {
		r := struct { // pfioc_rule
			_, ticket, _, rules uint32
			anchor              [unix.PathMax]byte
			_                   [1928]byte
			action              uint8
			_                   [71]byte
		}{action: action}
		copy(r.anchor[:], anchor)
		if err := callFilter("DIOCGETRULES", 6, &r); errors.Is(err, unix.EINVAL) && anchor != "" {
			return "", nil // an empty anchor does not exist
		} else if err != nil {
			return "", err
		}
		if r.rules > 0 { // an anchor without rules vanishes with its last table, which old states can keep for minutes
			version += fmt.Sprintln(action, r.ticket, r.rules)
		}
	}
	return version, nil
}

func (kernel) Anchors(_ context.Context, parent string) (names []string, _ error) {
	var r struct { // pfioc_ruleset
		number uint32
		parent [unix.PathMax]byte
		name   [64]byte
	}
	copy(r.parent[:], parent)
	if err := callFilter("DIOCGETRULESETS", 58, &r); errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for i := range r.number {
		r.number = i
		if err := callFilter("DIOCGETRULESET", 59, &r); err != nil {
			return nil, err
		}
		names = append(names, path.Join(parent, unix.ByteSliceToString(r.name[:])))
	}
	return names, nil
}

// filterInterface is struct pfi_kif.
type filterInterface struct {
	name  ifName
	_     [156]byte
	flags uint32
	_     [40]byte
}

func (kernel) Skips(_ context.Context, name string) (bool, error) {
	const skip = 0x100
	for room := int32(4); ; room *= 4 { // for a group, the kernel also lists its members
		list := make([]filterInterface, room)
		r := struct { // pfioc_iface
			name              ifName
			list              *filterInterface
			each, count, _, _ int32
		}{name: nameOf(name), list: &list[0], each: int32(unsafe.Sizeof(list[0])), count: room}
		if err := callFilter("DIOCIGETIFACES", 87, &r); err != nil || r.count < room {
			return slices.ContainsFunc(list, func(i filterInterface) bool { return i.name.String() == name && i.flags&skip != 0 }), err
		}
	}
}

// tableEntry is struct pfr_addr.
type tableEntry struct {
	addr                     [16]byte
	family, bits, negated, _ uint8
}

// tableName is struct pfr_table.
type tableName struct {
	anchor [unix.PathMax]byte
	name   [32]byte
	flags  uint32
	_      uint32
}

func newTableName(anchor, name string) (t tableName) {
	copy(t.anchor[:], anchor)
	copy(t.name[:], name)
	return t
}

// callTable passes a list, or room for one, and returns its length.
func callTable[T tableEntry | tableName](call string, number uintptr, anchor, name string, list []T) (int, error) {
	r := struct { // pfioc_table
		table       tableName
		list        *T
		each, count int32
		_           [6]int32
	}{table: newTableName(anchor, name), list: unsafe.SliceData(list), each: int32(unsafe.Sizeof(*new(T))), count: int32(len(list))} //nolint:gosec // count bounds the list
	err := callFilter(call, number, &r)
	if errors.Is(err, unix.ESRCH) {
		err = fmt.Errorf("table %s: %w", name, fs.ErrNotExist)
	}
	return int(r.count), err
}

// readList repeats callTable until the list fits.
func readList[T tableEntry | tableName](call string, number uintptr, anchor, name string) (list []T, err error) {
	n := 16
	for n > len(list) {
		list = make([]T, n)
		if n, err = callTable(call, number, anchor, name, list); err != nil {
			return nil, err
		}
	}
	return list[:n], nil
}

func (kernel) Tables(_ context.Context, anchor string) (names []string, err error) {
	const active = 4
	list, err := readList[tableName]("DIOCRGETTABLES", 63, anchor, "")
	if errors.Is(err, unix.EINVAL) { // an empty anchor does not exist
		return nil, nil
	}
	for i := range list {
		if list[i].flags&active != 0 {
			names = append(names, unix.ByteSliceToString(list[i].name[:]))
		}
	}
	return names, err
}

func (kernel) DeleteTable(_ context.Context, anchor, name string) error {
	_, err := callTable("DIOCRDELTABLES", 62, "", "", []tableName{newTableName(anchor, name)})
	return err
}

func (kernel) Table(_ context.Context, anchor, name string) (entries []string, err error) {
	list, err := readList[tableEntry]("DIOCRGETADDRS", 70, anchor, name)
	for _, e := range list {
		addr := netip.AddrFrom16(e.addr)
		if e.family == unix.AF_INET {
			addr = netip.AddrFrom4([4]byte(e.addr[:]))
		}
		text := addr.String()
		if int(e.bits) < addr.BitLen() {
			text += fmt.Sprint("/", e.bits)
		}
		if e.negated != 0 {
			text = "!" + text
		}
		entries = append(entries, text)
	}
	return entries, err
}

func (kernel) SetTable(_ context.Context, anchor, name string, entries []string) error {
	list := make([]tableEntry, len(entries))
	for i, text := range entries {
		addr, err := netip.ParseAddr(text)
		p := netip.PrefixFrom(addr, addr.BitLen())
		if err != nil {
			if p, err = netip.ParsePrefix(text); err != nil {
				return err
			}
		}
		if list[i].family = unix.AF_INET6; p.Addr().Is4() {
			list[i].family = unix.AF_INET
		}
		list[i].bits = uint8(p.Bits()) //nolint:gosec // at most 128
		copy(list[i].addr[:], p.Addr().AsSlice())
	}
	_, err := callTable("DIOCRSETADDRS", 69, anchor, name, list)
	return err
}

// ExportStates returns all states of pf, each as a struct pf_state_export of at least this version.
func ExportStates(version uint64) ([]byte, error) {
	// The kernel silently stops at the first hash bucket that does not fit, so this much must stay free.
	const spare = 64 << 10
	r := struct { // pfioc_states_v2
		size    int32
		version uint64
		data    *byte
	}{version: version}
	var states []byte
	for { // without a buffer, it returns the size
		if err := callFilter("DIOCGETSTATESV2", 93, &r); err != nil {
			return nil, err
		}
		if int(r.size)+spare <= len(states) {
			return states[:r.size], nil
		}
		size := int(r.size) + int(r.size)/8 + 2*spare
		if r.size < 0 || size > math.MaxInt32 {
			return nil, errors.New("/dev/pf: DIOCGETSTATESV2: too many states")
		}
		states = make([]byte, size)
		r.size, r.data = int32(size), &states[0] //nolint:gosec // checked above
	}
}
