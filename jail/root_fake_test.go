// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"os"
	"testing"

	"satld/internal/host/platform"
	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"

	"satld/test/testutil"
)

func init() { platform.OS, onJails = "freebsd", true }

func fillRoot(t testing.TB, root string) { fillBusybox(t, root) }

func cleanRoot() {}

// fakes has the fake host of each running test.
var fakes = make(map[testing.TB]*fakefreebsd.Fake)

// needJails installs a fake host for the test.
func needJails(t testing.TB) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: the fake's jails are chrooted processes and need root")
	}
	if _, err := os.Stat("/bin/busybox"); err != nil {
		t.Skip("SKIPPED: /bin/busybox (Debian's busybox-static) is not installed")
	}
	if fakes[t] == nil {
		fakes[t] = fakefreebsd.Install(t)
		fakes[t].Use(t.(*testing.T))
		t.Cleanup(func() { delete(fakes, t) })
	}
}

// foreignJail creates a jail that does not belong to satld.
func (n *node) foreignJail(name string) { n.strayJail(name, n.t.TempDir()) }

func (n *node) removeForeign(name string) { n.tool("jail", "-R", name) }

// strayJail creates a jail as a crash of ocijail's create leaves it.
func (n *node) strayJail(name, root string) {
	n.t.Helper()
	fakes[n.t].Change(func(w *world.World) {
		w.NextJID++
		w.Jails = append(w.Jails, &world.Jail{JID: w.NextJID, Name: name, Path: root})
	})
}

// needAccounting enables rctl(4).
func needAccounting(t testing.TB) {
	t.Helper()
	needJails(t)
	fakes[t].Sysctl("kern.racct.enable", "1")
}
