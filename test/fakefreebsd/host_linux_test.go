// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"satld/test/fakefreebsd/world"
	"satld/test/nettest"
)

// wrongs returns and clears the recorded Wrongs, so that they do not fail the
// test.
func (f *Fake) wrongs() (wrongs []string) {
	f.Change(func(w *world.World) { wrongs, w.Wrongs = w.Wrongs, nil })
	return wrongs
}

// The host refuses what a real one refuses, with its message.
func TestRefusals(t *testing.T) {
	nettest.Require(t)
	f := Install(t)
	f.Pool("zroot")
	for _, line := range []string{"ifconfig bridge1 create", "ifconfig epair1 create", "ifconfig epair2 create", "ifconfig bridge1 addm epair1a"} {
		if _, err := f.Run("ifconfig", strings.Fields(line)[1:]...); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]string{
		"ifconfig nope":                   "interface nope does not exist",
		"ifconfig bridge1 create":         "interface bridge1 already exists",
		"ifconfig bridge1 addm epair1a":   "File exists",
		"ifconfig epair1a mtu 1400":       "Operation not supported",
		"ifconfig epair1a group satl0":    "group names may not end in a digit",
		"ifconfig epair1a name epair2a":   "File exists",
		"ifconfig epair1b vnet absent":    "not found",
		"ifconfig -j absent lo0 up":       "not found",
		"sysctl -n no.such.oid":           "unknown oid 'no.such.oid'",
		"rctl -a jail:web:maxproc:deny=9": "RACCT/RCTL present, but disabled",
		"kldstat -q -m linux64elf":        "",
		"umount /nowhere":                 "No such file or directory",
		"zfs mount zroot/none":            "dataset does not exist",
		"zfs create zroot/a/b":            "parent does not exist",
		"zfs rollback zroot/a@none":       "dataset does not exist",
		"zfs destroy zroot@none":          "could not find any snapshots to destroy",
		"pfctl -a satl/rdr -P -s nat":     "Anchor does not exist.",
		"jail -R absent":                  `jail: "absent" not found`,
	} {
		words := strings.Fields(line)
		if _, err := f.Run(words[0], words[1:]...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	if w := f.wrongs(); len(w) > 0 {
		t.Errorf("recorded %q", w)
	}
}

// What would harm a real host and commands that the fake does not support fail
// the test, even if satld ignores their errors.
func TestWrongs(t *testing.T) {
	nettest.Require(t)
	f := Install(t)
	for _, line := range []string{"ifconfig epair1 create", "ifconfig epair1b mtu 1400 up arp", "pfctl -d", "pfctl -a satl -s nat", "mount -t devfs devfs " + t.TempDir()} {
		words := strings.Fields(line)
		_, _ = f.Run(words[0], words[1:]...)
	}
	f.Change(func(w *world.World) { w.Link("", "epair1b").Jail = "web" })
	_, _ = f.Run("ifconfig", "epair1a", "destroy")
	got := f.wrongs()
	want := []string{"ifconfig epair1b mtu 1400 up arp", "pfctl -d", "pfctl -a satl -s nat", "without a ruleset", "epair1a destroyed while its other end epair1b is in the VNET of jail web"}
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("recorded %q, want %q", got, want)
	}
}

// On a real host, a renaming either happens or does not.
func TestToolIsKilledWhileItRenames(t *testing.T) {
	nettest.Require(t)
	f := Install(t)
	for _, line := range []string{"epair7 create", "epair7a name renamed"} {
		if _, err := f.Run("ifconfig", strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
	}
	f.Change(func(w *world.World) {
		l := w.Link("", "renamed")
		l.Name, l.NextName = "epair7a", "renamed"
	})
	if _, err := f.Run("ifconfig", "epair7a", "destroy"); err != nil {
		t.Fatal(err)
	}
	if _, err := net.InterfaceByName("renamed"); err == nil {
		t.Error("the interface is left")
	}
}

// Concurrent calls do not lose each other's changes, and all are logged.
func TestConcurrentCalls(t *testing.T) {
	f := Install(t)
	f.Sysctl("kern.racct.enable", "1")
	var group sync.WaitGroup
	for i := range 20 {
		group.Go(func() {
			if out, err := exec.Command(filepath.Join(f.Bin, "rctl"), "-a", fmt.Sprintf("jail:web%d:maxproc:deny=9", i)).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	group.Wait()
	if limits, calls := f.World().Rctl, f.Calls(); len(limits) != 20 || len(calls) != 20 {
		t.Errorf("%d limits and %d calls, want 20", len(limits), len(calls))
	}
}
