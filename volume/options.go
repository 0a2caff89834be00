// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
	"satld/internal/util/fault"
)

// properties are the settings of a volume that satld stores itself, parsed from its driver
// options.
type properties struct {
	size     int64             // maximum in bytes; 0 is no limit
	noLimit  bool              // size=0 was set, and removes an earlier limit
	uid, gid int               // owner of the top directory; -1 is not set
	mode     uint32            // of the top directory, as in chmod(2); 0 is not set
	native   map[string]string // properties of the storage: see nativeOptions
}

// nativeOptions are the options that set a property of the storage, by kind. They have patterns
// for their values, as in path.Match. sync=disabled of ZFS is missing, because databases would lose
// rows that they have acknowledged.
var nativeOptions = map[string]map[string][]string{
	kindBtrfs: {
		"compression": {"off", "lzo", "zlib", "zstd"},
		"nodatacow":   {"off", "on"},
	},
	kindZFS: {
		"atime":        {"off", "on"},
		"compression":  {"off", "on", "lz4", "zle", "gzip", "gzip-[1-9]", "zstd", "zstd-[1-9]", "zstd-1[0-9]"},
		"copies":       {"1", "2", "3"},
		"logbias":      {"latency", "throughput"},
		"primarycache": {"all", "metadata", "none"},
		"recordsize":   {"4K", "8K", "16K", "32K", "64K", "128K", "256K", "512K", "1M"},
		"sync":         {"standard", "always"},
	},
}

// storageNames are the kinds of storage in errors.
var storageNames = map[string]string{kindDirectory: "plain directories", kindBtrfs: "btrfs", kindZFS: "ZFS"}

// plan returns the kind of storage and the properties of a new volume on this node. The error says
// which option the node does not support.
func (s *Store) plan(options map[string]string) (kind string, p properties, err error) {
	if s.missing != nil {
		return "", p, s.missing
	}
	p, err = parseOptions(options, platform.OS)
	switch {
	case err != nil:
		return "", p, err
	case isDevice(options):
		return kindDevice, p, nil
	}
	return s.kind, p, s.checkProperties(s.kind, p)
}

// checkProperties returns an error if a kind of storage does not support properties.
func (s *Store) checkProperties(kind string, p properties) error {
	for _, name := range slices.Sorted(maps.Keys(p.native)) {
		values := nativeOptions[kind][name]
		matches := func(pattern string) bool { ok, _ := path.Match(pattern, p.native[name]); return ok }
		switch {
		case values == nil:
			return fault.Invalid("volume option %q is not available on this node, which stores volumes on %s", name, storageNames[kind])
		case !slices.ContainsFunc(values, matches):
			return fault.Invalid("invalid volume option %s=%s: %s supports %s", name, p.native[name], storageNames[kind], strings.Join(values, ", "))
		}
	}
	if p.size > 0 && kind == kindDirectory {
		if err := checkProjectQuotas(s.dir); err != nil {
			return fault.Invalid("quota size requested but no quota support: %v", err)
		}
	}
	return nil
}

// parseOptions checks driver options as far as that is possible without a storage. The texts are
// Docker's for the options that Docker has.
func parseOptions(options map[string]string, system string) (p properties, err error) {
	p = properties{uid: -1, gid: -1, native: make(map[string]string)}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value := options[name]
		switch name {
		case "type", "device", "o":
		case "size":
			if p.size, err = units.RAMInBytes(value); err != nil {
				return p, fault.Invalid("%v", err)
			}
			if p.size < 0 { // it has overflowed, and would limit nothing
				return p, fault.Invalid("invalid size: '%s'", value)
			}
			p.noLimit = p.size == 0
		case "owner":
			if p.uid, p.gid, err = parseOwner(value); err != nil {
				return p, err
			}
		case "mode":
			if p.mode, err = parseMode(value); err != nil {
				return p, err
			}
		default:
			if !slices.ContainsFunc(slices.Collect(maps.Values(nativeOptions)), func(m map[string][]string) bool { return m[name] != nil }) {
				return p, fault.Invalid("invalid option: %q", name)
			}
			p.native[name] = value
		}
	}
	if p.native["nodatacow"] == "on" && cmp.Or(p.native["compression"], "off") != "off" {
		return p, fault.Invalid("volume options nodatacow and compression exclude each other: btrfs only compresses data that it copies on write")
	}
	for _, needs := range [][2]string{{"device", "type"}, {"type", "device"}, {"o", "device"}, {"o", "type"}} {
		_, has := options[needs[0]]
		if _, ok := options[needs[1]]; has && !ok {
			return p, fault.Invalid("missing required option: %q", needs[1])
		}
	}
	if !isDevice(options) {
		return p, nil
	}
	if p.size > 0 || p.uid >= 0 || p.gid >= 0 || p.mode != 0 || len(p.native) > 0 {
		return p, fault.Invalid("a volume with the option \"device\" has no other options than type, device and o")
	}
	_, err = newDevice(options, system, nil, nil).mountCommand("/")
	return p, err
}

// parseOwner parses UID or UID:GID. Names are not accepted: those of the host and those of the
// image differ.
func parseOwner(value string) (uid, gid int, err error) {
	ids := [2]int{-1, -1}
	for i, id := range strings.SplitN(value, ":", 2) {
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil || n == math.MaxUint32 { // chown(2) ignores that ID
			return -1, -1, fault.Invalid("invalid volume option owner=%s: use numbers, such as 999:999", value)
		}
		ids[i] = int(n)
	}
	return ids[0], ids[1], nil
}

func parseMode(value string) (uint32, error) {
	n, err := strconv.ParseUint(value, 8, 32)
	if err != nil || len(value) < 3 || n == 0 || n > 0o7777 {
		return 0, fault.Invalid("invalid volume option mode=%s: use an octal number, such as 0700", value)
	}
	return uint32(n), nil
}

// setTop gives the top directory of a volume the owner and the mode of the options. Without a mode
// it gets the given one, or keeps its own if that is 0.
func (p properties) setTop(dir string, mode uint32) error {
	if err := unix.Chown(dir, p.uid, p.gid); err != nil {
		return &os.PathError{Op: "change the owner of", Path: dir, Err: err}
	}
	if mode = cmp.Or(p.mode, mode); mode == 0 {
		return nil
	}
	if err := unix.Chmod(dir, mode); err != nil {
		return &os.PathError{Op: "change the mode of", Path: dir, Err: err}
	}
	return nil
}
