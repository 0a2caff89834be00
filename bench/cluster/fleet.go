// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"
	"github.com/moby/swarmkit/v2/remotes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"satld/cluster/peers"
	"satld/cluster/peertest"
	"satld/internal/util/loop"
	"satld/swarmspec"
	"satld/traffic"
)

// joining is how many workers join at a time.
const joining = 64

// fleet is the workers of a cluster.
type fleet struct {
	// observe is how workers watch other nodes. It is nil for bare SwarmKit, whose workers have only an agent.
	observe *peers.Settings
	workers []*worker
	first   int          // the number of the first worker in the cluster
	started atomic.Int64 // tasks
	failed  atomic.Int64 // sessions

	ctx     context.Context // of the workers; ends with the error of one that fails
	stop    context.CancelCauseFunc
	running sync.WaitGroup
}

// worker is a simulated node.
type worker struct {
	directories remotes.Remotes // the managers whose directory it reads
	table       *traffic.Table
	filter      recorder
}

// join connects workers to a manager. They run until ctx is done or close is called, which the caller must do
// even after an error.
func (f *fleet) join(ctx context.Context, to invitation, w work) error {
	if err := f.register(ctx, to, w); err != nil || f.observe == nil {
		return err
	}
	return f.follow(to.addr, w.limit)
}

// register is join without follow.
func (f *fleet) register(ctx context.Context, to invitation, w work) error {
	f.ctx, f.stop = context.WithCancelCause(ctx)
	ctx, cancel := context.WithTimeout(f.ctx, w.limit)
	defer cancel()
	token, err := ca.ParseJoinToken(to.token)
	if err != nil {
		return err
	}
	broker := connectionbroker.New(remotes.NewRemotes(api.Peer{Addr: to.addr}))
	root, err := ca.GetRemoteCA(ctx, token.RootDigest, broker)
	if err != nil {
		return fmt.Errorf("get the root certificate: %w", err)
	}
	var joined atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(joining)
	f.workers = make([]*worker, w.nodes)
	for i := range f.workers {
		f.workers[i] = &worker{directories: remotes.NewRemotes()}
		g.Go(func() error {
			key, issuer, err := root.RequestAndSaveNewCertificates(ctx, unsaved{}, ca.CertificateRequestConfig{Token: to.token, ConnBroker: broker})
			if err != nil {
				return err
			}
			sec, release, err := ca.NewSecurityConfig(&root, nil, key, issuer)
			if err != nil {
				return err
			}
			context.AfterFunc(f.ctx, func() { _ = release() })
			if err := f.start(ctx, i, sec, to.addr); err != nil {
				return err
			}
			joined.Add(1)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("%d of %d workers have joined: %w", joined.Load(), w.nodes, err)
	}
	return nil
}

// follow makes the workers read a manager's directory, and waits until all have it. They begin only when
// all have joined, because each join would be sent to all others.
func (f *fleet) follow(manager string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(f.ctx, limit)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(joining)
	for _, w := range f.workers {
		g.Go(func() error {
			w.directories.Observe(api.Peer{Addr: manager}, remotes.DefaultObservationWeight)
			for !w.table.Availability("", "").Complete {
				if !loop.Sleep(ctx, pollInterval) {
					return fmt.Errorf("read the directory: %w", context.Cause(ctx))
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// unsaved is a ca.KeyWriter for keys that are needed only in memory. A request for a certificate calls only Write.
type unsaved struct{ ca.KeyWriter }

func (unsaved) Write(_, _ []byte, _ *ca.KEKData) error { return nil }

// start runs the i-th worker, and waits until the manager has registered it.
func (f *fleet) start(ctx context.Context, i int, sec *ca.SecurityConfig, manager string) error {
	conn, err := grpc.NewClient("passthrough:///"+manager, grpc.WithTransportCredentials(sec.ClientTLSCreds), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	context.AfterFunc(f.ctx, func() { conn.Close() })
	w := f.workers[i]
	i += f.first
	a := &agent{
		conn: conn, description: describe(fmt.Sprint("worker", i)), registered: make(chan struct{}),
		start: func(ctx context.Context, t *api.Task) error {
			if err := w.serve(ctx, t); err != nil {
				return err
			}
			f.started.Add(1)
			return nil
		},
		failed: func(err error) {
			if f.failed.Add(1) == 1 {
				log.Printf("the first session that failed: %v", err)
			}
		},
	}
	if f.observe != nil {
		l, err := net.Listen("tcp", netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(i / 250), byte(1 + i%250)}), 0).String())
		if err != nil {
			return err
		}
		a.description.Engine.Labels[swarmspec.AddrLabel] = l.Addr().String()
		a.description.Engine.Labels[swarmspec.FixedAddressesLabel] = "true"
		a.description.Engine.Labels[swarmspec.DefaultsLabel] = "true"
		logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
		w.table = traffic.New(traffic.Config{Redirector: &w.filter, Logger: logger})
		w.table.Settled()
		f.run(w.table.Run)
		f.run(peertest.Worker{Security: sec, Listener: l, Manager: manager, Directories: w.directories, Table: w.table, Settings: *f.observe, Log: logger}.Run)
	}
	f.running.Go(func() { a.run(f.ctx) })
	select {
	case <-a.registered:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run runs a part of a worker, whose failure ends all workers.
func (f *fleet) run(part func(context.Context) error) {
	f.running.Go(func() {
		if err := part(f.ctx); err != nil {
			f.stop(err)
		}
	})
}

func (f *fleet) close() {
	f.stop(nil)
	f.running.Wait()
}

// serve puts a task into traffic, as the executor does after its first probe.
func (w *worker) serve(ctx context.Context, t *api.Task) error {
	if w.table == nil {
		return nil
	}
	b, _ := swarmspec.RemoteBackend(t) // the node reports it even if no other one can reach it
	b.Serving, b.Process = true, true
	return w.table.Put(ctx, b)
}
