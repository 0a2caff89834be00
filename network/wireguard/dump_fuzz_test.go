// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// What parseDump accepts has a peer for each line, and reads the same when it is printed again.
func FuzzParseDump(f *testing.F) {
	head := wgtypes.Key{1}.String() + "\tpub\t4790\toff\n"
	f.Add(head + "a\t(none)\t192.0.2.1:4791\t198.18.0.1/32\t1700000000\t1\t2\t25\nb\t(none)\t(none)\t(none)\t0\t0\t0\toff\n")
	f.Add(head + "a\t(none)\t[fe80::1%em0]:1\t198.18.0.1/32,198.18.0.2/32\t0\t0\t0\toff\n")
	f.Add("(none)\t(none)\t0\toff\n")
	f.Fuzz(func(t *testing.T, text string) {
		d, err := parseDump(text)
		if err != nil || d.private == (wgtypes.Key{}) {
			return
		}
		if lines := strings.Count(strings.TrimSpace(text), "\n"); len(d.Peers) != lines {
			t.Fatalf("%d peers in %d lines", len(d.Peers), lines)
		}
		printed := fmt.Sprintf("%s\t%s\t%d\toff\n", d.private, d.Public, d.Port)
		for _, p := range d.Peers {
			keepalive := map[bool]string{true: "25", false: "off"}[p.Calls]
			printed += fmt.Sprintf("%s\t(none)\t%s\t%s/32\t%d\t0\t0\t%s\n", p.Public, p.Endpoint, p.Inner, p.Handshake.Unix(), keepalive)
		}
		if again, err := parseDump(printed); err != nil || !reflect.DeepEqual(again, d) {
			t.Errorf("%+v reads as %+v, %v", d, again, err)
		}
	})
}
