// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/mholt/acmez/v3/acme"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestPublicNameIsOrderedOnceAndRenewed(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", shop)
		r.up("api", shop+"/api")
		if r.expect(shop, "", 1).Thumbprint == "" {
			t.Error("gateways cannot answer the challenge of the order")
		}
		r.wait(orderTime)
		first := r.expect(shop, FromACME, 1)

		r.up("web", shop)
		r.elect()
		r.down("web")
		r.down("api")
		r.wait(day)
		r.up("web", shop)
		r.wait(59*day - time.Second)
		r.expect(shop, FromACME, 1)

		r.wait(time.Second + orderTime)
		if bytes.Equal(r.expect(shop, FromACME, 2).PEM, first.PEM) {
			t.Error("the renewed certificate is not stored")
		}
	})
}

func TestRecordsOfRemovedRoutesEnd(t *testing.T) {
	withRig(t, func(r *rig) {
		hosts := []string{shop, "bad.example.com", "shop.test"}
		r.up("web", hosts...)
		r.wait(orderTime)
		r.down("web")
		r.wait(91 * day)
		found, err := ForGateway(r.store, hosts)
		must(t, err)
		if len(found) != 0 {
			t.Errorf("%d records are left", len(found))
		}
		r.expect(shop, "", 1)
		r.expect("bad.example.com", "", 1)
	})
}

func TestNewLeaderPausesAfterInterruptedOrder(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", shop)
		for range 10 {
			r.wait(orderTime / 5)
			r.elect()
		}
		r.expect(shop, "", 1)
		r.wait(time.Minute)
		if record := r.expect(shop, FromACME, 2); record.Failures != 0 {
			t.Errorf("%d failures after a success", record.Failures)
		}
	})
}

func TestAnotherDirectoryIsAskedAtOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", shop)
		r.wait(day)
		r.directory = "https://other.test/directory"
		r.elect()
		r.wait(day)
		r.expect(shop, FromACME, 2)
	})
}

func TestFailureGivesStandInUntilServiceChanges(t *testing.T) {
	withRig(t, func(r *rig) {
		r.set(func() { r.refusesAll = true })
		r.up("web", shop)
		failed := time.Now().Add(orderTime)
		r.wait(5 * time.Minute)
		record := r.expect(shop, FromCluster, 3)
		if !record.StandIn() || record.Failure != "the CA says: "+refusal || !record.FailingSince.Equal(failed) {
			t.Errorf("stand-in: %v, failure %q since %v", record.StandIn(), record.Failure, record.FailingSince)
		}
		r.verify(shop)

		r.set(func() { r.refusesAll = false })
		r.up("other", "other.test")
		r.expect(shop, FromCluster, 3)
		r.up("web", shop)
		r.wait(orderTime)
		if record := r.expect(shop, FromACME, 4); record.Failure != "" || !record.FailingSince.IsZero() {
			t.Errorf("failure %q after a success", record.Failure)
		}
	})
}

func TestCertificateServesWhileRenewalFails(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", shop)
		r.set(func() { r.refusesAll = true })
		r.wait(89 * day)
		if record := r.record(shop); record.Source != FromACME || record.Failure == "" || time.Now().Before(record.WarnAt()) {
			t.Errorf("source %q, failure %q, warning from %v", record.Source, record.Failure, record.WarnAt())
		}
		r.wait(2 * day)
		r.verify(shop)
	})
}

func TestOldCertificateIsNoSuccess(t *testing.T) {
	withRig(t, func(r *rig) {
		r.set(func() { r.age = 70 * day })
		r.up("web", shop)
		r.wait(time.Minute)
		if record := r.expect(shop, FromACME, 2); record.Failure != alreadyOld {
			t.Errorf("failure %q", record.Failure)
		}
	})
}

func TestNoOrderWithoutGateway(t *testing.T) {
	withRig(t, func(r *rig) {
		r.set(func() { r.gatewayErr = errors.New("port 80 is in use") })
		hosts := numbered("shop", 2*parallelOrders+1)
		r.up("web", hosts...)
		r.wait(time.Minute)
		for _, host := range hosts {
			if record := r.expect(host, FromCluster, 0); !strings.Contains(record.Failure, "port 80 is in use") {
				t.Errorf("%s: failure %q", host, record.Failure)
			}
		}
		r.set(func() { r.gatewayErr = nil })
		r.wait(time.Minute)
		for _, host := range hosts {
			r.expect(host, FromACME, 1)
		}
	})
}

func TestPlainRouteNeedsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		r.up("web", "http://"+shop)
		r.wait(day)
		r.expect(shop, "", 0)
		r.store.View(func(tx store.ReadTx) {
			if root, err := Root(tx); root != nil || err != nil {
				t.Errorf("Root = %q, %v, want none", root, err)
			}
		})
	})
}

func TestDescribe(t *testing.T) {
	for want, err := range map[string]error{
		"the CA says: too many":                   fmt.Errorf("order: %w", acme.Problem{Detail: "too many"}),
		`cannot reach the CA: Get "url": refused`: fmt.Errorf("order: %w", &url.Error{Op: "Get", URL: "url", Err: errors.New("refused")}),
	} {
		if got := describe(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	got := describe(acme.Problem{Detail: "a\nb\x1b" + strings.Repeat("€", maxFailure)})
	if len(got) > maxFailure || !utf8.ValidString(got) || strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q, want a short line of valid text", got)
	}
}
