// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/gateway/proxy"
	"satld/internal/host/fdmsg"
	"satld/internal/util/loop"
)

const (
	// nobody is the ID of that user and its group on Linux and FreeBSD.
	nobody = 65534
	// stopLimit is how long a gateway without routes waits for its last requests.
	stopLimit = 10 * time.Second
	// maxConnections bounds the connections of clients, which take about 50 KiB each.
	maxConnections = 20_000
	// gcPercent trades memory for time. The heap is small, and at Go's default a busy gateway collects it many times a second.
	gcPercent = 400
)

// Main runs the gateway's process until a daemon has it exit, or ctx is done.
func Main(ctx context.Context) error {
	if err := dropRoot(); err != nil {
		return fmt.Errorf("give up root: %w", err)
	}
	debug.SetGCPercent(gcPercent)
	file := os.NewFile(controlFD, "control")
	l, err := net.FileListener(file)
	if err != nil {
		return fmt.Errorf("only the daemon can start the gateway: %w", err)
	}
	defer l.Close()
	file.Close()
	control, ok := l.(*net.UnixListener)
	if !ok {
		return errors.New("only the daemon can start the gateway")
	}
	debug.FreeOSMemory() // what only the start needed
	return serve(ctx, control)
}

func dropRoot() error {
	if os.Geteuid() != 0 {
		return nil
	}
	if err := syscall.Setgroups(nil); err != nil {
		return err
	}
	if err := syscall.Setgid(nobody); err != nil {
		return err
	}
	return syscall.Setuid(nobody)
}

// process is the state of a gateway.
type process struct {
	ctx  context.Context
	exit func(error) // with nil if all is well

	mu      sync.Mutex
	setup   setup
	sockets []int // for the next daemon
	stage   stage
	proxy   *proxy.Proxy // nil before the first order
	server  *proxy.Server
}

// serve carries out the orders of daemons.
func serve(ctx context.Context, control *net.UnixListener) error {
	ended := make(chan error, 1)
	p := &process{ctx: ctx, exit: func(err error) {
		select {
		case ended <- err:
		default:
		}
	}}
	defer time.AfterFunc(2*startLimit, p.exitIfUnused).Stop()
	go func() {
		for {
			c, err := control.AcceptUnix()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil { // it has run out of descriptors, and its clients still need it
				loop.Sleep(ctx, time.Second)
				continue
			}
			go p.follow(c)
		}
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return nil
	}
}

// exitIfUnused ends a gateway whose daemon has given up before the first order.
func (p *process) exitIfUnused() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.proxy == nil {
		p.exit(nil)
	}
}

// follow carries out the orders of one daemon until that is gone.
func (p *process) follow(c *net.UnixConn) {
	defer c.Close()
	_ = p.greet(c) // a daemon that has hung up may have left an order
	for {
		o, sockets, err := receive[order](c)
		if err != nil {
			return
		}
		if err := p.carryOut(o, sockets); err != nil {
			p.exit(err)
			return
		}
		if fdmsg.Send(c, fdmsg.Message{}) != nil {
			return
		}
	}
}

func (p *process) greet(c *net.UnixConn) error {
	p.mu.Lock()
	h := hello{PID: os.Getpid(), Setup: p.setup, Stage: p.stage}
	if p.proxy != nil {
		h.Table = p.proxy.Table()
	}
	sockets := slices.Clone(p.sockets)
	p.mu.Unlock()
	return send(c, h, sockets)
}

func (p *process) carryOut(o order, sockets []int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.Setup != nil {
		return p.begin(*o.Setup, sockets, o.Change)
	}
	if p.proxy == nil { // the daemon that started it has died
		p.exit(nil)
		return nil
	}
	p.proxy.Apply(o.Change)
	if o.Stage > p.stage {
		p.advance(o.Stage)
	}
	return nil
}

// begin starts to serve a table.
func (p *process) begin(s setup, sockets []int, table proxy.Table) error {
	if len(sockets) != len(s.Listeners) {
		return fmt.Errorf("got %d sockets for %d addresses", len(sockets), len(s.Listeners))
	}
	limit, err := connectionLimit()
	if err != nil {
		return err
	}
	cfg := proxy.Config{Trusted: s.Trusted, Log: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	if i := slices.IndexFunc(s.Listeners, func(l listener) bool { return l.TLS }); i >= 0 {
		cfg.HTTPSPort = s.Listeners[i].Addr.Port()
	}
	p.setup, p.sockets, p.proxy = s, sockets, proxy.New(cfg)
	p.proxy.Apply(table)
	p.server = proxy.NewServer(p.proxy, limit)
	for i, socket := range sockets {
		l, err := listenerOf(socket)
		if err != nil {
			return fmt.Errorf("accept on %s: %w", s.Listeners[i].Addr, err)
		}
		p.server.Serve(l, s.Listeners[i].TLS, p.exit)
	}
	return nil
}

// connectionLimit leaves a descriptor for each connection's task, and some more for the streams of HTTP/2.
func connectionLimit() (int, error) {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		return 0, fmt.Errorf("read the limit of open files: %w", err)
	}
	return int(min(files.Cur/3, maxConnections)), nil
}

func listenerOf(socket int) (net.Listener, error) {
	fd, err := duplicate(socket)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "listener")
	defer file.Close()
	return net.FileListener(file)
}

// advance begins a later stage. The sockets are closed when it returns.
func (p *process) advance(next stage) {
	p.stage = next
	p.server.Retire()
	closeSockets(p.sockets)
	p.sockets = nil
	go func() {
		ctx := p.ctx
		if next == stopping {
			limited, cancel := context.WithTimeout(ctx, stopLimit)
			defer cancel()
			ctx = limited
			p.server.Shutdown(ctx)
		}
		p.server.Wait(ctx)
		p.exit(nil)
	}()
}
