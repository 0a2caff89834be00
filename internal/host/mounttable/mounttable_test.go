// SPDX-License-Identifier: BSD-2-Clause

package mounttable

import (
	"os"
	"slices"
	"strings"
	"testing"

	"satld/test/fakefreebsd/toolkernel"
)

// sample returns a table that FreeBSD printed.
func sample(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../../testdata/freebsd/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestBelowWithSnapshots(t *testing.T) {
	mounts := []Mount{{From: "zroot/db", On: "/db", Type: "zfs"}, {From: "zroot/db@first", On: "/db/.zfs/snapshot/first", Type: "zfs"}, {From: "devfs", On: "/db/dev", Type: "devfs"}}
	if got := Below(mounts, "/db"); !slices.Equal(got, []string{"/db/dev", "/db"}) {
		t.Errorf("mounts %q", got)
	}
}

func TestBelow(t *testing.T) {
	text := sample(t, "mount-p-jails.txt")
	mounts, err := toolkernel.ParseMounts(text)
	if want := strings.Count(text, "\n"); err != nil || len(mounts) != want {
		t.Errorf("parsed %d mounts from %d lines, %v", len(mounts), want, err)
	}
	const state = "/var/db/satl/containers/"
	for dir, want := range map[string][]string{
		// The deepest first, and the later of two at one place before the earlier.
		state + "1q8c/rootfs": {
			state + "1q8c/rootfs/dev/shm", state + "1q8c/rootfs/dev/fd", state + "1q8c/rootfs/tmp", state + "1q8c/rootfs/tmp",
			state + "1q8c/rootfs/dev", state + "1q8c/rootfs/sys", state + "1q8c/rootfs/proc", state + "1q8c/rootfs",
		},
		state + "1q8":                     nil, // a name is not a prefix of another
		state + "1jwt/rootfs":             {state + "1jwt/rootfs"},
		"/tmp/rtest mount dir":            {"/tmp/rtest mount dir/inner place"},
		"/tmp/plain":                      {"/tmp/plain/a device with blanks is before it"},
		"/var/db/satl/jail/runtime/2qw3":  {"/var/db/satl/jail/runtime/2qw3/readonly_root/dev", "/var/db/satl/jail/runtime/2qw3/readonly_root"},
		"/nowhere":                        nil,
		"/var/db/satl/jail/runtime/other": nil,
		"":                                nil,
	} {
		if got := Below(mounts, dir); !slices.Equal(got, want) {
			t.Errorf("below %s:\n%q\nwant\n%q", dir, got, want)
		}
	}
	if all := Below(mounts, "/"); len(all) != len(mounts) || all[len(all)-1] != "/" {
		t.Errorf("below /: %q, want all mounts, and / last", all)
	}
}

func TestChildren(t *testing.T) {
	mounts := []Mount{
		{On: "/", Type: "zfs"}, {On: "/dev", Type: "devfs"}, {On: "/dev/shm", Type: "tmpfs"},
		{On: "/tank/covered", Type: "zfs"}, {On: "/tank", Type: "zfs"}, {On: "/tanker", Type: "ufs"},
		{On: "/tank/a", Type: "zfs"}, {On: "/tank/a", Type: "tmpfs"}, {On: "/tank/a/b", Type: "nfs"}, {On: "/tank/.zfs/snapshot/1", Type: "zfs"},
		{On: "/state", Type: "zfs"}, {On: "/state/containers/c/rootfs", Type: "zfs"}, {On: "/state/jail/memory/c", Type: "tmpfs"},
		{On: "/state/volumes/db/_data", Type: "zfs"},
		{From: "/state/builds/b/rootfs", On: "/tmp/build", Type: "nullfs"}, {From: "/tank", On: "/tmp/satld-view-1/view", Type: "nullfs"},
	}
	for dir, want := range map[string][]string{
		"/":              {"/tank", "/tanker", "/tank/a", "/tank/a/b"},
		"/tank":          {"/tank/a", "/tank/a/b"},
		"/tank/plain":    nil,
		"/state":         {"/state/volumes/db/_data"},
		"/state/volumes": {"/state/volumes/db/_data"},
	} {
		var got []string
		for _, m := range Children(mounts, dir, "/state") {
			got = append(got, m.On)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
}
