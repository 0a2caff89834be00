// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"satld/healthcheck/taskhealth"
	"satld/internal/host/activity"
	"satld/internal/host/dnssockets"
	"satld/internal/host/sockets"
	"satld/jail"
)

// vitalsTimeout limits a reading that delays a probe's result.
const vitalsTimeout = time.Second

// sampler reads what one run of a container listens on, and does.
type sampler struct {
	networks Networks
	runtime  jail.Runtime
	id       string
	host     bool // its sockets cannot be told from the host's
	log      *slog.Logger

	mu      sync.Mutex
	opened  bool          // or closed, or it cannot be opened
	watched sockets.Ports // stays open for taskhealth.WatchedPorts; may be nil
}

func (p *probes) newSampler(rec Record) *sampler {
	return &sampler{networks: p.networks, runtime: p.runtime, id: rec.RuntimeID(), host: rec.Host, log: p.log.with(rec)}
}

// Look implements taskhealth.Node.
func (s *sampler) Look(ctx context.Context, l taskhealth.Look) taskhealth.Sight {
	sight := s.sockets(ctx, l)
	if l.At == taskhealth.Activity || l.At == taskhealth.Vitals {
		sight.Activity = s.activity(ctx)
	}
	return sight
}

// activity returns the zero value if it cannot be read.
func (s *sampler) activity(ctx context.Context) activity.Sample {
	sample, err := s.runtime.Activity(ctx, s.id)
	if err != nil {
		s.log.Debug("cannot read activity of task", "err", err)
		return activity.Sample{}
	}
	return sample
}

func (s *sampler) sockets(ctx context.Context, l taskhealth.Look) taskhealth.Sight {
	if s.host {
		return taskhealth.Sight{}
	}
	sight, err := s.read(ctx, l)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		return taskhealth.Sight{}
	case err != nil:
		s.log.Debug("cannot list ports of task", "err", err) // it may have just ended
		return taskhealth.Sight{Reading: taskhealth.Failed}
	}
	sight.Reading = taskhealth.Read
	return sight
}

func (s *sampler) read(ctx context.Context, l taskhealth.Look) (sight taskhealth.Sight, err error) {
	switch l.At {
	case taskhealth.Activity: // it needs no sockets
	case taskhealth.Ports:
		sight.Ports, err = s.ports()
	case taskhealth.WatchedPorts:
		sight.Ports, err = s.watchedPorts(l.Expected)
	case taskhealth.Vitals:
		ctx, cancel := context.WithTimeout(ctx, vitalsTimeout)
		defer cancel()
		if sight.Servers, err = s.servers(ctx, false); err == nil {
			sight.Processes, err = s.runtime.Pids(ctx, s.id)
		}
	default:
		sight.Servers, err = s.servers(ctx, l.At == taskhealth.AllServers)
	}
	return sight, err
}

func (s *sampler) servers(ctx context.Context, udp bool) ([]sockets.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	all, err := s.networks.Servers(ctx, s.id, udp)
	return slices.DeleteFunc(all, func(s sockets.Server) bool { return s.Addr.Addr() == dnssockets.Addr }), err
}

func (s *sampler) ports() ([]uint16, error) {
	ports, err := s.networks.Ports(s.id)
	if err != nil {
		return nil, err
	}
	listening, err := ports.Listening(nil)
	return listening, errors.Join(err, ports.Close())
}

func (s *sampler) watchedPorts(expected []uint16) ([]uint16, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.opened {
		s.opened = true
		if ports, err := s.networks.Ports(s.id); err != nil {
			s.log.Warn("cannot watch the listening sockets of task: only its probe can eject it", "err", err)
		} else {
			s.watched = ports
		}
	}
	if s.watched == nil {
		return nil, errors.ErrUnsupported
	}
	return s.watched.Listening(expected)
}

// close frees what watchedPorts has opened.
func (s *sampler) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watched != nil {
		s.watched.Close()
	}
	s.opened, s.watched = true, nil
}
