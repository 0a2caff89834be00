// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"bytes"
	"testing"
	"time"
)

func TestIsPublic(t *testing.T) {
	for want, hosts := range map[bool][]string{
		true: {"example.com", shop, "shop.co.uk", "shop.co.za", "shop.org.ck", "me.github.io", "me.duckdns.org", "shop.dev", "shop.xn--p1ai"},
		false: {
			"localhost", "com", "shop.localhost", "shop.test", "shop.example", "shop.invalid", "nas.local", "db.internal", "nas.lan",
			"nas.home.arpa", "shop.onion", "192.0.2.1", "2001:db8::1",
		},
	} {
		for _, host := range hosts {
			if got := isPublic(host); got != want {
				t.Errorf("isPublic(%q) = %v", host, got)
			}
		}
	}
}

func TestClusterSignsPrivateNames(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", "shop.test", "localhost", "192.0.2.1", "[2001:db8::1]")
		for _, host := range []string{"shop.test", "localhost", "192.0.2.1", "2001:db8::1"} {
			if record := r.expect(host, FromCluster, 0); record.StandIn() {
				t.Errorf("%s counts as a stand-in", host)
			}
			r.verify(host)
		}
	})
}

func TestClusterRenewsWithTheSameRoot(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", "shop.test")
		first, err := ForGateway(r.store, []string{"shop.test"})
		must(t, err)
		before, err := openAuthority(r.store, time.Now())
		must(t, err)
		r.elect()
		r.wait(59 * day)
		now, err := ForGateway(r.store, []string{"shop.test"})
		must(t, err)
		if now["shop.test"].Version != first["shop.test"].Version {
			t.Error("the record was written before the renewal was due")
		}
		r.wait(2 * day)
		if bytes.Equal(r.record("shop.test").PEM, first["shop.test"].PEM) {
			t.Error("not renewed after two thirds of its life")
		}
		r.verify("shop.test")
		after, err := openAuthority(r.store, time.Now())
		must(t, err)
		if !after.root.Equal(before.root) || after.thumbprint != before.thumbprint {
			t.Error("the root or the account has changed")
		}
	})
}

func TestClusterSignsPublicNamesWithoutACME(t *testing.T) {
	withRig(t, func(r *rig) {
		r.directory = ""
		r.elect()
		r.up("web", shop)
		r.wait(time.Hour)
		r.expect(shop, FromCluster, 0)
		r.verify(shop)

		r.directory = directory
		r.elect()
		r.wait(orderTime)
		r.expect(shop, FromACME, 1)
	})
}
