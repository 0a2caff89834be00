// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"net/netip"
	"testing"

	"satld/internal/host/resolvconf"
	"satld/network"
)

func TestResolvConf(t *testing.T) {
	at := []network.Attachment{{Gateway: netip.MustParseAddr("10.0.0.1")}}
	for name, want := range map[string]string{
		"":      "nameserver 10.0.0.1\nsearch corp\noptions edns0 ndots:0\n",
		"front": "nameserver 10.0.0.1\nsearch front corp\noptions edns0\n",
	} {
		host := resolvconf.Parse([]byte("nameserver 127.0.0.53\nsearch corp\noptions ndots:5 edns0\n"))
		if got := resolvConf(host, at, name); got != want {
			t.Errorf("in network %q: got %q, want %q", name, got, want)
		}
	}
}
