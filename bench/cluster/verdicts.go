// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/prometheus/procfs"

	"satld/internal/util/loop"
)

const (
	// verdictPause separates a verdict from the work that the one before it caused.
	verdictPause = 50 * time.Millisecond
	// crewSize is the most workers in one process.
	crewSize = 10
	// workerRestTime is how long the workers are measured at rest: three rounds of polls by default.
	workerRestTime = 15 * time.Second
)

// crews are the workers of a cluster, in several processes.
type crews []*crewProcess

// measureVerdicts withdraws tasks of one worker after the other, and prints how long it takes until no pool has them.
func measureVerdicts(ctx context.Context, daemon *satld, w work, rounds int, poll time.Duration) error {
	if w.tasks() < w.nodes {
		return errors.New("want at least as many tasks as nodes")
	}
	var all crews
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for _, c := range all {
			_ = c.cmd.Wait() // it was killed
		}
	}()
	for first := 0; first < w.nodes; first += crewSize {
		c, err := startCrew(ctx)
		if err != nil {
			return err
		}
		all = append(all, c)
		to := daemon.invitation()
		if err := c.Call("Crew.Join", Joining{to.addr, to.token, first, min(crewSize, w.nodes-first), poll, w.limit}, nil); err != nil {
			return err
		}
	}
	begun := time.Now()
	if err := all.connect(ctx, daemon, w); err != nil {
		return err
	}
	log.Printf("all pools have all tasks after %.1f s; measuring the workers at rest", time.Since(begun).Seconds())
	loop.Sleep(ctx, settleTime)
	if err := all.measureRest(ctx, w, poll); err != nil {
		return err
	}

	log.Printf("measuring %d verdicts", rounds)
	defer daemon.record(ctx, "verdicts")()
	var took []time.Duration
	cpu, err := all.cpuDuring(func() error {
		for i, begun := 0, time.Now(); i < rounds && time.Since(begun) < w.limit; i++ {
			d, err := all.withdraw(ctx, i%w.nodes, i/w.nodes)
			if err != nil {
				return err
			}
			took = append(took, d)
		}
		return nil
	})
	if len(took) > 0 {
		ms := func(percent int) float64 { return percentile(took, percent).Seconds() * 1000 }
		fmt.Printf("%d of %d verdicts: median %.1f ms, 99 %% within %.1f ms, slowest %.1f ms (target: 99 %% within 100 ms)\n",
			len(took), rounds, ms(50), ms(99), ms(100))
	}
	if err != nil {
		return err
	}
	var failed int64
	for _, c := range all {
		var n int64
		if err := c.Call("Crew.FailedSessions", struct{}{}, &n); err != nil {
			return err
		}
		failed += n
	}
	fmt.Printf("meanwhile, CPU of the simulated workers: %.1f cpu-s; sessions that failed in the whole run: %d\n", cpu.Seconds(), failed)
	return nil
}

// connect creates the services, and waits until each worker polls all others and has all tasks in its pools.
// The crews begin one after the other: real nodes would not share their CPUs for this work.
func (all crews) connect(ctx context.Context, daemon *satld, w work) error {
	ctx, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	daemon.publish = true
	for i := range w.services {
		if err := daemon.create(ctx, i, w.replicas); err != nil {
			return fmt.Errorf("create the services: %w", err)
		}
	}
	for running := 0; running < w.tasks(); loop.Sleep(ctx, pollInterval) {
		var err error
		if running, err = daemon.running(ctx); err != nil {
			return fmt.Errorf("wait for the tasks: %w", err)
		}
	}
	for i, c := range all {
		if err := c.Call("Crew.Follow", daemon.invitation().addr, nil); err != nil {
			return err
		}
		if err := all.awaitConnections(ctx, min((i+1)*crewSize, w.nodes)*(w.nodes-1)); err != nil {
			return err
		}
	}
	_, err := await(all, "Crew.AwaitTasks", w.tasks())
	return err
}

// awaitConnections waits until the crews have as many open files as the ends of so many connections.
func (all crews) awaitConnections(ctx context.Context, connections int) error {
	for {
		open := 0
		for _, c := range all {
			proc, err := procfs.NewProc(c.cmd.Process.Pid)
			if err != nil {
				return err
			}
			n, err := proc.FileDescriptorsLen()
			if err != nil {
				return err
			}
			open += n
		}
		if open >= 2*connections {
			return nil
		}
		if !loop.Sleep(ctx, pollInterval) {
			return fmt.Errorf("the workers have %d open files, and their polls need %d: %w", open, 2*connections, ctx.Err())
		}
	}
}

// measureRest prints what the polls, pings and heartbeats cost.
func (all crews) measureRest(ctx context.Context, w work, poll time.Duration) error {
	cpu, err := all.cpuDuring(func() error {
		loop.Sleep(ctx, workerRestTime)
		return ctx.Err()
	})
	if err == nil {
		fmt.Printf("at rest, CPU of a worker that polls %d others every %v: %.2f %% of a core\n",
			w.nodes-1, poll, 100*cpu.Seconds()/workerRestTime.Seconds()/float64(w.nodes))
	}
	return err
}

// cpuDuring returns the CPU time that all crews use while f runs.
func (all crews) cpuDuring(f func() error) (time.Duration, error) {
	if len(all) == 0 {
		return 0, f()
	}
	var others time.Duration
	first, err := process(all[0].cmd.Process.Pid).cpuDuring(func() (err error) {
		others, err = all[1:].cpuDuring(f)
		return err
	})
	return first + others, err
}

// withdraw makes a task of a worker unhealthy, and healthy again. It returns the time until no pool had it.
func (all crews) withdraw(ctx context.Context, worker, task int) (time.Duration, error) {
	judge := func(healthy bool) (time.Duration, error) {
		var j Judged
		if err := all[worker/crewSize].Call("Crew.Judge", Verdict{worker % crewSize, task, healthy}, &j); err != nil {
			return 0, err
		}
		last, err := await(all, "Crew.AwaitVerdict", j)
		return last.Sub(j.At), err
	}
	loop.Sleep(ctx, verdictPause)
	took, err := judge(false)
	if err == nil {
		_, err = judge(true)
	}
	return took, err
}

// await calls a method of all crews that waits for their pools, and returns when the last ones were applied.
func await[T int | Judged](all crews, method string, condition T) (last time.Time, err error) {
	for _, c := range all {
		var at time.Time
		if err := c.Call(method, condition, &at); err != nil {
			return last, err
		}
		last = loop.Later(last, at)
	}
	return last, nil
}
