// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"satld/executor/internal/listening"
	"satld/executor/internal/record"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/network"
	"satld/traffic/redirect"
	"satld/traffic/resolver"
)

// The time before a task's published ports are compared with its sockets. It grows, because on FreeBSD
// each comparison runs netstat(1).
const (
	firstPortCheck  = 2 * time.Second
	closedPortCheck = 15 * time.Second // the longest while no port is open
	openPortCheck   = time.Minute

	// With the preset, traffic waits for a closed port to open. So the pause is a share of the time that it has taken so far.
	quickPortCheck = 50 * time.Millisecond
	portCheckShare = 10
)

// servesPorts reports whether clients of published ports may be sent to a task.
func servesPorts(r Record) bool {
	return r.TaskID != "" && len(r.Ports) > 0 && r.Phase.Passed() && !r.Phase.Stops()
}

// watchPorts keeps Record.Closed up to date until ctx ends.
func (r *run) watchPorts(ctx context.Context) {
	rec, begun := r.c.record(), time.Now()
	// A probe that passes shows that its port is open, unless it may connect over IPv6.
	dual := slices.ContainsFunc(r.networks.Attachments(rec.RuntimeID()), func(a network.Attachment) bool { return a.Addr6.IsValid() })
	if !dual && !rec.HasUnprobedPort() {
		return
	}
	wait := firstPortCheck
	if rec.Preset {
		wait = 0
	}
	for loop.Sleep(ctx, wait) {
		closed, err := r.comparePorts(ctx, rec)
		if errors.Is(err, errors.ErrUnsupported) {
			r.recordPorts(ctx, record.SocketsUnreadable, nil)
			return
		}
		longest, age := openPortCheck, time.Since(begun)
		if closed != nil && (!closed.Some || r.c.record().Closed == nil) {
			longest = closedPortCheck
		}
		if wait = min(max(2*wait, firstPortCheck), longest); rec.Preset && closed != nil {
			wait = min(max(age/portCheckShare, quickPortCheck), longest)
		}
		mayBeStarting := closed != nil && !closed.Some && age < firstPortCheck
		if err != nil {
			r.log.with(rec).Debug("cannot list ports of task", "err", err) // it may have just ended
		} else if !mayBeStarting {
			r.recordPorts(ctx, record.SocketsCompared, closed)
		}
	}
}

// comparePorts returns the published ports of a task that are closed, or nil.
func (r *run) comparePorts(ctx context.Context, rec Record) (*condition.Ports, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	servers, err := r.probes.servers(ctx, rec, slices.ContainsFunc(rec.Ports, func(p redirect.Port) bool { return p.Proto == "udp" }))
	if err != nil {
		return nil, err
	}
	return listening.Compare(rec.Ports, rec.ProbedPorts(), servers), nil
}

// recordPorts records and publishes the result of a comparison, if it is new.
func (r *run) recordPorts(ctx context.Context, known record.Sockets, closed *condition.Ports) {
	before := r.c.record()
	if closed != nil {
		if closed.Since = time.Now().UTC(); before.Closed != nil && before.Closed.Some == closed.Some {
			closed.Since = before.Closed.Since
		}
	}
	if known == before.Sockets && reflect.DeepEqual(closed, before.Closed) || ctx.Err() != nil {
		return
	}
	r.records.updateAsync(r.c, func(rec *Record) { rec.Sockets, rec.Closed = known, closed })
	if before.Preset {
		r.backends.updateStanding(ctx, r.c)
	}
}

// servers returns the sockets on which a container's own processes accept clients.
func (p *probes) servers(ctx context.Context, rec Record, udp bool) ([]sockets.Server, error) {
	all, err := p.networks.Servers(ctx, rec.RuntimeID(), udp)
	return slices.DeleteFunc(all, func(s sockets.Server) bool { return s.Addr.Addr() == resolver.Addr }), err
}

// listening returns the TCP ports on which others can reach a container. Unlike servers, it starts no process on FreeBSD.
func (p *probes) listening(rec Record) ([]uint16, error) {
	ports, err := p.networks.Ports(rec.RuntimeID())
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
