// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
)

const (
	capacity       = 12               // requests a second: three tasks with two workers each need half a second for one
	calmTime       = 10 * time.Second // before a spike
	clientWait     = 30 * time.Second
	pastStartLimit = 350 * time.Second // a project gives a task 5 minutes to pass
)

// overloadLoad is the work that a service is asked to do.
type overloadLoad interface {
	duration() time.Duration
	// busy reports whether it takes much of the machine's CPU time.
	busy() bool
	// measure blocks for at least the duration, and returns how much of the work was done.
	measure(*overloadRun) workDone
}

// workDone counts requests, or the seconds of a worker.
type workDone struct {
	asked, done int
	late        int // see loadgen.Report
}

func (w workDone) percent() float64 { return 100 * float64(w.done) / float64(w.asked) }

// visitors is a load of evenly spaced requests to the published port.
type visitors struct {
	path      string
	phases    []loadPhase
	keepAlive int    // see loadgen.Config
	uncounted string // another path that gets requests
}

type loadPhase struct {
	rate  float64 // requests a second
	lasts time.Duration
}

var fewVisitors = steady("/", 2, 3*time.Minute)

func steady(path string, rate float64, lasts time.Duration) visitors {
	return visitors{path: path, phases: []loadPhase{{rate, lasts}}}
}

// spike returns a minute at the peak amid the usual load. Both are shares of the capacity.
func spike(usual, peak float64) visitors { return burst(usual, peak, time.Minute) }

func burst(usual, peak float64, lasts time.Duration) visitors {
	return visitors{path: "/?for=500ms", phases: []loadPhase{
		{usual * capacity, calmTime}, {peak * capacity, lasts}, {usual * capacity, 2 * time.Minute},
	}}
}

func (v visitors) keeping(connections int) visitors {
	v.keepAlive = connections
	return v
}

func (v visitors) beside(uncounted string) visitors {
	v.uncounted = uncounted
	return v
}

func (v visitors) duration() (total time.Duration) {
	for _, phase := range v.phases {
		total += phase.lasts
	}
	return total
}

func (v visitors) busy() bool {
	return slices.ContainsFunc(v.phases, func(phase loadPhase) bool { return phase.rate > capacity/2 })
}

func (v visitors) measure(r *overloadRun) (work workDone) {
	reports := make([]loadgen.Report, len(v.phases))
	var all sync.WaitGroup
	for i, phase := range v.phases {
		all.Go(func() { reports[i] = v.send(r, v.path, phase) })
		if v.uncounted != "" {
			// At equal rates, the round robin would give each path its own task.
			all.Go(func() { v.send(r, v.uncounted, loadPhase{1.5 * phase.rate, phase.lasts}) })
		}
		time.Sleep(phase.lasts)
	}
	all.Wait()
	for _, report := range reports {
		work.asked += report.Requests
		work.done += report.Requests - len(report.Failures)
		work.late += report.Late
	}
	return work
}

func (v visitors) send(r *overloadRun, path string, phase loadPhase) loadgen.Report {
	every := time.Duration(float64(time.Second) / phase.rate)
	report := loadgen.Run(r.site.T.Context(), loadgen.Config{
		Addr: r.addr(), Path: path, Every: every, Most: int(phase.lasts / every), Timeout: clientWait, KeepAlive: v.keepAlive,
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return harness.DialIn(ctx, r.site.ClientNS(), network, addr)
		},
	})
	r.site.T.Logf("%s %s: %s", r.services[0], path, report)
	return report
}

// workTime is the load of a worker that always has jobs. A second counts if it is part of a job that was finished.
type workTime time.Duration

func (w workTime) duration() time.Duration { return time.Duration(w) }

func (workTime) busy() bool { return false }

func (w workTime) measure(r *overloadRun) workDone {
	start := time.Now().Unix()
	end := start + int64(w.duration().Seconds())
	time.Sleep(w.duration() + 10*time.Second) // the last job ends later
	worked := map[int64]bool{}
	for line := range strings.Lines(r.node.Docker("service", "logs", "--raw", r.services[0])) {
		var from, to int64
		if _, err := fmt.Sscanf(line, "worked %d %d", &from, &to); err != nil {
			r.site.T.Errorf("read %q in the log of %s: %v", line, r.services[0], err)
		}
		for second := max(from, start); second < min(to, end); second++ {
			worked[second] = true
		}
	}
	return workDone{asked: int(end - start), done: len(worked)}
}
