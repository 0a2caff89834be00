// SPDX-License-Identifier: BSD-2-Clause

// Package peertest runs the part of a worker that tells other nodes which tasks serve and learns theirs,
// without an agent or a state directory. Benchmarks run a thousand of them in one process.
package peertest

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"

	"satld/cluster/internal/peertraffic"
	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/traffic"
)

// Worker describes a worker. All fields are required.
type Worker struct {
	Security *ca.SecurityConfig
	Listener net.Listener // at the address that the node advertises
	Manager  string       // the address that gets its reports
	// Directories are the managers whose directory it reads. It reads none while there are none.
	Directories remotes.Remotes
	Table       *traffic.Table
	Settings    peers.Settings
	Log         *slog.Logger
}

// Run answers and calls other nodes until ctx is done.
func (w Worker) Run(ctx context.Context) error {
	self, addr := w.Security.ClientTLSCreds.NodeID(), w.Listener.Addr().String()
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	empty := store.NewMemoryStore(nil)
	defer empty.Close()
	conns := rpc.NewConns(w.Security)
	defer conns.Close()
	calls := &rpc.Router{
		Access: &rpc.Access{Sec: w.Security, Store: empty, Advertise: addr},
		Conns:  conns, Sockets: rpc.HostSockets{}, Remotes: w.Directories, Handlers: make(map[string]rpc.Call),
	}
	exchange := peertraffic.New(peertraffic.Config{
		Self: self, Host: host, Table: w.Table, Reports: peers.NewReportSequence(swarmid.NewID()), Settings: w.Settings,
		Conns: conns, Sockets: calls.Sockets, Remotes: w.Directories, Managers: func() []string { return []string{w.Manager} }, Store: empty, Log: w.Log,
	})
	exchange.Register(calls.Handlers)
	nodeAPI := rpc.NewHTTP(self, conns, func(string) (string, error) { return "", errdefs.ErrNotFound }, http.NotFoundHandler(), w.Log)
	defer nodeAPI.Close()
	servers := rpc.NewServers(calls, nil, nodeAPI, rpc.AppliedIndex{}, w.Log)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return servers.Run(ctx, w.Listener) })
	g.Go(func() error { return exchange.Run(ctx, nil) })
	return g.Wait()
}
