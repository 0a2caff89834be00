// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package network

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"satld/internal/host/hostaddr"
	"satld/test/fakefreebsd/toolkernel"
	"satld/test/jailtest"
)

// route adds a route to the host until the returned function is called.
func route(t *testing.T, to string, via ...string) (remove func()) {
	t.Helper()
	_, err := jailtest.Run(append([]string{"route", "-n", "add", to}, via...)...)
	jailtest.Must(t, err)
	return func() {
		_, err := jailtest.Run("route", "-n", "delete", to)
		jailtest.Must(t, err)
	}
}

func TestHostOnlyOnLinkRoutesConflict(t *testing.T) {
	jailtest.Require(t)
	for via, conflict := range map[string]bool{"-gateway 127.0.0.1": false, "-interface lo0": true} {
		remove := route(t, "10.66.0.0/15", strings.Fields(via)...)
		got, err := Conflicts(t.Context(), Config{StateDir: t.TempDir(), Pool: netip.MustParsePrefix("10.66.0.0/16")})
		if err != nil || (len(got) > 0) != conflict {
			t.Errorf("route with %s: Conflicts = %v, %v", via, got, err)
		}
		remove()
	}
}

func TestHostJailFollowsTheUplink(t *testing.T) {
	m := freebsd(t, t.TempDir())
	defer destroy(t, m)
	j := jailtest.New(t, "nthM")
	defer func() { jailtest.Must(t, j.Remove()) }()
	_, at, err := m.Attach(t.Context(), j.Name, Anywhere(DefaultID))
	jailtest.Must(t, err)
	for _, want := range []int{1400, 1500} {
		remove := route(t, hostaddr.Outside.String(), "127.0.0.1", "-mtu", strconv.Itoa(want))
		_, err := m.Repair(t.Context())
		remove()
		jailtest.Must(t, err)
		inside, err := jailtest.Run("jexec", j.Name, "ifconfig", m.mark.inner(j.Name, at[0].Interface))
		jailtest.Must(t, err)
		bridge, err := jailtest.Run("ifconfig", "nth0")
		jailtest.Must(t, err)
		if all := toolkernel.ParseIfconfig(inside + "\n" + bridge); len(all) != 2 || all[0].MTU != want || all[1].MTU != want {
			t.Errorf("the jail's interface and the bridge: %+v, want MTU %d", all, want)
		}
	}
}
