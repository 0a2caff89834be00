// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"satld/internal/model/route"
	"satld/internal/util/loop"
)

const (
	fetchBatch   = 100 // certificates, so that an answer stays small
	fetchTimeout = 10 * time.Second
)

// fetcher gets the certificates that the directory lists. It keeps them in memory only, as a node does with secrets.
type fetcher struct {
	fetch   func(ctx context.Context, hosts []string) (map[string]route.Certificate, error)
	fetched chan<- struct{}
	wake    chan struct{}
	log     *slog.Logger

	mu       sync.Mutex
	versions map[string]uint64 // those that are wanted, by host
	held     map[string]*route.Certificate
}

func newFetcher(fetch func(context.Context, []string) (map[string]route.Certificate, error), fetched chan<- struct{}, log *slog.Logger) *fetcher {
	return &fetcher{fetch: fetch, fetched: fetched, wake: make(chan struct{}, 1), log: log, held: make(map[string]*route.Certificate)}
}

// want sets the versions to get. A saved directory has none, which must not take any from a host that still has its route.
func (f *fetcher) want(d route.Directory) {
	versions := make(map[string]uint64)
	for _, site := range d.Sites {
		for _, r := range site.Routes {
			if !r.Plain {
				versions[r.Host] = d.Certificates[r.Host]
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions = versions
	maps.DeleteFunc(f.held, func(host string, _ *route.Certificate) bool {
		_, routed := versions[host]
		return !routed
	})
	loop.Nudge(f.wake)
}

func (f *fetcher) get(host string) *route.Certificate {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.held[host]
}

// outdated returns some of the hosts whose certificates are to be fetched.
func (f *fetcher) outdated() (hosts []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for host, version := range f.versions {
		held := f.held[host]
		if version != 0 && (held == nil || held.Version != version) && len(hosts) < fetchBatch {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func (f *fetcher) run(ctx context.Context) {
	var backoff time.Duration
	for ctx.Err() == nil {
		hosts := f.outdated()
		if len(hosts) == 0 {
			backoff = 0
			loop.Wait(ctx, f.wake, -1)
			continue
		}
		progress, err := f.fetchSome(ctx, hosts)
		if progress {
			backoff = 0
			continue
		}
		if err != nil && backoff == 0 && ctx.Err() == nil {
			f.log.Warn("cannot get the certificates of routes; retrying", "err", err)
		}
		backoff = loop.Double(backoff, firstBackoff, heartbeat)
		loop.Wait(ctx, f.wake, backoff)
	}
}

// fetchSome reports whether it has got a wanted version. The manager that answers may be behind the directory, or ahead of it.
func (f *fetcher) fetchSome(ctx context.Context, hosts []string) (progress bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	found, err := f.fetch(ctx, hosts)
	f.mu.Lock()
	defer f.mu.Unlock()
	for host, c := range found {
		if f.versions[host] == c.Version {
			f.held[host], progress = &c, true
			loop.Nudge(f.fetched)
		}
	}
	return progress, err
}
