// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"satld/test/fakefreebsd/world"
	"satld/test/testutil"
)

// Fake is one FreeBSD host.
type Fake struct {
	// Bin is the directory of the tools; it goes first in PATH.
	Bin string

	t     testing.TB
	state string
}

// tools are the programs in Bin.
var tools = []string{
	"ocijail", "jls", "jail", "ps", "ifconfig", "route", "netstat", "arp", "ndp", "pfctl", "zfs", "mount", "umount", "sysctl", "kldstat", "rctl", "cpuset", "devfs", "pkg",
}

// MainRuleset is the pf.conf of a new host.
const MainRuleset = `table <bruteforce> persist { 192.0.2.66, 198.51.100.0/24 }
set skip on lo0
nat-anchor "satl/*"
rdr-anchor "satl/*"
anchor "satl/*"
block drop in quick from <bruteforce> to any
pass in quick proto tcp from any to any port 22
pass all
`

// Install creates a host that lasts as long as the test. At the end of the test
// it kills the processes left in jails, removes the mounts, and fails the test
// if Wrongs is not empty. A new host has one interface with the default route,
// a pf.conf that includes satld's three anchors, no ZFS, no Linuxulator and
// kern.racct.enable=0.
func Install(t testing.TB) *Fake {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the fake FreeBSD runs on Linux")
	}
	programs, err := toolDir()
	if err != nil {
		t.Fatal(err)
	}
	// The test's temporary directories are removed in one cleanup, registered
	// by the first TempDir. Register it before ours, so that it runs after
	// everything mounted there is unmounted.
	_ = t.TempDir()
	dir, err := os.MkdirTemp("", "fakefreebsd-")
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	f := &Fake{Bin: filepath.Join(dir, "bin"), t: t, state: filepath.Join(dir, "state")}
	t.Cleanup(func() { f.remove(dir) })
	for _, d := range []string{f.Bin, f.state} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range tools {
		if err := os.Symlink(filepath.Join(programs, "tool"), filepath.Join(f.Bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	w := &world.World{
		Links: []*world.Link{
			{Name: "vtnet0", Kind: "ether", MAC: "58:9c:fc:00:00:01", MTU: 1500, Up: true, Inet: []string{"192.0.2.10/24"}, Gateway: "192.0.2.1"},
			{Name: "lo0", Kind: "lo", MTU: 16384, Up: true, Inet: []string{"127.0.0.1/8"}},
		},
		PF: world.PF{Anchors: make(map[string]*world.Anchor)},
		Sysctls: map[string]string{
			"kern.racct.enable": "0", "net.inet.ip.forwarding": "0", "net.pf.filter_local": "0", "kern.boot_id": "6f1d0f6e-2f6e-11f0-8f0a-589cfc000001",
			"net.inet6.ip6.forwarding": "0",
		},
		Rulesets: standardRulesets(),
		Knobs:    world.Knobs{Release: 15},
	}
	if err := w.PF.Load("", MainRuleset); err != nil {
		t.Fatal(err)
	}
	if err := world.Init(f.state, w); err != nil {
		t.Fatal(err)
	}
	return f
}

// standardRulesets returns the rulesets of devfs that a host has for jails, with only one of the old terminals.
func standardRulesets() map[int]map[int]string {
	show := func(patterns ...string) map[int]string {
		rules := make(map[int]string)
		for i, pattern := range patterns {
			rules[100*(i+1)] = "path " + pattern + " unhide"
		}
		return rules
	}
	return map[int]map[int]string{
		1: {100: "hide"},
		2: show("null", "zero", "crypto", "random", "urandom"),
		3: show("ptyp*", "ptmx", "pts", "pts/*", "fd", "fd/*", "stdin", "stdout", "stderr"),
		4: {100: "include 1", 200: "include 2", 300: "include 3", 400: "path fuse unhide", 500: "path zfs unhide"},
	}
}

// toolDir returns the directory of the program that fakes all tools.
var toolDir = sync.OnceValues(func() (string, error) { return testutil.Build("satld/test/fakefreebsd/tool") })

// remove deletes everything the host created on this machine. It fails the test
// if that is not possible, or if Wrongs is not empty.
func (f *Fake) remove(dir string) {
	for _, wrong := range f.World().Wrongs {
		f.t.Errorf("this would harm a real host, or the fake does not support it: %s", wrong)
	}
	for _, j := range f.World().Jails {
		if err := j.KillAll(); err != nil {
			f.t.Error(err)
		}
	}
	for _, m := range slices.Backward(f.World().Mounts) {
		_ = unmount(m.On) // it may be unmounted already
	}
	// Datasets and namespaces are mounts inside dir. RemoveAll must not descend
	// into a mount that is left.
	mounts, err := os.ReadFile("/proc/self/mounts")
	for _, line := range slices.Backward(strings.Split(string(mounts), "\n")) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.HasPrefix(fields[1], dir+"/") && unmount(fields[1]) != nil {
			f.t.Fatalf("%s is still mounted", fields[1])
		}
	}
	if err == nil {
		err = os.RemoveAll(dir)
	}
	if err != nil {
		f.t.Error(err)
	}
}

func unmount(path string) error { return exec.Command("/bin/umount", "-l", path).Run() }

// Env returns this process's environment with the tools first in PATH.
func (f *Fake) Env() []string {
	return append(os.Environ(), "PATH="+f.Bin+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// Use puts the tools first in this process's PATH until the test ends.
func (f *Fake) Use(t *testing.T) {
	t.Helper()
	t.Setenv("PATH", f.Bin+string(os.PathListSeparator)+os.Getenv("PATH"))
}
