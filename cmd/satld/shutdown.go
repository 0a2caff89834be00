// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"satld/api/satl"
	"satld/cmd/satld/internal/shutdownview"
	"satld/internal/host/porthealth"
	"satld/internal/model/reason"
	"satld/internal/model/shutdown"
	"satld/internal/util/loop"
	"satld/pf"
	"satld/traffic/redirect"
)

// Flags of the shutdown.
const (
	timeoutFlag = "shutdown-timeout"
	noticeFlag  = "shutdown-notice"
)

func (c Config) checkShutdown() error {
	switch {
	case time.Duration(c.ShutdownTimeout) < shutdown.MinTimeout:
		return invalid(timeoutFlag, c.ShutdownTimeout.String(), fmt.Sprintf("must be %v or more", shutdown.MinTimeout))
	case c.ShutdownNotice < 0:
		return invalid(noticeFlag, c.ShutdownNotice.String(), "must be 0s or more")
	}
	return nil
}

// shutdownCommand is `satld shutdown`.
func shutdownCommand(cfg Config, _, stderr io.Writer) error {
	if err := ping(cfg.Socket); err != nil { // the request itself has no time limit
		return err
	}
	signal.Ignore(syscall.SIGPIPE) // the init system must wait for the end, even if its log has stopped
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	ended := loop.Go(func() { err = requestShutdown(cfg) })
	if !shutdownview.Show(ctx, stderr, socketClient(cfg.Socket, pingTimeout), ended) {
		return errors.New("the wait was interrupted, and the shutdown continues in the daemon")
	}
	if err == nil {
		fmt.Fprintln(stderr, "this node is shut down: the machine can be stopped")
	}
	return err
}

// requestShutdown returns when the daemon has shut its node down. Flags on the command line override the daemon's.
func requestShutdown(cfg Config) error {
	query := url.Values{}
	if cfg.file.overridden(timeoutFlag) {
		query.Set("timeout", cfg.ShutdownTimeout.String())
	}
	if cfg.file.overridden(noticeFlag) {
		query.Set("notice", cfg.ShutdownNotice.String())
	}
	if err := post(cfg.Socket, "/satl/v1/shutdown?"+query.Encode()); err != nil {
		return fmt.Errorf("shut down the node: %w", err)
	}
	return nil
}

func (c Config) shutdownLimits() *shutdown.Limits {
	return &shutdown.Limits{Timeout: time.Duration(c.ShutdownTimeout), Notice: time.Duration(c.ShutdownNotice)}
}

// shutDown serves `satld shutdown`.
func (d *daemon) shutDown(ctx context.Context, r shutdown.Request) error {
	limits := *d.shutdownLimits.Load()
	if !d.servesApps.Load() && !d.ports.Asked() { // no load balancer can see the 503
		limits.Notice = 0
	}
	if r.Timeout != nil {
		limits.Timeout = *r.Timeout
	}
	if r.Notice != nil {
		limits.Notice = *r.Notice
	}
	if err := d.systemd.extend(ctx, limits.Timeout+10*time.Second); err != nil {
		d.log.Warn("cannot ask systemd for time to shut down", "err", err)
	}
	return d.shutdown.Run(ctx, limits)
}

// shutdownSteps has the names of the stages in the API.
var shutdownSteps = map[shutdown.Stage]satl.ShutdownStep{
	shutdown.NotBegun: satl.ShutdownNone, shutdown.Successors: satl.ShutdownSuccessors, shutdown.Notice: satl.ShutdownNotice,
	shutdown.Stopping: satl.ShutdownStopping, shutdown.Connections: satl.ShutdownConnections, shutdown.Ended: satl.ShutdownEnded,
}

// shutdownProgress says what the shutdown waits for.
func (d *daemon) shutdownProgress() satl.ShutdownProgress {
	step := d.shutdown.Step()
	p := satl.ShutdownProgress{Step: shutdownSteps[step.Stage]}
	if step.Stage == shutdown.NotBegun {
		return p
	}
	p.Elapsed, p.Limit = time.Since(step.Since), max(step.Until.Sub(step.Since), 0)
	for _, c := range d.exec.List() {
		if c.State.Live() {
			p.Containers = append(p.Containers, strings.TrimSuffix(c.Name, "."+c.TaskID))
		}
	}
	slices.Sort(p.Containers)
	return p
}

// pools returns those that the packet filter was last given.
func (d *daemon) pools() []redirect.Pool {
	if r := d.host.serving; r != nil {
		if pools := r.pools.Load(); pools != nil {
			return *pools
		}
	}
	return nil
}

// portEndpoints implements porthealth.Checker.Endpoints.
func (d *daemon) portEndpoints(p porthealth.Port) (endpoints []netip.AddrPort, current bool) {
	current = d.traffic.Written() && reason.FilterWorks(d.host.filterProblem())
	for _, pool := range d.pools() {
		onAddress := !p.Addr.IsValid() || p.Addr == pool.HostIP
		if onAddress && pool.Published == p.Number && pool.Proto == p.Proto && len(pool.Endpoints) > 0 { // IPv4 comes first
			return pool.Endpoints, current
		}
	}
	if endpoints, ok := d.gateway.Endpoints(p.Number); ok && p.Proto == "tcp" {
		return endpoints, true
	}
	return nil, current
}

// openConnections counts the TCP connections through published ports.
func (d *daemon) openConnections(ctx context.Context) (int, error) {
	pools := d.pools()
	if len(pools) == 0 {
		return 0, nil
	}
	local, err := pf.HostAddrs()
	if err != nil {
		return 0, fmt.Errorf("list addresses of the host: %w", err)
	}
	return d.host.serving.Established(ctx, func(c redirect.Connection) bool { return c.Through(pools, local) })
}
