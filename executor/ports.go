// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"satld/executor/internal/listening"
	"satld/healthcheck"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/network"
	"satld/traffic/redirect"
	"satld/traffic/resolver"
)

// The time before a task's published ports are compared with its sockets. It doubles, because on FreeBSD
// each comparison runs netstat(1).
const (
	firstPortCheck  = 2 * time.Second
	closedPortCheck = 15 * time.Second // the longest while no port is open
	openPortCheck   = time.Minute
)

// servesPorts reports whether clients of published ports may be sent to a task.
func servesPorts(r Record) bool {
	return r.TaskID != "" && len(r.Ports) > 0 && r.Phase.Passed() && !r.Phase.Stops()
}

// watchPorts keeps Record.Closed up to date until ctx ends.
func (r *run) watchPorts(ctx context.Context) {
	rec := r.c.record()
	var probed []uint16
	for _, s := range rec.Probing().All() {
		if s.Kind.Connects() && s.Action != healthcheck.None {
			probed = append(probed, s.Port)
		}
	}
	// A probe that passes shows that its port is open, unless it may connect over IPv6.
	dual := slices.ContainsFunc(r.networks.Attachments(rec.RuntimeID()), func(a network.Attachment) bool { return a.Addr6.IsValid() })
	if !dual && !slices.ContainsFunc(rec.Ports, func(p redirect.Port) bool { return p.Proto != "tcp" || !slices.Contains(probed, p.Target) }) {
		return
	}
	udp := slices.ContainsFunc(rec.Ports, func(p redirect.Port) bool { return p.Proto == "udp" })
	for wait, longest := firstPortCheck, openPortCheck; loop.Sleep(ctx, wait); wait = min(2*wait, longest) {
		var closed *condition.Ports
		err := withTimeout(ctx, sampleTimeout, func(ctx context.Context) error {
			servers, err := r.probes.servers(ctx, rec, udp)
			closed = listening.Compare(rec.Ports, probed, servers)
			return err
		})
		if errors.Is(err, errors.ErrUnsupported) {
			return
		} else if err != nil {
			r.log.with(rec).Debug("cannot list ports of task", "err", err) // it may have just ended
			continue
		}
		before := r.c.record().Closed
		if longest = openPortCheck; closed != nil {
			if closed.Since = time.Now().UTC(); before != nil && before.Some == closed.Some {
				closed.Since = before.Since
			}
			if !closed.Some || before == nil {
				longest = closedPortCheck
			}
		}
		if !reflect.DeepEqual(closed, before) && ctx.Err() == nil {
			r.records.updateAsync(r.c, func(rec *Record) { rec.Closed = closed })
		}
	}
}

// servers returns the sockets on which a container's own processes accept clients.
func (p *probes) servers(ctx context.Context, rec Record, udp bool) ([]sockets.Server, error) {
	all, err := optional[serverLister](p.networks).Servers(ctx, rec.RuntimeID(), udp)
	return slices.DeleteFunc(all, func(s sockets.Server) bool { return s.Addr.Addr() == resolver.Addr }), err
}

// listening returns the TCP ports on which others can reach a container. Unlike servers, it starts no process on FreeBSD.
func (p *probes) listening(rec Record) ([]uint16, error) {
	ports, err := p.sampler.Ports(rec.RuntimeID())
	if err != nil {
		return nil, err
	}
	listening, err := ports.Listening(nil)
	return listening, errors.Join(err, ports.Close())
}

// publishedTCP returns the targets of a container's published TCP ports.
func publishedTCP(rec Record) (targets []uint16) {
	for _, port := range rec.Ports {
		if port.Proto == "tcp" {
			targets = append(targets, port.Target)
		}
	}
	return targets
}
