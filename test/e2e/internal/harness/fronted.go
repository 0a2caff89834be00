// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"cmp"
	"context"
	"net"
	"sync"

	"satld/test/loadgen"
)

// FrontedSite is a site with the service web in the network front. The proxies and clients in
// front of it are on the first node.
type FrontedSite struct {
	*Site
	Clients []WebClient
}

// WebClient is one way to send requests to web.
type WebClient struct {
	Route     string
	KeepAlive bool
	NS, Addr  string // where it runs, and what it dials
}

func (c WebClient) String() string {
	if c.KeepAlive {
		return c.Route + ", keep-alive"
	}
	return c.Route + ", new"
}

// WebReplicas is the number of tasks of web.
const WebReplicas = 3

// Run sends the client's requests.
func (c WebClient) Run(ctx context.Context, cfg loadgen.Config) loadgen.Report {
	cfg.Addr, cfg.Path = c.Addr, cmp.Or(cfg.Path, "/work")
	cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return DialIn(ctx, c.NS, network, addr)
	}
	if c.KeepAlive {
		cfg.KeepAlive = 2 * WebReplicas // so that every task has some
	}
	return loadgen.Run(ctx, cfg)
}

// UnderLoad calls do while all clients send requests, and returns their reports.
func (f *FrontedSite) UnderLoad(cfg loadgen.Config, do func()) []loadgen.Report {
	ctx, stop := context.WithCancel(context.Background())
	reports := make([]loadgen.Report, len(f.Clients))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for i, c := range f.Clients {
		wg.Go(func() { reports[i] = c.Run(ctx, cfg) })
	}
	do()
	return reports
}
