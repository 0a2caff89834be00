// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"satld/internal/util/loop"
)

const (
	image = "app:1"
	// clients is how many requests that create services are open at a time.
	clients = 8
	// pollInterval is the pause between two questions to a manager.
	pollInterval = 100 * time.Millisecond
)

// manager is the only manager of a cluster. It runs no tasks.
type manager interface {
	invitation() invitation
	process() process
	// create creates the i-th service.
	create(ctx context.Context, i, replicas int) error
	// running returns how many tasks the store has as RUNNING.
	running(ctx context.Context) (int, error)
	// record saves profiles until stop is called, if that was asked for.
	record(ctx context.Context, name string) (stop func())
}

// invitation is what a worker needs to join.
type invitation struct{ addr, token string }

func serviceName(i int) string { return fmt.Sprint("service", i) }

// deploy creates the services, and waits until the store has all their tasks as RUNNING.
func deploy(ctx context.Context, m manager, f *fleet, w work) error {
	g, creating := errgroup.WithContext(ctx)
	g.SetLimit(clients)
	for i := range w.services {
		g.Go(func() error { return m.create(creating, i, w.replicas) })
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("create the services: %w", err)
	}
	for loop.Sleep(ctx, pollInterval) {
		if int(f.started.Load()) < w.tasks() {
			continue // counting costs a manager time, so ask only when it may be done
		}
		if n, err := m.running(ctx); err != nil || n >= w.tasks() {
			return err
		}
	}
	return context.Cause(ctx)
}

// process is the ID of a process.
type process int

// cpu returns the CPU time that the process has used so far, without its children.
func (p process) cpu() (time.Duration, error) {
	proc, err := procfs.NewProc(int(p))
	if err != nil {
		return 0, err
	}
	stat, err := proc.Stat()
	return time.Duration(stat.CPUTime() * float64(time.Second)), err
}

// peak returns the most resident memory that the process has had, in MiB.
func (p process) peak() (float64, error) {
	proc, err := procfs.NewProc(int(p))
	if err != nil {
		return 0, err
	}
	status, err := proc.NewStatus()
	return float64(status.VmHWM) / (1 << 20), err
}

// cpuDuring returns the CPU time that the process uses while f runs.
func (p process) cpuDuring(f func() error) (time.Duration, error) {
	before, err := p.cpu()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := p.cpu()
	return after - before, err
}
