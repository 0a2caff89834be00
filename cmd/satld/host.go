// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"satld/api"
	"satld/image"
	"satld/internal/host/dnssockets"
	"satld/internal/host/registries"
	"satld/jail"
	"satld/network"
	"satld/pf"
	"satld/traffic"
	"satld/traffic/forward"
)

// host holds what satld manages on this machine: the container runtime, images,
// networks and the packet filter, with the state directory locked. The daemon and
// `satld cleanup` open it.
type host struct {
	unlock     func()
	runtime    *jail.Manager
	images     *image.Store
	registries *registries.Client
	networks   *network.Manager
	redirect   traffic.Redirector
	serving    *withForwarder // the same; nil if --redirect serves no ports
}

type redirectorFunc func(context.Context, Config, *network.Manager, *slog.Logger) (traffic.Redirector, error)

// openHost locks the state directory and opens the parts in the order of their
// dependencies. It changes nothing that runs, except to close forwarded ports that --redirect no longer serves.
func openHost(ctx context.Context, cfg Config, log *slog.Logger, openRedirector redirectorFunc) (_ *host, err error) {
	h := new(host)
	defer func() {
		if err != nil {
			err = errors.Join(err, h.close())
		}
	}()
	if err = cfg.mountState(ctx, log); err != nil {
		return nil, err
	}
	if err = cfg.checkUpgrade(ctx); err != nil {
		return nil, err
	}
	if h.unlock, err = openState(ctx, cfg.StateDir, log); err != nil {
		return nil, err
	}
	// Check the runtime before the first interface is created.
	if err = jail.CheckRuntime(cfg.Runtime); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	networks := cfg.networks(log)
	networks.JailHelper = []string{self, dnssockets.JailCommand}
	if h.networks, err = network.Open(ctx, networks); err != nil {
		return nil, err
	}
	registrySettings, err := cfg.registries()
	if err != nil {
		return nil, err
	}
	h.registries = registries.New(registrySettings)
	if h.images, err = image.Open(image.Config{StateDir: cfg.StateDir, ZFSRoot: cfg.ZFSRoot, Registries: h.registries, Logger: log}); err != nil {
		return nil, err
	}
	if h.redirect, err = openRedirector(ctx, cfg, h.networks, log); err != nil {
		return nil, err
	}
	if h.runtime, err = jail.Open(ctx, jail.Config{StateDir: cfg.StateDir, RuntimePath: cfg.Runtime, CgroupParent: cfg.CgroupParent, Logger: log}); err != nil {
		return nil, err
	}
	if h.serving, _ = h.redirect.(*withForwarder); h.serving != nil {
		h.serving.forwarder.UseShims(h.runtime)
	} else if err := forward.Release(ctx, h.runtime); err != nil {
		log.Warn("ports of a daemon with another --redirect may still be open", "err", err)
	}
	return h, nil
}

// close releases the parts and the lock. Containers keep running.
func (h *host) close() error {
	var err error
	if h.runtime != nil {
		err = errors.Join(err, h.runtime.Close())
	}
	if h.images != nil {
		err = errors.Join(err, h.images.Close())
	}
	if h.networks != nil {
		err = errors.Join(err, h.networks.Close())
	}
	if h.unlock != nil {
		h.unlock()
	}
	return err
}

// trafficStatus returns the problems with published ports, or "".
func (h *host) trafficStatus(table *traffic.Table) string {
	var problems []string
	if err := table.Health(); err != nil {
		problems = append(problems, err.Error())
	}
	if r := h.serving; r != nil {
		problems = append(problems, r.forwarder.Warnings()...)
	}
	return strings.Join(problems, "; ")
}

// filterProblem returns why pf ignores satld's rules or blocks published ports, or "". On Linux, drops reports other firewalls.
func (h *host) filterProblem() string {
	if filter := h.pf(); filter != nil {
		return filter.Problem()
	}
	return ""
}

// drops returns the value of hostdrops.Label.
func (h *host) drops() string {
	if h.serving == nil || h.serving.others == nil {
		return ""
	}
	return h.serving.others.Label()
}

// forwarder returns nil if --redirect serves no ports.
func (h *host) forwarder() traffic.Forwarder {
	if h.serving == nil {
		return nil
	}
	return h.serving.forwarder
}

// filterProblemChanged returns a channel that gets a value after filterProblem or drops has changed.
func (h *host) filterProblemChanged() <-chan struct{} {
	if filter := h.pf(); filter != nil {
		return filter.ProblemChanged()
	}
	if r := h.serving; r != nil && r.others != nil {
		return r.others.Changed()
	}
	return nil
}

// ruleset returns nil unless pf.conf has a say in the published ports.
func (h *host) ruleset() api.Ruleset {
	if filter := h.pf(); filter != nil {
		return filter
	}
	return nil
}

// pf returns nil unless pf redirects the published ports.
func (h *host) pf() (filter *pf.Redirector) {
	if r := h.serving; r != nil {
		filter, _ = r.packetFilter.(*pf.Redirector)
	}
	return filter
}
