// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"github.com/containerd/errdefs"

	"satld/build/steps"
	"satld/image"
	"satld/internal/host/registries"
	"satld/internal/model/events"
	"satld/jail"
)

// Config has what a Builder needs. All fields are required.
type Config struct {
	Images   *image.Store
	Runtime  jail.Runtime
	Networks steps.Networks
	Events   *events.Log
	Logger   *slog.Logger

	Registries *registries.Client // for caches
}

// Builder builds images. It is safe for concurrent use. The solver starts with the first build, so nodes
// that build nothing do not pay for it, and a failure to open its cache affects nothing else.
type Builder struct {
	cfg  Config
	ctx  context.Context //nolint:containedctx // of the solver, which outlives the request that starts it
	stop context.CancelFunc

	mu     sync.Mutex
	engine *engine // nil until it is needed
}

// New returns a Builder. If the last daemon was killed, New removes what its builds have left: their
// containers must be gone.
func New(cfg Config) *Builder {
	b := &Builder{cfg: cfg}
	b.ctx, b.stop = context.WithCancel(context.Background())
	if cfg.Images.BuildRoots().Unsynced() {
		if err := b.Ready(); err != nil {
			cfg.Logger.Error("cannot clean up after earlier builds; the next build retries", "err", err)
		}
	}
	return b
}

var errStopping = errdefs.ErrUnavailable.WithMessage("satld is stopping")

// Ready starts the solver and returns why it cannot start.
func (b *Builder) Ready() error {
	_, err := b.get()
	return err
}

func (b *Builder) get() (*engine, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return nil, errStopping
	}
	if b.engine == nil {
		e, err := openEngine(b.ctx, b.cfg)
		if err != nil {
			return nil, err
		}
		b.engine = e
	}
	return b.engine, nil
}

// ServeGRPC serves BuildKit's API on a connection until that or the Builder is closed. It returns at once.
func (b *Builder) ServeGRPC(conn net.Conn) {
	e, err := b.get()
	if err == nil {
		err = e.clients.Give(b.ctx, conn)
	}
	if err != nil { // Ready has said why, or satld stops
		conn.Close()
	}
}

// Close cancels all builds, waits until their containers are removed, and closes the cache.
func (b *Builder) Close() error {
	b.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.engine == nil {
		return nil
	}
	return b.engine.close()
}
