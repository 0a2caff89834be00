// SPDX-License-Identifier: BSD-2-Clause

// Package history keeps the last hour of each service, in memory only. A Recorder has the probe results
// and the usage of this node's tasks, and Deploys has the changes of spec that a manager has seen.
// Sum adds up the parts of all nodes.
package history

import (
	"slices"
	"sync"
	"time"

	"satld/healthcheck"
)

const (
	// Step is the resolution. Tasks are measured once in each, which runs several programs on FreeBSD.
	Step = time.Minute
	// Steps is how many steps are kept.
	Steps = 60
	// Span is how far back a history goes.
	Span = Steps * Step
)

// DurationBounds are the upper bounds of the buckets in Totals.Within.
var DurationBounds = [...]time.Duration{5 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond, 10 * time.Second}

// Totals counts the probes of a service on this node.
type Totals struct {
	Passed, Failed uint64
	Errors         uint64 // could not run, or exceeded their timeout; not part of Failed
	Took           time.Duration
	Within         [len(DurationBounds)]uint64 // cumulative
}

// Sample is one step of a service on one node. It takes 48 bytes.
type Sample struct {
	Step           int64 // since the Unix epoch
	Passed, Failed uint32
	Took, Longest  time.Duration // of these probes
	Tasks          uint32        // that were measured
	CPU            float32       // cores
	Memory         uint64        // bytes
}

// Part is what one node knows about a service.
type Part struct {
	Now     time.Time // the node's clock
	Samples []Sample
}

// Recorder records the probes and the usage of this node's tasks, in about 3 kB for each service. The zero
// value is ready, and safe for concurrent use.
type Recorder struct {
	mu       sync.Mutex
	services map[string]*service // by ID
}

type service struct {
	totals  Totals
	samples []Sample // at most Steps, oldest first; none for a step in which nothing happened
}

func stepOf(t time.Time) int64 { return t.Unix() / int64(Step/time.Second) }

// expire drops the samples that are an hour old, or in the future because the clock was set back.
func (s *service) expire(step int64) {
	s.samples = slices.DeleteFunc(s.samples, func(x Sample) bool { return x.Step <= step-Steps || x.Step > step })
}

// sample returns the sample of the present step, which is valid until the next call.
func (s *service) sample(step int64) *Sample {
	if n := len(s.samples); n > 0 && s.samples[n-1].Step != step {
		s.expire(step)
	}
	if n := len(s.samples); n == 0 || s.samples[n-1].Step != step {
		s.samples = append(s.samples, Sample{Step: step})
	}
	return &s.samples[len(s.samples)-1]
}

// service returns the entry of a service, and creates it if necessary. The caller holds mu.
func (r *Recorder) service(id string) *service {
	if r.services == nil {
		r.services = make(map[string]*service)
	}
	s := r.services[id]
	if s == nil {
		s = new(service)
		r.services[id] = s
	}
	return s
}

// Probed records the result of a probe. It is a healthcheck.Options.Probed, and waits for no I/O.
func (r *Recorder) Probed(serviceID string, result healthcheck.Result) {
	took := max(result.End.Sub(result.Start), 0)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.service(serviceID)
	x := s.sample(stepOf(time.Now()))
	switch {
	case result.Passed():
		x.Passed++
		s.totals.Passed++
	case result.ExitCode == -1:
		x.Failed++
		s.totals.Errors++
	default:
		x.Failed++
		s.totals.Failed++
	}
	x.Took, x.Longest = x.Took+took, max(x.Longest, took)
	s.totals.Took += took
	for i, bound := range DurationBounds {
		if took <= bound {
			s.totals.Within[i]++
		}
	}
}

// Part returns the last hour of a service on this node, under all IDs that it has had.
func (r *Recorder) Part(serviceIDs ...string) Part {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := Part{Now: time.Now()}
	for _, id := range serviceIDs {
		if s := r.services[id]; s != nil {
			p.Samples = append(p.Samples, s.samples...)
		}
	}
	return p
}

// Totals returns the counts of a service's probes. They restart at 0 after it has left this node for an hour.
func (r *Recorder) Totals(serviceID string) Totals {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.services[serviceID]; s != nil {
		return s.totals
	}
	return Totals{}
}
