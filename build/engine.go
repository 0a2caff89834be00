// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/control"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/util/grpcerrors"
	"github.com/moby/buildkit/worker/base"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthapi "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"satld/build/layers"
	"satld/build/steps"
	"satld/internal/util/pipe"
)

// engine is the running solver with its cache.
type engine struct {
	Config
	control  *control.Controller
	sessions *session.Manager
	server   *http.Server // of BuildKit's API
	clients  *pipe.Listener
	stores   *stores
	steps    *steps.Executor
	worker   *worker
	uploads  *uploads
	reports  reports

	mu     sync.Mutex
	calls  sync.WaitGroup // of clients, and collections of garbage
	closed bool
}

// openEngine opens the build cache and returns an engine. The containers of earlier builds must be gone. If the
// cache cannot be opened, openEngine deletes it and begins a new one.
func openEngine(ctx context.Context, cfg Config) (*engine, error) {
	killed := cfg.Images.BuildRoots().Unsynced()
	dir, err := cfg.Images.BuildRoots().Begin()
	if err != nil {
		return nil, err
	}
	e, err := open(ctx, cfg, dir)
	if err == nil && killed {
		if err = e.dropContexts(context.WithoutCancel(ctx)); err != nil {
			err = errors.Join(err, e.close())
		}
	}
	if err != nil && ctx.Err() == nil {
		cfg.Logger.Error("cannot open build cache; beginning a new one", "err", err)
		if err := emptyDir(dir); err != nil {
			return nil, fmt.Errorf("deleting damaged build cache: %w", err)
		}
		e, err = open(ctx, cfg, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("opening builder: %w", err)
	}
	return e, nil
}

func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, f := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.Name())))
	}
	return err
}

func open(ctx context.Context, cfg Config, dir string) (_ *engine, err error) {
	e := &engine{Config: cfg, clients: pipe.New(), uploads: &uploads{}}
	if e.steps, err = steps.New(steps.Config{
		Runtime: cfg.Runtime, Networks: cfg.Networks, Dir: filepath.Join(dir, "steps"), Logger: cfg.Logger,
		UnmountHeld: cfg.Images.BuildRoots().UnmountHeld,
	}); err != nil {
		return nil, err
	}
	id, err := base.ID(dir)
	if err != nil {
		return nil, err
	}
	snapshots, err := layers.Open(ctx, dir, id, cfg.Images.BuildRoots(), cfg.Logger)
	if err != nil {
		return nil, err
	}
	if e.stores, err = openStores(ctx, dir, snapshots); err != nil {
		return nil, errors.Join(err, snapshots.Close())
	}
	if e.sessions, err = session.NewManager(); err == nil {
		e.control, err = e.newController(ctx, dir, id)
	}
	if err != nil {
		return nil, errors.Join(err, e.stores.Close())
	}
	e.collectWhenFull(ctx, dir)
	server := grpc.NewServer(
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(maxMessage),
		grpc.ChainUnaryInterceptor(e.countCall, grpcerrors.UnaryServerInterceptor),
		grpc.ChainStreamInterceptor(e.countStream, grpcerrors.StreamServerInterceptor),
	)
	e.control.Register(server)
	healthapi.RegisterHealthServer(server, health.NewServer())
	e.server = &http.Server{Handler: server, Protocols: &http.Protocols{}} //nolint:gosec // a build may be silent for hours
	e.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = e.server.Serve(e.clients) }() // until close
	return e, nil
}

// dial returns a client of the solver in this process.
func (e *engine) dial(ctx context.Context) (*client.Client, error) {
	c, err := client.New(ctx, "", client.WithContextDialer(e.clients.Dial))
	if err != nil {
		return nil, fmt.Errorf("connecting to the builder: %w", err)
	}
	return c, nil
}

// maxMessage is BuildKit's limit for messages in bytes.
const maxMessage = 16 << 20

func (e *engine) countCall(ctx context.Context, req any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (_ any, err error) {
	if !e.beginCall() {
		return nil, errStopping
	}
	defer e.calls.Done()
	defer e.recoverCall(info.FullMethod, &err)
	if err := checkDefinitions(req); err != nil {
		return nil, err
	}
	return h(ctx, req)
}

func (e *engine) countStream(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, h grpc.StreamHandler) (err error) {
	if !e.beginCall() {
		return errStopping
	}
	defer e.calls.Done()
	defer e.recoverCall(info.FullMethod, &err)
	return h(srv, s)
}

// recoverCall, when deferred, turns a panic of BuildKit into an error of the call.
func (e *engine) recoverCall(method string, err *error) {
	if cause := recover(); cause != nil {
		e.Logger.Error("BuildKit panicked", "method", method, "err", cause, "stack", string(debug.Stack()))
		*err = status.Error(codes.Internal, "internal error of the builder: see satld's log")
	}
}

// beginCall counts a call, for which close waits. It returns false after close.
func (e *engine) beginCall() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.calls.Add(1)
	}
	return !e.closed
}

// close cancels all builds, waits until their containers are removed, and closes the cache.
func (e *engine) close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	err := e.server.Close()
	e.calls.Wait()
	e.steps.Close()
	if err := errors.Join(err, e.control.Close(), e.stores.Close()); err != nil {
		return fmt.Errorf("closing build cache: %w", err)
	}
	return nil
}
