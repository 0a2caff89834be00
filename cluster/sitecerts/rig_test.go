// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/manager/state/testutils"

	"satld/internal/model/route"
	"satld/internal/util/loop"
)

const (
	day       = 24 * time.Hour
	directory = "https://ca.test/directory"
	shop      = "shop.example.com"
	orderTime = 5 * time.Second
	refusal   = "no A record"
)

// rig is an issuer with a store and a fake CA. The CA refuses the names that begin with "bad".
type rig struct {
	t         *testing.T
	store     *store.MemoryStore
	directory string
	period    time.Duration
	stop      func()

	mu         sync.Mutex
	orders     map[string][]time.Time
	refusesAll bool
	age        time.Duration // of a certificate when the CA sends it
	gatewayErr error
}

func withRig(t *testing.T, test func(*rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			t: t, store: store.NewMemoryStore(new(testutils.MockProposer)), directory: directory, period: time.Hour,
			stop: func() {}, orders: make(map[string][]time.Time),
		}
		defer func() {
			r.stop()
			must(t, r.store.Close())
		}()
		r.elect()
		test(r)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// elect replaces the issuer, as a change of leader does.
func (r *rig) elect() {
	r.stop()
	issuer := NewIssuer(Config{Store: r.store, Directory: r.directory, AwaitChallenges: r.awaitChallenges, Log: slog.New(slog.DiscardHandler)})
	issuer.obtain, issuer.period = r.obtain, r.period
	ctx, cancel := context.WithCancel(r.t.Context())
	ended := loop.Go(func() {
		if err := issuer.Run(ctx); err != nil {
			r.t.Error(err)
		}
	})
	r.stop = func() { cancel(); <-ended }
	synctest.Wait()
}

// set changes the behaviour of the CA or the gateways.
func (r *rig) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *rig) awaitChallenges(context.Context, route.Route) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gatewayErr
}

func (r *rig) obtain(ctx context.Context, _ acme.Account, host string) (Certificate, error) {
	r.mu.Lock()
	r.orders[host] = append(r.orders[host], time.Now())
	refuses, age := r.refusesAll || strings.HasPrefix(host, "bad"), r.age
	r.mu.Unlock()
	loop.Sleep(ctx, orderTime)
	if refuses {
		return Certificate{}, acme.Problem{Type: acme.ProblemTypeDNS, Detail: refusal}
	}
	from := time.Now().Add(-age)
	return Certificate{PEM: []byte(rand.Text()), NotBefore: from, NotAfter: from.Add(90 * day), Source: FromACME, Origin: r.directory}, ctx.Err()
}

func (r *rig) ordersOf(host string) []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.orders[host])
}

func (r *rig) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) update(change func(store.Tx) error) {
	r.t.Helper()
	must(r.t, r.store.Update(change))
	synctest.Wait()
}

// up creates a service, or gives it a new version.
func (r *rig) up(name string, routes ...string) {
	r.t.Helper()
	spec := api.ServiceSpec{Annotations: api.Annotations{Name: name, Labels: map[string]string{route.Label: strings.Join(routes, ",")}}}
	r.update(func(tx store.Tx) error {
		s := store.GetService(tx, name)
		if s == nil {
			return store.CreateService(tx, &api.Service{ID: name, Spec: spec})
		}
		s.Spec, s.SpecVersion = spec, s.Meta.Version.Copy()
		s.SpecVersion.Index++
		return store.UpdateService(tx, s)
	})
}

func (r *rig) down(name string) {
	r.t.Helper()
	r.update(func(tx store.Tx) error { return store.DeleteService(tx, name) })
}

var asCertificate = map[string]string{route.LabelCertificate: "true"}

func (r *rig) addSecret(name string, labels map[string]string, data []byte) {
	r.t.Helper()
	spec := api.SecretSpec{Annotations: api.Annotations{Name: name, Labels: labels}, Data: data}
	r.update(func(tx store.Tx) error { return store.CreateSecret(tx, &api.Secret{ID: name, Spec: spec}) })
}

func (r *rig) removeSecret(name string) {
	r.t.Helper()
	r.update(func(tx store.Tx) error { return store.DeleteSecret(tx, name) })
}

func (r *rig) record(host string) (record Record) {
	r.t.Helper()
	var err error
	r.store.View(func(tx store.ReadTx) { record, err = Get(tx, host) })
	must(r.t, err)
	return record
}

// expect checks the source of a host's certificate, and the number of its orders so far.
func (r *rig) expect(host string, source Source, orders int) Record {
	r.t.Helper()
	record := r.record(host)
	if got := len(r.ordersOf(host)); record.Source != source || got != orders {
		r.t.Fatalf("%s has a certificate of %q after %d orders, want %q after %d; failure: %q", host, record.Source, got, source, orders, record.Failure)
	}
	return record
}

// verify checks that a client which trusts the cluster's CA accepts the certificate that gateways get for a host.
func (r *rig) verify(host string) {
	r.t.Helper()
	var root []byte
	var err error
	r.store.View(func(tx store.ReadTx) { root, err = Root(tx) })
	must(r.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)
	found, err := ForGateway(r.store, []string{host})
	must(r.t, err)
	served, err := parse(found[host].PEM)
	must(r.t, err)
	_, err = served.leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots})
	must(r.t, err)
}

// selfSigned returns a certificate and its key. Its times are relative to now.
func selfSigned(t *testing.T, from, until time.Duration, names ...string) []byte {
	t.Helper()
	key, keyDER, err := newKey()
	must(t, err)
	template := &x509.Certificate{DNSNames: names, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	return withKey(encodeCertificate(der), keyDER)
}
