// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/network"
	"satld/traffic/resolver"
)

func TestResolvConf(t *testing.T) {
	const host = "# text\nnameserver 127.0.0.53\ndomain old\nsearch corp lab\noptions edns0 ndots:5\n"
	d := DNS{Resolver: new(resolver.Resolver)}
	for _, c := range []struct {
		hostNetwork, byDefault, jail bool
		dns, search, options         string
		want                         string
	}{
		{want: "nameserver 127.0.0.11\nsearch corp lab\noptions edns0 ndots:0\n"},
		{search: ".", want: "nameserver 127.0.0.11\noptions edns0 ndots:0\n"},
		{search: "a b", options: "rotate", want: "nameserver 127.0.0.11\nsearch a b\noptions rotate ndots:0\n"},
		{options: "ndots:2", want: "nameserver 127.0.0.11\nsearch corp lab\noptions ndots:2\n"},
		{dns: "::1", search: "a", want: "nameserver 127.0.0.11\nsearch a\noptions edns0 ndots:0\n"},
		{jail: true, dns: "192.0.2.1", search: "a", want: "nameserver 127.0.0.11\nsearch a\noptions edns0 ndots:0\n"},
		{jail: true, dns: "::1", search: "a", want: "nameserver ::1\nsearch a\noptions edns0 ndots:5\n"},
		{byDefault: true, dns: "::1", search: "a", want: "nameserver ::1\nsearch a\noptions edns0 ndots:5\n"},
		{hostNetwork: true, search: "a", want: "# text\nnameserver 127.0.0.53\nsearch a\noptions edns0 ndots:5\n"},
		{hostNetwork: true, dns: "::1", options: "rotate", want: "nameserver ::1\nsearch corp lab\noptions rotate\n"},
	} {
		r := record.Record{Host: c.hostNetwork, HostConfig: &container.HostConfig{
			DNS: strings.Fields(c.dns), DNSSearch: strings.Fields(c.search), DNSOptions: strings.Fields(c.options),
		}}
		at := []network.Attachment{{NetworkID: "user"}}
		if d.Jails = c.jail; c.byDefault {
			at[0].NetworkID = network.DefaultID
		}
		if got := d.resolvConf(r, []byte(host), at); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// A gateway that an earlier release has written is gone with its network.
func TestUpdateResolvConf(t *testing.T) {
	d, r := DNS{Resolver: new(resolver.Resolver)}, record.Record{HostConfig: new(container.HostConfig)}
	before := []network.Attachment{{Gateway: netip.MustParseAddr("10.0.0.1")}, {Gateway: netip.MustParseAddr("10.0.1.1")}}
	for text, want := range map[string]string{
		"nameserver 10.0.0.1\nsearch a\n":   "search a\nnameserver 127.0.0.11\n",
		"nameserver 127.0.0.11\nsearch a\n": "nameserver 127.0.0.11\nsearch a\n",
		"nameserver 192.0.2.1\n":            "nameserver 192.0.2.1\n", // the container's own
	} {
		if got := d.updateResolvConf(text, r, before, before[1:]); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}
