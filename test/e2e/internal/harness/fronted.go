// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"satld/test/loadgen"
)

// FrontedSite is a service in the network front of a site. The proxies and clients in
// front of it are on the first node.
type FrontedSite struct {
	*Site
	Service    string
	PortOffset int // is added to its published ports and those of its proxies, if the site has several services
	Clients    []WebClient
}

// WebClient is one way to send requests to the service.
type WebClient struct {
	Route     string
	KeepAlive bool
	NS, Addr  string // where it runs, and what it dials

	Call   func(context.Context) (host string, err error) // see loadgen.Config
	Redial func() error                                   // replaces the connection of Call
	// PinTo is the host name of a task. If it is set, a run with keep-alive begins with a connection to that task.
	PinTo string
}

func (c WebClient) String() string {
	if c.KeepAlive {
		return c.Route + ", keep-alive"
	}
	return c.Route + ", new"
}

// WebReplicas is the number of tasks of the service.
const WebReplicas = 3

// Run sends the client's requests.
func (c WebClient) Run(ctx context.Context, cfg loadgen.Config) loadgen.Report {
	cfg.Addr, cfg.Path, cfg.Call = c.Addr, cmp.Or(cfg.Path, "/work"), c.Call
	cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return DialIn(ctx, c.NS, network, addr)
	}
	if c.KeepAlive {
		cfg.KeepAlive = 2 * WebReplicas // so that every task has some
		if c.PinTo != "" {
			cfg.Prepare = func(get func(string) (string, error)) error { return c.pin(ctx, get) }
		}
	}
	return loadgen.Run(ctx, cfg)
}

// pin replaces a connection until it leads to the task PinTo. The other tasks close theirs after /pin, also those of a proxy.
func (c WebClient) pin(ctx context.Context, get func(path string) (string, error)) (err error) {
	if c.Call != nil {
		get = func(string) (string, error) {
			if err := c.Redial(); err != nil {
				return "", err
			}
			return c.Call(ctx)
		}
	}
	var host string
	for range 100 {
		if host, err = get("/pin?to=" + c.PinTo); host == c.PinTo {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("no connection leads to %s", c.PinTo), err)
}

// UnderLoad calls do while all clients send requests, and returns their reports.
func (f *FrontedSite) UnderLoad(cfg loadgen.Config, do func()) []loadgen.Report {
	ctx, stop := context.WithCancel(context.Background())
	reports := make([]loadgen.Report, len(f.Clients))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for i, c := range f.Clients {
		wg.Go(func() {
			time.Sleep(time.Duration(i) * time.Second / time.Duration(cfg.Rate*len(f.Clients))) // or all requests would come in bursts
			reports[i] = c.Run(ctx, cfg)
		})
	}
	do()
	return reports
}
