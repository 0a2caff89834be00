// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"text/tabwriter"
	"time"

	"satld/cluster/peers"
	"satld/internal/util/loop"
)

const (
	// settleTime lets the work that follows joins or starts end.
	settleTime = 5 * time.Second
	// restTime is how long a cluster at rest is measured by default. Go collects garbage at least that often, so
	// each periodic cost falls into it.
	restTime = 2 * time.Minute
	// bareRestTime is the limit of that for SwarmKit, which has no target: three rounds of heartbeats.
	bareRestTime = 15 * time.Second
	// answerLimit bounds a question to a manager that may be overloaded.
	answerLimit = 30 * time.Second
	listings    = 5
)

// figures are the measurements of one manager.
type figures struct {
	name            string
	running         int           // tasks, according to the manager; -1 if it did not answer
	started         int           // tasks, according to the workers
	took            time.Duration // from the first create until all ran, or the time limit
	cpu, workersCPU time.Duration // meanwhile
	peak            float64       // MiB
	failed          int           // sessions
	rest            float64       // CPU, in percent of one core; only if all ran
	list            time.Duration // median of counting the running tasks of all services; only if all ran
}

// compareTasks starts many tasks with SwarmKit, if it has a directory, and with satld.
func compareTasks(ctx context.Context, daemon *satld, dir string, w work) error {
	debug.SetGCPercent(200) // real workers would not take their CPU time from the manager
	var all []figures
	defer func() { printTasks(all, w) }()
	if dir != "" {
		bare, err := startSwarmKit(ctx, dir)
		if err != nil {
			return err
		}
		brief := w
		brief.rest = min(w.rest, bareRestTime)
		f, err := measureTasks(ctx, "SwarmKit", bare, new(fleet), brief)
		bare.close()
		if err != nil {
			return fmt.Errorf("SwarmKit: %w", err)
		}
		all = append(all, f)
		debug.FreeOSMemory()
	}
	// The workers do not watch each other: that would take a million connections, and none of them to the manager.
	f, err := measureTasks(ctx, "satld", daemon, &fleet{observe: new(peers.Settings{Interval: peers.DefaultSettings().Interval})}, w)
	if err != nil {
		return fmt.Errorf("satld: %w", err)
	}
	all = slices.Insert(all, 0, f)
	return nil
}

func measureTasks(ctx context.Context, name string, m manager, workers *fleet, w work) (f figures, err error) {
	defer workers.close()
	begun := time.Now()
	if err := workers.join(ctx, m.invitation(), w); err != nil {
		return f, err
	}
	log.Printf("%s: %d workers have joined in %.1f s", name, w.nodes, time.Since(begun).Seconds())
	ctx = workers.ctx
	loop.Sleep(ctx, settleTime)

	f.name = name
	log.Printf("%s: measuring the start of %d tasks", name, w.tasks())
	if err := f.measureStart(ctx, m, workers, w); err != nil {
		return f, err
	}
	log.Printf("%s: %d tasks run after %.1f s", name, f.running, f.took.Seconds())
	if f.running >= w.tasks() {
		log.Printf("%s: measuring the cluster at rest for %v", name, w.rest)
		err = f.measureRest(ctx, m, w.rest)
	}
	f.failed = int(workers.failed.Load())
	return f, err
}

// measureStart deploys the services. It is no error if the time runs out.
func (f *figures) measureStart(ctx context.Context, m manager, workers *fleet, w work) (err error) {
	defer m.record(ctx, "start")()
	limited, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	begun := time.Now()
	f.workersCPU, err = process(os.Getpid()).cpuDuring(func() (err error) {
		f.cpu, err = m.process().cpuDuring(func() error {
			if err := deploy(limited, m, workers, w); err != nil && time.Since(begun) < w.limit {
				return err
			}
			return nil
		})
		return err
	})
	if err != nil {
		return err
	}
	f.took, f.started = time.Since(begun), int(workers.started.Load())
	if f.peak, err = m.process().peak(); err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	if f.running, err = m.running(asking); err != nil {
		log.Printf("%s: count the running tasks: %v", f.name, err)
		f.running = -1
	}
	return context.Cause(ctx)
}

func (f *figures) measureRest(ctx context.Context, m manager, rest time.Duration) error {
	loop.Sleep(ctx, settleTime)
	stop := m.record(ctx, "rest")
	cpu, err := m.process().cpuDuring(func() error {
		loop.Sleep(ctx, rest)
		return context.Cause(ctx)
	})
	stop()
	if err != nil {
		return err
	}
	f.rest = 100 * cpu.Seconds() / rest.Seconds()

	defer m.record(ctx, "list")()
	ctx, cancel := context.WithTimeout(ctx, 2*answerLimit)
	defer cancel()
	took := make([]time.Duration, listings)
	for i := range took {
		begun := time.Now()
		if _, err := m.running(ctx); err != nil {
			return fmt.Errorf("list the services: %w", err)
		}
		took[i] = time.Since(begun)
	}
	f.list = percentile(took, 50)
	return nil
}

// percentile returns the smallest value that so many percent of the values do not exceed.
func percentile(values []time.Duration, percent int) time.Duration {
	return slices.Sorted(slices.Values(values))[(len(values)*percent+99)/100-1]
}

func printTasks(all []figures, size work) {
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	// row prints a ratio only if both managers have run all tasks. A complete row needs that for its values too.
	row := func(what, format, target string, complete bool, value func(figures) float64) {
		fmt.Fprint(w, what, "\t")
		done := 0
		for _, f := range all {
			if f.running >= size.tasks() {
				done++
			} else if complete {
				fmt.Fprint(w, "-\t")
				continue
			}
			fmt.Fprintf(w, format+"\t", value(f))
		}
		if done == 2 && value(all[1]) > 0 {
			fmt.Fprintf(w, "%.2f", value(all[0])/value(all[1]))
		}
		fmt.Fprint(w, "\t", target, "\n")
	}
	for _, f := range all {
		fmt.Fprint(w, "\t", f.name)
	}
	fmt.Fprintln(w, "\tratio\ttarget of satld")
	row("tasks that the workers have started", "%.0f", "", false, func(f figures) float64 { return float64(f.started) })
	row("tasks that the manager has as RUNNING", "%.0f", fmt.Sprint(size.tasks()), false, func(f figures) float64 { return float64(f.running) })
	row("  time from the first create", "%.1f s", "half of SwarmKit's", false, func(f figures) float64 { return f.took.Seconds() })
	row("  CPU of the manager", "%.1f cpu-s", "", false, func(f figures) float64 { return f.cpu.Seconds() })
	row("  CPU of the simulated workers", "%.1f cpu-s", "", false, func(f figures) float64 { return f.workersCPU.Seconds() })
	row("  peak memory of the manager, RSS", "%.0f MiB", "no more than SwarmKit's", false, func(f figures) float64 { return f.peak })
	row("sessions of workers that failed", "%.0f", "", false, func(f figures) float64 { return float64(f.failed) })
	row("at rest, CPU of the manager", "%.1f %% core", "< 10 % of a core", true, func(f figures) float64 { return f.rest })
	row("at rest, service ls", "%.3f s", "< 0.5 s", true, func(f figures) float64 { return f.list.Seconds() })
}
