// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/network"
)

func TestResolvConf(t *testing.T) {
	const host = "# text\nnameserver 127.0.0.53\ndomain old\nsearch corp lab\noptions edns0 ndots:5\n"
	at := []network.Attachment{{Gateway: netip.MustParseAddr("10.0.0.1")}}
	for _, c := range []struct {
		hostNetwork          bool
		dns, search, options string
		want                 string
	}{
		{want: "nameserver 10.0.0.1\nsearch corp lab\noptions edns0 ndots:0\n"},
		{search: ".", want: "nameserver 10.0.0.1\noptions edns0 ndots:0\n"},
		{search: "a b", options: "rotate", want: "nameserver 10.0.0.1\nsearch a b\noptions rotate ndots:0\n"},
		{options: "ndots:2", want: "nameserver 10.0.0.1\nsearch corp lab\noptions ndots:2\n"},
		{dns: "::1", search: "a", want: "nameserver ::1\nsearch a\noptions edns0 ndots:5\n"},
		{hostNetwork: true, search: "a", want: "# text\nnameserver 127.0.0.53\nsearch a\noptions edns0 ndots:5\n"},
		{hostNetwork: true, dns: "::1", options: "rotate", want: "nameserver ::1\nsearch corp lab\noptions rotate\n"},
	} {
		r := Record{Host: c.hostNetwork, HostConfig: &container.HostConfig{
			DNS: strings.Fields(c.dns), DNSSearch: strings.Fields(c.search), DNSOptions: strings.Fields(c.options),
		}}
		if got := r.resolvConf([]byte(host), at); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
