// SPDX-License-Identifier: BSD-2-Clause

package resolvconf

import (
	"fmt"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"": "{[] [] []}",
		"nameserver 127.0.0.53\noptions edns0\nsearch example.com\n":   "{[127.0.0.53:53] [example.com] [edns0]}",
		"; c\n#nameserver 1.1.1.1\n nameserver\t8.8.8.8 # x\n":         "{[8.8.8.8:53] [] []}",
		"nameserver\nnameserver nonsense\nnameserver 2001:db8::1\n":    "{[[2001:db8::1]:53] [] []}",
		"nameserver fe80::1%eth0\nnameserver ::ffff:192.0.2.1\nname x": "{[[fe80::1%eth0]:53 192.0.2.1:53] [] []}",
		"domain a\r\nsearch b c # d\r\noptions x\r\noptions y:1 ;z":    "{[] [b c] [x y:1]}",
		"search b c\ndomain a b\n":                                     "{[] [a] []}",
	} {
		if got := fmt.Sprint(Parse([]byte(text))); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("nameserver 1.1.1.1\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, a := range Parse(text).Servers {
			if !a.IsValid() {
				t.Error(a)
			}
		}
	})
}
