// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/route"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/raft"
)

const (
	// passPeriod is the longest time between two passes, because certificates age.
	passPeriod = time.Minute
	// passRetry follows a pass that has failed, or a wait in which no gateway became ready.
	passRetry      = 2 * time.Second
	parallelOrders = 4
)

// The failures that are not the CA's.
const (
	overBudget = "the cluster has placed as many orders as the CA allows in 3 hours, so this one has to wait"
	alreadyOld = "the CA has sent a certificate that is already due for renewal: check the clock of the leader"
)

// Config configures an Issuer.
type Config struct {
	Store     *store.MemoryStore
	Directory string // the URL of the ACME CA, or "" for none
	// AwaitChallenges waits until the gateways answer the challenges for the host of a route, or returns why none does.
	AwaitChallenges func(context.Context, route.Route) error
	Log             *slog.Logger
}

// Issuer gives each host its certificate, and renews it. A user's secret comes first. Otherwise a public name gets one
// by ACME, and any other from the cluster's CA.
type Issuer struct {
	cfg       Config
	obtain    obtainer
	period    time.Duration // passPeriod, except in tests that simulate months
	authority *authority    // nil until a host needs it

	ordering map[string]bool // the hosts whose records a call of order owns
	ended    chan string
	orders   sync.WaitGroup
}

// NewIssuer returns an issuer for one term of a leader.
func NewIssuer(cfg Config) *Issuer {
	return &Issuer{
		cfg: cfg, obtain: newACME(cfg.Directory).obtain, period: passPeriod,
		ordering: make(map[string]bool), ended: make(chan string, parallelOrders),
	}
}

// Run keeps the records up to date until ctx is done.
func (i *Issuer) Run(ctx context.Context) error {
	defer i.orders.Wait()
	changes := storewatch.Collect(i.cfg.Store.WatchQueue(), noteChange,
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{}, api.EventCreateSecret{}, api.EventUpdateSecret{}, api.EventDeleteSecret{})
	defer changes.Cancel()
	due := time.NewTimer(0)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-due.C:
		case host := <-i.ended:
			delete(i.ordering, host)
			for len(i.ended) > 0 { // one pass does for all
				delete(i.ordering, <-i.ended)
			}
		case <-changes.Changed:
			if !changes.Take() {
				continue
			}
		}
		wait, err := i.pass(ctx, time.Now())
		if err != nil {
			i.logFailure(ctx, err)
			wait = passRetry
		}
		due.Reset(wait)
	}
}

func (i *Issuer) logFailure(ctx context.Context, err error) {
	if ctx.Err() == nil && !errors.As(err, new(*raft.WriteError)) {
		i.cfg.Log.Error("cannot update the certificates of routes", "err", err)
	}
}

// noteChange notes whether an event may concern a certificate.
func noteChange(concerns *bool, event events.Event) {
	routed := func(s *api.Service) bool { return s == nil || s.Spec.Annotations.Labels[route.Label] != "" }
	switch e := event.(type) {
	case api.EventCreateService:
		*concerns = *concerns || routed(e.Service)
	case api.EventUpdateService:
		*concerns = *concerns || routed(e.Service) || routed(e.OldService)
	case api.EventDeleteService:
		*concerns = *concerns || routed(e.Service)
	default:
		*concerns = true
	}
}

// site is a host that needs a certificate.
type site struct {
	route    route.Route // one of its routes
	revision uint64      // it differs after each change of one of its services
}

func readSites(tx store.ReadTx) map[string]site {
	sites := make(map[string]site)
	for s := range storepeek.EachService(tx) {
		var revision uint64
		if s.SpecVersion != nil {
			revision = s.SpecVersion.Index
		}
		for _, r := range route.Of(s.Spec.Annotations.Labels) {
			if !r.Plain {
				// The first version of a spec has no number.
				sites[r.Host] = site{r, sites[r.Host].revision + revision + uint64(s.Meta.CreatedAt.GetSeconds())} //nolint:gosec // it only has to differ
			}
		}
	}
	return sites
}

// pass updates the records, begins the orders that are due, and returns the time until the next pass.
func (i *Issuer) pass(ctx context.Context, now time.Time) (wait time.Duration, err error) {
	var sites map[string]site
	var stored []Record
	var secrets []supplied
	i.cfg.Store.View(func(tx store.ReadTx) {
		stored, err = records.DecodeAll[Record](storepeek.Resources(tx, Kind))
		if sites = readSites(tx); len(sites) > 0 {
			secrets = readSupplied(tx, now)
		}
	})
	if err == nil && len(sites) > 0 && i.authority == nil {
		i.authority, err = openAuthority(i.cfg.Store, now)
	}
	if err != nil {
		return 0, err
	}

	held, changed, orders := make(map[string]Record), make(map[string]Record), budgetOf(stored, now)
	for _, r := range stored {
		held[r.Host] = r
		if _, routed := sites[r.Host]; !routed && !i.ordering[r.Host] && !r.worthKeeping(now) {
			changed[r.Host] = Record{}
		}
	}
	var public []Record
	for host := range sites {
		if i.ordering[host] {
			continue
		}
		r := held[host]
		r.Host = host
		if r.PEM == nil && r.Failure == "" && orders.allowsAt(r).After(now) {
			r.fail(overBudget, now) // the wait may take hours; settle drops this if the host needs no order
		}
		if err := i.settle(&r, secrets, now); err != nil {
			return 0, err
		}
		if !reflect.DeepEqual(r, held[host]) {
			changed[host] = r
		}
		if r.Thumbprint != "" {
			public = append(public, r)
		}
	}
	if err := records.Replace(i.cfg.Store, Kind, idPrefix, changed); err != nil {
		return 0, err
	}
	return i.beginOrders(ctx, public, sites, orders, now), nil
}

// worthKeeping reports whether the record of a host without a route would spare the CA an order if the route returned.
func (r Record) worthKeeping(now time.Time) bool {
	return r.Source == FromACME && now.Before(r.NotAfter) || len(r.recentOrders(now)) > 0
}

// settle does all for a record that needs no ACME CA.
func (i *Issuer) settle(r *Record, secrets []supplied, now time.Time) (err error) {
	r.Thumbprint = ""
	if n := slices.IndexFunc(secrets, func(s supplied) bool { return s.leaf.VerifyHostname(r.Host) == nil }); n >= 0 {
		r.accept(secrets[n].Certificate)
		return nil
	}
	if i.cfg.Directory == "" || !isPublic(r.Host) {
		c := r.Certificate
		if c.Source == FromSecret || !now.Before(c.renewAt()) {
			c, err = i.authority.sign(r.Host, now)
		}
		r.accept(c)
		return err
	}
	r.Thumbprint = i.authority.thumbprint
	// Any valid certificate serves until the CA has sent one. After a failure, a warning is better than no handshake.
	outdated := !now.Before(r.NotAfter) || r.Source == FromCluster && !now.Before(r.renewAt())
	switch {
	case outdated && r.Failure != "":
		r.Certificate, err = i.authority.sign(r.Host, now)
	case !now.Before(r.NotAfter):
		r.Certificate = Certificate{}
	}
	return err
}

// beginOrders begins the orders that are due, and returns the time until the next one is.
func (i *Issuer) beginOrders(ctx context.Context, public []Record, sites map[string]site, orders budget, now time.Time) time.Duration {
	// Names that keep failing must not hold up the others, and take turns among themselves.
	slices.SortFunc(public, func(a, b Record) int {
		if a.rank() == 0 && b.rank() == 0 {
			// A wait for a gateway fails without an order. Each host gets its turn, and with it the reason.
			return cmp.Or(a.FailingSince.Compare(b.FailingSince), a.NotAfter.Compare(b.NotAfter))
		}
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), a.lastOrder().Compare(b.lastOrder()))
	})
	wait := i.period
	for _, r := range public {
		s := sites[r.Host]
		if at := loop.Later(r.orderAt(i.cfg.Directory, s.revision), orders.allowsAt(r)); at.After(now) {
			wait = min(wait, at.Sub(now))
		} else if len(i.ordering) < parallelOrders {
			i.ordering[r.Host] = true
			i.orders.Go(func() {
				i.order(ctx, r, s)
				i.ended <- r.Host
			})
		}
	}
	return wait
}

// order makes one attempt to get a certificate by ACME, and stores the outcome.
func (i *Issuer) order(ctx context.Context, r Record, s site) {
	if err := i.cfg.AwaitChallenges(ctx, s.route); err != nil { // the CA would count a failure
		if failure := "no gateway can answer the CA: " + describe(err); failure != r.Failure {
			r.fail(failure, time.Now())
			i.save(ctx, r)
		} else {
			loop.Sleep(ctx, passRetry)
		}
		return
	}
	r.beginOrder(s.revision, time.Now())
	if !i.save(ctx, r) {
		return
	}
	c, err := i.obtain(ctx, i.authority.account, r.Host)
	if err == nil && !time.Now().Before(c.renewAt()) { // as a success, it would be ordered again at once
		r.Certificate, err = c, errors.New(alreadyOld)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		r.fail(describe(err), time.Now())
		r.Unreached = isUnreached(err)
		r.RetryAt = time.Now().Add(pauseAfter(r.Failures))
		i.cfg.Log.Warn("cannot get a certificate; retrying", "host", r.Host, "err", r.Failure, "retry_at", r.RetryAt)
	default:
		r.accept(c)
		i.cfg.Log.Info("certificate issued", "host", r.Host, "expires", c.NotAfter)
	}
	i.save(ctx, r)
}

// save writes a record, and reports false if ctx is done before that succeeds.
func (i *Issuer) save(ctx context.Context, r Record) bool {
	for ctx.Err() == nil {
		err := i.cfg.Store.Update(func(tx store.Tx) error { return records.Put(tx, Kind, idPrefix+r.Host, r) })
		if err == nil {
			return true
		}
		i.logFailure(ctx, err)
		loop.Sleep(ctx, passRetry)
	}
	return false
}
