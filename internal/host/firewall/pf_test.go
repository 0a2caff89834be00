// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"net/netip"
	"strings"
	"testing"
)

func FuzzParsePF(f *testing.F) {
	f.Add(`block return out log (all) quick on ! em0 inet proto tcp from any to ! 192.0.2.1 port 1 >< 90 label "a b" ! tagged x`)
	f.Add("anchor in all {\n}\nblock to any port")
	f.Fuzz(func(t *testing.T, listing string) {
		block, found := ParsePF(listing).Blocker(PFPacket{Tag: "satl", Interface: "satl0", Proto: "tcp", To: netip.MustParseAddrPort("10.88.0.2:80")})
		if found != strings.HasPrefix(block.Rule, "block") {
			t.Errorf("%+v, %t", block, found)
		}
	})
}
