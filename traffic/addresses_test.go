// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"satld/traffic/redirect"
)

func TestPoolsOnSingleAddresses(t *testing.T) {
	on := func(host string) func(*Backend) {
		return func(b *Backend) {
			b.Ports = []redirect.Port{{Proto: "tcp", HostIP: netip.MustParseAddr(host), Published: 80, Target: 80}}
		}
	}
	all, first, second := on("0.0.0.0"), on("192.0.2.1"), on("192.0.2.2")
	for _, c := range []struct {
		name     string
		backends []Backend
		want     string
	}{
		{"two services", []Backend{task(1, first, serving), task(2, second, serving, service("shop"))},
			"192.0.2.1:80/tcp [10.88.0.1:80], 192.0.2.2:80/tcp [10.88.0.2:80]"},
		{"an update adds the address", []Backend{task(1, all, serving), task(2, first)},
			"80/tcp [10.88.0.1:80], 192.0.2.1:80/tcp [10.88.0.1:80]"},
		{"an update removes it", []Backend{task(1, first, ended), task(2, all, serving)},
			"80/tcp [10.88.0.2:80], 192.0.2.1:80/tcp [10.88.0.2:80]"},
		{"the next task serves", []Backend{task(1, all, serving), task(2, first, serving)},
			"80/tcp [10.88.0.1:80], 192.0.2.1:80/tcp [10.88.0.1:80 10.88.0.2:80]"},
		{"another service never stands in", []Backend{task(1, all, serving), task(2, first, service("shop"))},
			"80/tcp [10.88.0.1:80], 192.0.2.1:80/tcp []"},
	} {
		var got []string
		for _, p := range Plan(c.backends, nil).Pools {
			got = append(got, fmt.Sprint(p.Key(), " ", p.Endpoints))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}
