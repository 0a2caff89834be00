// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"slices"
	"strings"
	"testing"
)

func TestEpairsComputeChecksums(t *testing.T) {
	for options, want := range map[string]string{
		"VLAN_MTU": "VLAN_MTU", // FreeBSD 14.2
		"RXCSUM,TXCSUM,VLAN_MTU,TXCSUM_IPV6,RXCSUM_IPV6": "RXCSUM,VLAN_MTU,RXCSUM_IPV6",
	} {
		b := newBSD()
		b.epairOptions, b.jails["cid"] = options, &bsdJail{}
		m := mustBSD(t, b, t.TempDir())
		_, at, err := m.Attach(t.Context(), "cid", Anywhere(DefaultID))
		if err != nil {
			t.Fatal(err)
		}
		if got := b.link("cid", m.mark.inner("cid", at[0].Interface)).options; got != want {
			t.Errorf("the jail's interface has the options %s, want %s", got, want)
		}
		call := func(text string) int {
			return slices.IndexFunc(b.calls, func(c string) bool { return strings.Contains(c, text) })
		}
		if off := call("-txcsum"); off > call(" addm ") || (off < 0) != (options == want) {
			t.Errorf("commands with the options %s:\n%s", options, strings.Join(b.calls, "\n"))
		}
	}
}

func TestOffloadWarnings(t *testing.T) {
	b := newBSD()
	m := mustBSD(t, b, t.TempDir())
	b.link("", "lo0").options = "RXCSUM,TXCSUM"
	b.link("", "vtnet0").options = "TXCSUM,VLAN_MTU,LINKSTATE"
	if w := warningsOf(t, m); len(w) > 0 {
		t.Errorf("unexpected warnings %q", w)
	}
	b.link("", "vtnet0").options = "RXCSUM,TXCSUM,VLAN_MTU,TSO4,LRO"
	if w := warningsOf(t, m); len(w) != 1 || !strings.Contains(w[0], "ifconfig vtnet0 -rxcsum") || !strings.Contains(w[0], "hw.vtnet.csum_disable=1") {
		t.Errorf("warnings %q", w)
	}
}
