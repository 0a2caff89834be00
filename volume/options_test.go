// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"fmt"
	"maps"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// Options are refused that are invalid, or that the storage of the node does not have.
func TestStorageOptions(t *testing.T) {
	for _, tc := range []struct{ kind, options, want string }{
		{kindBtrfs, "compression=zstd owner=999 mode=0700 size=10G", "btrfs size=10737418240 owner=999:-1 mode=700 map[compression:zstd]"},
		{kindZFS, "compression=zstd-19 recordsize=16K owner=0:5", "zfs size=0 owner=0:5 mode=0 map[compression:zstd-19 recordsize:16K]"},
		{kindDirectory, "size=0", "directory size=0 owner=-1:-1 mode=0 map[]"},
		{kindDirectory, "compression=zstd", `volume option "compression" is not available on this node, which stores volumes on plain directories`},
		{kindBtrfs, "recordsize=16K", `volume option "recordsize" is not available on this node, which stores volumes on btrfs`},
		{kindBtrfs, "compression=lz4", "invalid volume option compression=lz4: btrfs supports off, lzo, zlib, zstd"},
		{kindBtrfs, "compression=zstd nodatacow=on", "volume options nodatacow and compression exclude each other: btrfs only compresses data that it copies on write"},
		{kindZFS, "sync=disabled", "invalid volume option sync=disabled: ZFS supports standard, always"},
		{kindZFS, "compression=zstd-20", "invalid volume option compression=zstd-20: ZFS supports off, on, lz4, zle, gzip, gzip-[1-9], zstd, zstd-[1-9], zstd-1[0-9]"},
		{kindZFS, "mountpoint=/etc", `invalid option: "mountpoint"`},
		{kindBtrfs, "owner=postgres", "invalid volume option owner=postgres: use numbers, such as 999:999"},
		{kindBtrfs, "owner=4294967295", "invalid volume option owner=4294967295: use numbers, such as 999:999"},
		{kindBtrfs, "owner=-1", "invalid volume option owner=-1: use numbers, such as 999:999"},
		{kindBtrfs, "mode=888", "invalid volume option mode=888: use an octal number, such as 0700"},
		{kindBtrfs, "mode=u+x", "invalid volume option mode=u+x: use an octal number, such as 0700"},
		{kindBtrfs, "size=-1", "invalid size: '-1'"},
		{kindBtrfs, "type=tmpfs device=tmpfs mode=0700", `a volume with the option "device" has no other options than type, device and o`},
		{kindBtrfs, "type=tmpfs device=tmpfs", "device size=0 owner=-1:-1 mode=0 map[]"},
	} {
		s := &Store{dir: t.TempDir(), kind: tc.kind}
		kind, p, err := s.plan(optionsOf(tc.options))
		got := fmt.Sprintf("%s size=%d owner=%d:%d mode=%o %v", kind, p.size, p.uid, p.gid, p.mode, p.native)
		if err != nil {
			got = err.Error()
		}
		if got != tc.want {
			t.Errorf("%s %s: %s, want %s", tc.kind, tc.options, got, tc.want)
		}
	}
}

// optionsOf parses NAME=VALUE, separated by spaces.
func optionsOf(text string) map[string]string {
	options := make(map[string]string)
	for _, o := range strings.Fields(text) {
		name, value, _ := strings.Cut(o, "=")
		options[name] = value
	}
	return options
}

// The options set the owner and the mode of a new volume. The next daemon still knows them.
func TestOwnerAndMode(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: changing owners requires root")
	}
	dir := t.TempDir()
	v := create(t, open(t, dir), Spec{Name: "data", Options: optionsOf("owner=999:998 mode=2770")}, "")
	var st unix.Stat_t
	if err := unix.Stat(v.Path, &st); err != nil || st.Uid != 999 || st.Gid != 998 || st.Mode&0o7777 != 0o2770 {
		t.Errorf("owner %d:%d, mode %o, %v", st.Uid, st.Gid, st.Mode, err)
	}
	if p := open(t, dir).get("data").properties; p.uid != 999 || p.mode != 0o2770 {
		t.Errorf("after a restart: %+v", p)
	}
}

// FuzzOptions checks that accepted options are within their limits, reach no tool as a flag, and mean the same when
// they are written again.
func FuzzOptions(f *testing.F) {
	for _, seed := range []string{
		"compression=zstd-19 recordsize=16K owner=0:5 mode=0700 size=10G", "size=0", "size=1e30", "size=nan", "size=0.1", "owner=4294967295",
		"type=tmpfs device=tmpfs o=size=1m", "type=none device=/a o=bind,ro", "type=none device=/a o=bind,-x", "type= device=", "type=nfs device=-a",
	} {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text string, freebsd bool) {
		options, system := map[string]string{}, "linux"
		for _, option := range strings.Split(text, " ") {
			name, value, _ := strings.Cut(option, "=")
			options[name] = value
		}
		if freebsd {
			system = "freebsd"
		}
		p, err := parseOptions(options, system)
		if err != nil {
			if !errdefs.IsInvalidArgument(err) {
				t.Fatalf("%v is no invalid argument", err)
			}
			return
		}
		if p.size < 0 || p.mode > 0o7777 || min(p.uid, p.gid) < -1 || int64(max(p.uid, p.gid)) >= math.MaxUint32 {
			t.Fatalf("accepted %+v", p)
		}
		if isDevice(options) {
			argv, err := newDevice(options, system, nil, nil).mountCommand("/point")
			if err != nil || argv[len(argv)-1] != "/point" || strings.HasPrefix(argv[len(argv)-2], "-") || len(argv) != 5 && len(argv) != 7 {
				t.Fatalf("mounts with %q: %v", argv, err)
			}
			return
		}
		if (&Store{}).checkProperties(kindZFS, p) == nil || (&Store{}).checkProperties(kindBtrfs, p) == nil {
			for name, value := range p.native {
				if strings.Trim(value, "abcdefghijklmnopqrstuvwxyzKM0123456789-") != "" || value == "" || value[0] == '-' {
					t.Fatalf("accepted %s=%q", name, value)
				}
			}
		}
		again := maps.Clone(p.native)
		if p.uid >= 0 {
			again["owner"] = strings.TrimSuffix(fmt.Sprintf("%d:%d", p.uid, p.gid), ":-1")
		}
		if p.mode != 0 {
			again["mode"] = fmt.Sprintf("%04o", p.mode)
		}
		if p.size > 0 || p.noLimit {
			again["size"] = fmt.Sprint(p.size)
		}
		if q, err := parseOptions(again, system); err != nil || !reflect.DeepEqual(p, q) {
			t.Fatalf("%+v is written as %v and read as %+v, %v", p, again, q, err)
		}
	})
}
