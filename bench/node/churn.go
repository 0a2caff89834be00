// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"satld/bench/internal/profile"
	"satld/internal/loop"
)

const (
	// A wave is a service that is started and removed. Several overlap, so that the node is busy while one waits.
	waveTasks, wavesAtOnce = 50, 3
	// restTime lets connections and goroutines end that wait for a time.
	restTime = 10 * time.Second
)

// level is what satld holds while it has no tasks.
type level struct {
	heap, goroutines float64 // of the daemon; MiB after a collection
	daemon, shim     resources
}

// resources are those of some processes.
type resources struct {
	pss, descriptors, threads float64 // MiB, and numbers
}

// measureChurn starts and removes tasks, and prints the level after a warm-up and at the end. It begins no wave after the limit.
func measureChurn(ctx context.Context, t *target, profiles profile.Daemon, pid, tasks int, limit time.Duration) error {
	begun := time.Now()
	var done atomic.Int64
	wave := func(ctx context.Context, i int) error {
		if time.Since(begun) > limit {
			return nil
		}
		name := fmt.Sprint("wave", i)
		if err := t.start(ctx, t.webService(name, waveTasks), time.Second/4); err != nil {
			return err
		}
		if err := t.remove(ctx, name); err != nil {
			return err
		}
		done.Add(waveTasks)
		return nil
	}
	if err := each(ctx, 0, wavesAtOnce, wavesAtOnce, wave); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}
	before, err := t.level(ctx, profiles, pid, "churn-before")
	if err != nil {
		return err
	}
	done.Store(0)
	begun = time.Now()
	failure := each(ctx, wavesAtOnce, wavesAtOnce+(tasks+waveTasks-1)/waveTasks, wavesAtOnce, wave)
	fmt.Printf("%d of %d tasks started and removed in %.0f s\n", done.Load(), tasks, time.Since(begun).Seconds())
	after, err := t.level(ctx, profiles, pid, "churn-after")
	if err == nil {
		printLevels(before, after)
	}
	return errors.Join(failure, err)
}

// level waits until the daemon with that process ID is at rest, and measures it. It saves its profiles under the name.
func (t *target) level(ctx context.Context, profiles profile.Daemon, pid int, name string) (l level, err error) {
	loop.Sleep(ctx, restTime)
	for range 2 { // the first collection only ages the contents of pools
		if _, err := profiles.Get(ctx, "/debug/pprof/heap?gc=1"); err != nil {
			return l, err
		}
	}
	page, err := profiles.Get(ctx, "/metrics")
	if err != nil {
		return l, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	metrics, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil {
		return l, err
	}
	for name, to := range map[string]*float64{"go_memstats_heap_alloc_bytes": &l.heap, "go_goroutines": &l.goroutines} {
		values := metrics[name].GetMetric()
		if len(values) != 1 {
			return l, fmt.Errorf("satld has no metric %s", name)
		}
		*to = values[0].GetGauge().GetValue()
	}
	l.heap /= 1 << 20
	for _, dir := range t.group.processes() {
		r := &l.shim
		if dir == fmt.Sprint("/proc/", pid) {
			r = &l.daemon
		}
		if err := r.add(dir); err != nil {
			return l, err
		}
	}
	return l, profiles.Snapshot(ctx, name)
}

// add adds the process with a directory in /proc.
func (r *resources) add(dir string) error {
	descriptors, err := os.ReadDir(dir + "/fd")
	if err != nil {
		return err
	}
	threads, err := os.ReadDir(dir + "/task")
	r.pss += kib(dir+"/smaps_rollup", "Pss:") / 1024
	r.descriptors += float64(len(descriptors))
	r.threads += float64(len(threads))
	return err
}

func printLevels(before, after level) {
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintf(w, "\tafter %d tasks\tat the end\tdifference (target: none)\n", wavesAtOnce*waveTasks)
	row := func(what string, decimals int, before, after float64) {
		fmt.Fprintf(w, "%s\t%.*f\t%.*f\t%+.*f\n", what, decimals, before, decimals, after, decimals, after-before)
	}
	rows := func(of string, before, after resources) {
		row(of+": PSS, MiB", 1, before.pss, after.pss)
		row(of+": descriptors", 0, before.descriptors, after.descriptors)
		row(of+": threads", 0, before.threads, after.threads)
	}
	row("daemon: heap after a collection, MiB", 1, before.heap, after.heap)
	row("daemon: goroutines", 0, before.goroutines, after.goroutines)
	rows("daemon", before.daemon, after.daemon)
	rows("shim", before.shim, after.shim)
}
