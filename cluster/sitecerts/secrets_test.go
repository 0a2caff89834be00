// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/model/route"
)

func TestCheckSecret(t *testing.T) {
	split := func(data []byte) (chain, key []byte) {
		at := bytes.Index(data, []byte("-----BEGIN PRIVATE"))
		return data[:at], data[at:]
	}
	good := selfSigned(t, -day, day, shop)
	chain, key := split(good)
	_, otherKey := split(selfSigned(t, -day, day, shop))
	for name, c := range map[string]struct {
		labels map[string]string
		data   []byte
		want   string
	}{
		"no label":      {nil, []byte("password"), ""},
		"good":          {asCertificate, good, ""},
		"key first":     {asCertificate, slices.Concat(key, chain), ""},
		"not yet valid": {asCertificate, selfSigned(t, day, 2*day, shop), ""},
		"wrong label":   {map[string]string{route.LabelCertificate: "yes"}, good, `must be true, not "yes"`},
		"no PEM":        {asCertificate, []byte("password"), "must hold a certificate"},
		"no key":        {asCertificate, chain, "must hold a certificate"},
		"only a key":    {asCertificate, key, "must hold a certificate"},
		"another key":   {asCertificate, slices.Concat(chain, otherKey), "does not match"},
		"no name":       {asCertificate, selfSigned(t, -day, day), "no subject alternative name"},
		"expired":       {asCertificate, selfSigned(t, -2*day, -day, shop), "expired on"},
	} {
		err := CheckSecret(c.labels, c.data)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func (r *rig) expectSecret(host, name string) {
	r.t.Helper()
	if record := r.record(host); record.Source != FromSecret || record.Origin != name {
		r.t.Fatalf("%s has a certificate of %s %q, want secret %s", host, record.Source, record.Origin, name)
	}
}

func TestWildcardSecretCoversOneLabel(t *testing.T) {
	withRig(t, func(r *rig) {
		r.addSecret("wild", asCertificate, selfSigned(t, -day, 30*day, "*.example.com"))
		r.addSecret("unlabelled", nil, selfSigned(t, -day, 60*day, shop, "example.com"))
		r.up("web", shop, "example.com", "a.b.example.com")
		before, err := ForGateway(r.store, []string{shop})
		must(t, err)
		r.wait(day)
		r.expect(shop, FromSecret, 0)
		r.expectSecret(shop, "wild")
		r.expect("example.com", FromACME, 1)
		r.expect("a.b.example.com", FromACME, 1)
		after, err := ForGateway(r.store, []string{shop})
		must(t, err)
		if after[shop].Version != before[shop].Version {
			t.Error("the record was written without a change")
		}
	})
}

func TestLongestLastingSecretWins(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", "shop.test")
		r.addSecret("short", asCertificate, selfSigned(t, -day, 10*day, "shop.test"))
		r.expectSecret("shop.test", "short")
		r.addSecret("long", asCertificate, selfSigned(t, -day, 20*day, "shop.test"))
		r.addSecret("future", asCertificate, selfSigned(t, 5*day, 30*day, "shop.test"))
		r.expectSecret("shop.test", "long")
		r.removeSecret("long")
		r.expectSecret("shop.test", "short")
		r.wait(6 * day)
		r.expectSecret("shop.test", "future")
		r.wait(25 * day)
		r.expect("shop.test", FromCluster, 0)
		r.verify("shop.test")
	})
}

func TestPublicNameIsOrderedWhenItsSecretEnds(t *testing.T) {
	withRig(t, func(r *rig) {
		r.addSecret("removed", asCertificate, selfSigned(t, -day, 30*day, shop))
		r.addSecret("expiring", asCertificate, selfSigned(t, -day, day, "blog.example.com"))
		r.up("web", shop, "blog.example.com")
		r.removeSecret("removed")
		r.expect(shop, FromSecret, 1) // it serves until the CA has answered
		r.wait(day - time.Second)
		r.expect(shop, FromACME, 1)
		r.expect("blog.example.com", FromSecret, 0)
		r.wait(r.period + orderTime)
		r.expect("blog.example.com", FromACME, 1)
	})
}

func TestSecretEndsFailures(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", "bad.example.com")
		r.addSecret("own", asCertificate, selfSigned(t, -day, 30*day, "bad.example.com")) // during the order
		r.wait(day)
		if record := r.expect("bad.example.com", FromSecret, 1); record.Failure != "" || record.Thumbprint != "" {
			t.Errorf("failure %q and thumbprint %q, want none", record.Failure, record.Thumbprint)
		}
	})
}
