// SPDX-License-Identifier: BSD-2-Clause

package software

import (
	"strings"
	"testing"
)

func TestSame(t *testing.T) {
	of := func(line string) ID {
		image, command, _ := strings.Cut(line, " ")
		return Of(image, strings.Fields(command))
	}
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"nats:2.9", "example.com:5000/mirror/nats:2.10@sha256:12ab", true},
		{"shop-node1", "shop-node2", true},
		{"valkey:8", "shop-sentinel", true},
		{"cache", "cache redis-server --replicaof cache 6379", true},
		{"redis", "tools sh -c exec /usr/bin/redis-sentinel /s.conf", true},
		{"redis", "shop --cache redis:6379", false},
		{"sha256:12ab", "sha256:34cd", false},
		{"nginx", "nginx", false},
		{"base /app", "base /usr/sbin/nginx", false},
		{"", "", false},
	} {
		if got := of(c.a).Same(of(c.b)); got != c.want {
			t.Errorf("%q and %q: %t, want %t", c.a, c.b, got, c.want)
		}
	}
}
