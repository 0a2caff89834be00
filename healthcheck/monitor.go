// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

// Options configure a Monitor. Every field may be zero.
type Options struct {
	Logger     *slog.Logger          // nil is slog.Default()
	Registerer prometheus.Registerer // nil registers no metrics

	// Probed is called with each judged result of a container that has a Watch.Service. The monitor's
	// loop calls it, so it must not block.
	Probed func(service string, r Result)
}

// Monitor runs every probe of the node. Run is its only loop: it owns the
// timer, starts the attempts and has their results judged. Each attempt has a
// goroutine of its own. Readers never wait for the loop.
//
// The methods are safe for concurrent use, also before Run is called. A Watch.Node
// may call all but Remove and Pause, which wait for the loop.
type Monitor struct {
	log     *slog.Logger
	metrics metrics
	probed  func(service string, r Result) // may be nil
	adopted atomic.Uint64                  // how many adopted probes were watched; see adopt

	mu       sync.RWMutex
	registry map[string]*watched   // by container ID
	commands []func(now time.Time) // for the loop, in order
	running  bool                  // Run was called; before, nothing can be in flight

	nudge   chan struct{} // signals that there are commands
	results chan ended
	stopped chan struct{} // closed when Run has returned
	err     error         // what Run returned; set before stopped is closed

	// Only the loop uses these.
	scheduled     queue[*track]   // the timers that the judge has asked for
	deadlines     queue[*attempt] // attempts that are not done, at their deadline or before it
	workers       workers
	execs, lights *lane
	attempts      map[attemptKey]*attempt // in flight
}

// laneFor returns the lane for the next attempt of a track.
func (m *Monitor) laneFor(t *track, now time.Time) *lane {
	if t.of.runsCommand(t.of.state.Attempt(t.Track, now).With) {
		return m.execs
	}
	return m.lights
}

// NewMonitor returns a monitor that watches nothing yet.
func NewMonitor(o Options) *Monitor {
	m := &Monitor{
		execs:    newLane(DefaultSlots),
		lights:   newLane(DefaultLightSlots),
		log:      cmp.Or(o.Logger, slog.Default()),
		probed:   o.Probed,
		registry: make(map[string]*watched),
		nudge:    make(chan struct{}, 1),
		results:  make(chan ended, DefaultLightSlots), // the loop takes many in one turn on a processor
		stopped:  make(chan struct{}),
		attempts: make(map[attemptKey]*attempt),
	}
	m.workers = workers{resting: make(chan func()), stopped: m.stopped}
	m.metrics = newMetrics(o.Registerer, m.countLate)
	return m
}

// Watch starts to judge a container. From now on Get returns the health of its probes, which is
// Starting. If the container is watched already, its results are dropped, and a
// probe in flight is abandoned.
func (m *Monitor) Watch(w Watch) {
	c := newWatched(w, time.Now(), &m.adopted)
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.registry[w.ID]
	m.registry[w.ID] = c
	m.enqueue(func(now time.Time) {
		m.end(old, now)
		m.follow(c, now)
	})
}

// Remove stops probing a container and abandons a probe in flight. It returns
// when nothing that the probe started still runs, or with ctx's error.
// Removing an unknown container is no error.
func (m *Monitor) Remove(ctx context.Context, id string) error {
	inFlight := make(chan []<-chan struct{}, 1)
	m.mu.Lock()
	c := m.registry[id]
	delete(m.registry, id)
	m.enqueue(func(now time.Time) {
		m.end(c, now)
		inFlight <- m.inFlight(id, taskhealth.Roles) // perhaps of an earlier Watch
	})
	running := m.running
	m.mu.Unlock()
	if !running {
		return nil
	}
	return m.await(ctx, inFlight)
}

// Pause stops probing a container until Resume. Its health stays as it is, and a
// probe in flight is abandoned. Pause waits for that probe to end, at most
// KillLimit. Call it before the container is frozen: a frozen process does not
// die.
func (m *Monitor) Pause(id string) {
	inFlight := make(chan []<-chan struct{}, 1)
	task, ok := m.update(id, func(c *watched, now time.Time) {
		for role := range c.probes {
			m.step(c, judge.Pause{Role: taskhealth.Role(role)}, now)
		}
		inFlight <- m.inFlight(id, taskhealth.Probes)
	})
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), KillLimit)
	defer cancel()
	if err := m.await(ctx, inFlight); err != nil {
		m.log.Warn("probe of paused container still running", "task_id", task, "container", short(id), "err", err)
	}
}

// Resume resumes probing after Pause. The next probe is due after the usual delay.
func (m *Monitor) Resume(id string) {
	m.update(id, func(c *watched, now time.Time) {
		for role := range c.probes {
			m.step(c, judge.Resume{Role: taskhealth.Role(role)}, now)
		}
	})
}

// Reconsider has a task judged again, because the facts of its Watch.Node have changed.
func (m *Monitor) Reconsider(id string) {
	m.update(id, func(c *watched, now time.Time) {
		m.follow(c, now)
		m.step(c, judge.Reconsider{}, now)
	})
}

// Get returns the current health by one probe of a container. ok is false if that is not watched.
func (m *Monitor) Get(id string, role taskhealth.Role) (h Health, ok bool) {
	m.mu.RLock()
	c, ok := m.registry[id]
	m.mu.RUnlock()
	if !ok {
		return Health{}, false
	}
	return c.read(role)
}

// countLate returns how many probes are late.
func (m *Monitor) countLate() (late float64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	now := time.Now()
	for _, c := range m.registry {
		for role := range taskhealth.Probes {
			if h, _ := c.read(role); h.Late(now) > 0 {
				late++
			}
		}
	}
	return late
}

// update has the loop call do for a watched container, and returns the
// container's task. ok reports whether the loop will do it soon: the container
// is known, and the loop runs.
func (m *Monitor) update(id string, do func(c *watched, now time.Time)) (task string, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, ok := m.registry[id]
	if !ok {
		return "", false
	}
	m.enqueue(func(now time.Time) { do(c, now) })
	return c.TaskID, m.running
}

// enqueue hands a command to the loop. The caller holds mu, so that commands
// have the order of the registry's changes.
func (m *Monitor) enqueue(command func(now time.Time)) {
	m.commands = append(m.commands, command)
	loop.Nudge(m.nudge)
}

// await waits until the loop has sent the attempts in flight, and then until
// they have ended.
func (m *Monitor) await(ctx context.Context, inFlight <-chan []<-chan struct{}) error {
	var ends []<-chan struct{}
	select {
	case ends = <-inFlight:
	case <-m.stopped:
		return m.err
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, end := range ends {
		if !loop.Wait(ctx, end, -1) {
			return ctx.Err()
		}
	}
	return nil
}
