// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"text/tabwriter"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"satld/bench/internal/profile"
	"satld/internal/util/loop"
)

const (
	// A wave is a service that is started and removed. Several overlap, so that the node is busy while one waits.
	waveTasks, wavesAtOnce = 50, 3
	// wavePoll is long, because each poll lists the containers of all waves.
	wavePoll = time.Second / 2
	// restTime lets connections and goroutines end that wait for a time.
	restTime = 10 * time.Second
	// writeSeconds shows how long a withdrawal waits for the work on other tasks.
	writeSeconds = "satl_traffic_apply_seconds"
)

// level is what satld holds while it has no tasks.
type level struct {
	tasks            int64   // that were started and removed before
	heap, goroutines float64 // of the daemon; MiB after a collection
	daemon, shim     resources
	writes           *dto.Histogram // of the packet filter, since the daemon's start
}

// resources are those of some processes.
type resources struct {
	pss, anonymous       float64 // MiB
	descriptors, threads float64
}

// measureChurn starts and removes tasks, and prints the level after the first waves, after a tenth of the tasks and at the
// end. It begins no wave after the limit.
func measureChurn(ctx context.Context, t *target, profiles profile.Daemon, pid, tasks int, limit time.Duration) error {
	begun := time.Now()
	var done atomic.Int64
	wave := func(ctx context.Context, i int) error {
		if time.Since(begun) > limit {
			return nil
		}
		name := fmt.Sprint("wave", i)
		if err := t.start(ctx, t.webService(name, waveTasks), wavePoll); err != nil {
			return err
		}
		if err := t.removePolling(ctx, name, wavePoll); err != nil {
			return err
		}
		if n := done.Add(waveTasks); n%(20*waveTasks) == 0 {
			log.Printf("starting and removing tasks (%d of %d)", n, tasks)
		}
		return nil
	}
	var levels []level
	defer func() { printLevels(levels) }()
	waves, first := max((tasks+waveTasks-1)/waveTasks, wavesAtOnce), 0
	for _, end := range slices.Compact([]int{wavesAtOnce, max(waves/10, wavesAtOnce), waves}) {
		failure := each(ctx, first, end, wavesAtOnce, wave)
		log.Printf("%d of %d tasks started and removed after %.0f s", done.Load(), tasks, time.Since(begun).Seconds())
		l, err := t.level(ctx, profiles, pid, fmt.Sprint("churn-", done.Load()))
		if err == nil {
			l.tasks = done.Load()
			levels = append(levels, l)
		}
		if err := errors.Join(failure, err); err != nil {
			return err
		}
		first = end
	}
	return nil
}

// level waits until the daemon with that process ID is at rest, and measures it. It saves its profiles under the name.
func (t *target) level(ctx context.Context, profiles profile.Daemon, pid int, name string) (l level, err error) {
	loop.Sleep(ctx, restTime)
	if l.heap, err = liveHeap(ctx, profiles); err != nil {
		return l, err
	}
	page, err := profiles.Metrics(ctx)
	if err != nil {
		return l, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	metrics, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil {
		return l, err
	}
	goroutines, writes := metrics["go_goroutines"].GetMetric(), metrics[writeSeconds].GetMetric()
	if len(goroutines) != 1 || len(writes) != 1 {
		return l, fmt.Errorf("satld lacks the metric go_goroutines or %s", writeSeconds)
	}
	l.goroutines, l.writes = goroutines[0].GetGauge().GetValue(), writes[0].GetHistogram()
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

// liveHeap returns the daemon's heap after a collection, in MiB. The metrics would include the garbage from writing
// the profile, which grows with the number of stacks that were ever sampled.
func liveHeap(ctx context.Context, profiles profile.Daemon) (mib float64, err error) {
	var page []byte
	for range 2 { // the first collection only ages the contents of pools
		if page, err = profiles.Profile(ctx, "heap?gc=1&debug=1"); err != nil {
			return 0, err
		}
	}
	_, rest, _ := bytes.Cut(page, []byte("\n# HeapAlloc = "))
	var size float64
	if _, err := fmt.Fscan(bytes.NewReader(rest), &size); err != nil {
		return 0, fmt.Errorf("read HeapAlloc in the heap profile: %w", err)
	}
	return size / (1 << 20), nil
}

// add adds the process with a directory in /proc.
func (r *resources) add(dir string) error {
	descriptors, err := os.ReadDir(dir + "/fd")
	if err != nil {
		return err
	}
	threads, err := os.ReadDir(dir + "/task")
	r.pss += kib(dir+"/smaps_rollup", "Pss:") / 1024
	r.anonymous += kib(dir+"/smaps_rollup", "Pss_Anon:") / 1024
	r.descriptors += float64(len(descriptors))
	r.threads += float64(len(threads))
	return err
}

// printLevels prints the levels, and the difference between the last two. The daemon's histories of events and
// changes have a limited size, which they reach within the first thousand tasks.
func printLevels(levels []level) {
	if len(levels) < 2 {
		return
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	for _, l := range levels {
		fmt.Fprintf(w, "\tafter %d tasks", l.tasks)
	}
	fmt.Fprintln(w, "\tlast difference")
	row := func(what string, decimals int, value func(level) float64) {
		fmt.Fprint(w, what)
		for _, l := range levels {
			fmt.Fprintf(w, "\t%.*f", decimals, value(l))
		}
		fmt.Fprintf(w, "\t%+.*f\n", decimals, value(levels[len(levels)-1])-value(levels[len(levels)-2]))
	}
	rows := func(name string, of func(level) resources) {
		row(name+": PSS, MiB", 1, func(l level) float64 { return of(l).pss })
		row(name+":   of that anonymous", 1, func(l level) float64 { return of(l).anonymous })
		row(name+": descriptors", 0, func(l level) float64 { return of(l).descriptors })
		row(name+": threads", 0, func(l level) float64 { return of(l).threads })
	}
	row("daemon: heap after a collection, MiB", 1, func(l level) float64 { return l.heap })
	row("daemon: goroutines", 0, func(l level) float64 { return l.goroutines })
	rows("daemon", func(l level) resources { return l.daemon })
	rows("shim", func(l level) resources { return l.shim })
	row("writes of the packet filter", 0, func(l level) float64 { return float64(l.writes.GetSampleCount()) })
	for _, limit := range []float64{0.128, 0.512, 2.048} { // bounds of buckets
		row(fmt.Sprintf("  of those over %g s", limit), 0, func(l level) float64 { return float64(over(l.writes, limit)) })
	}
}

// over returns how many samples are above the last bucket that ends at or below the limit.
func over(h *dto.Histogram, limit float64) uint64 {
	var within uint64
	for _, b := range h.GetBucket() {
		if b.GetUpperBound() <= limit {
			within = b.GetCumulativeCount()
		}
	}
	return h.GetSampleCount() - within
}
