// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
	"satld/executor/internal/stop"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
	"satld/jail"
)

type (
	// Record is what the state directory says about a container.
	Record = record.Record
	// State is the state of a container, as Docker clients see it.
	State = record.State
	// Endpoint is a container's membership in a network.
	Endpoint = record.Endpoint
	// MountPoint is a mount of a container, as its creation resolved it.
	MountPoint = mounts.MountPoint
)

// The states of a container.
const (
	Created    = record.Created
	Running    = record.Running
	Paused     = record.Paused
	Exited     = record.Exited
	Removing   = record.Removing
	Dead       = record.Dead
	Restarting = record.Restarting
)

// Container is one container of this node. Its lock guards the record, and is never held
// during a call that can block.
type Container struct {
	id string
	op chan struct{} // holds a token during a start, a pause or a removal: one at a time

	saving chan struct{} // holds a token while the container's files are written
	erased bool          // the files are removed and not written again; guarded by saving

	mu    sync.Mutex
	rec   Record
	pid   int
	ready chan struct{} // closed when the run is ready for traffic: the STARTING to RUNNING gate
	began chan struct{} // closed when the next run begins or fails to begin; renewed when it is over
	done  chan struct{} // closed when no process of this run is left
	stuck chan struct{} // closed when the run has survived SIGKILL for killTimeout
	exit  *runExit      // of this run; valid when done is closed
	gone  chan struct{} // closed when the container is removed

	restarting atomic.Bool // a client restarts it, so that its end does not remove it
	starting   atomic.Bool // a start is under way
	oomEvents  sync.Mutex  // gives a kill for memory one event, before that of the exit

	override atomic.Pointer[StopOverride] // nil if no client has set one

	attaching atomic.Int32  // clients that wait for the next run
	signalled atomic.Bool   // this run has got its stop signal
	removing  atomic.Bool   // a failed removal is being retried
	changed   loop.Signal   // at each change of the record
	unsaved   bool          // the record has changed since the write in the background began
	written   chan struct{} // closed when that write is done; nil while there is none

	files     func(context.Context) ([]jail.File, error) // a task's secrets and configs; nil until it is assigned to this daemon
	task      func() *api.Task                           // its latest version; nil like files
	delivered <-chan struct{}                            // closed when the network of the last run has delivered its data; may be nil

	readers     int           // clients that read the output
	readersGone chan struct{} // closed when readers drops to 0

	publishing  sync.Mutex         // held while a change is published
	supersede   context.CancelFunc // ends the wait of the previous update
	published   published          // what the traffic system knows of this run
	unconfirmed bool               // the last update ended before the packet filter had it

	orders     []stop.Order                           // not handled yet
	wake       chan struct{}                          // wakes the goroutine of the run for them, and for the actions of its judge
	lastHealth [taskhealth.Probes]*healthcheck.Health // once the probing of this run has ended; nil until then
	required   taskhealth.Requirements

	probing sync.Map // has the addresses from which its probes are connected, as netip.AddrPort

	probesOpened atomic.Int64 // how many connections
	listeners    listeners    // the last sample, taken while its probe failed
	stall        stallSample  // the last one, taken while its probe timed out
	inspected    inspection   // of its probe's command
}

// runExit is how a run ended. Clients that wait for that may read it after the next run has begun.
type runExit struct{ code int }

func newContainer(rec Record) *Container {
	rec.FixProbing()
	c := &Container{
		id: rec.ID, rec: rec,
		op:     make(chan struct{}, 1),
		saving: make(chan struct{}, 1),
		began:  make(chan struct{}),
		gone:   make(chan struct{}),
		wake:   make(chan struct{}, 1),
	}
	c.newRun()
	return c
}

// newRun resets what belongs to one run of the main process. The caller holds the lock.
func (c *Container) newRun() {
	c.ready, c.done, c.exit = make(chan struct{}), make(chan struct{}), new(runExit)
	c.stuck, c.published = make(chan struct{}), unpublished
	c.orders = nil
	clear(c.lastHealth[:])
	c.signalled.Store(false)
}

// renewBegan replaces the channel began if it is closed. The caller holds the lock.
func (c *Container) renewBegan() {
	if loop.Closed(c.began) {
		c.began = make(chan struct{})
	}
}

// acquire waits until no other operation on the container is running, and begins one. The
// caller must release it.
func (c *Container) acquire(ctx context.Context) error {
	select {
	case c.op <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Container) release() { <-c.op }

// record returns a copy of the record.
func (c *Container) record() Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec
}

// runtimeID returns the runtime's name for the current or last run.
func (c *Container) runtimeID() string { return c.record().RuntimeID() }

// run returns the channels of the current run.
func (c *Container) run() (ready, done chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ready, c.done
}

// watch returns the record, and a channel that is closed when it changes.
func (c *Container) watch() (Record, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec, c.changed.Next()
}

// change applies a change to the record, and wakes the callers of watch.
func (c *Container) change(change func(*Record)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.rec)
	c.changed.Notify()
}

// advance moves the container to another state, and applies change to the record if it is not
// nil. It returns an error if that state cannot follow the current one.
func (c *Container) advance(to State, change func(*Record)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	state, err := c.rec.State.Advance(to)
	if err != nil {
		return fmt.Errorf("container %s: %w", record.ShortID(c.id), err)
	}
	c.rec.State = state
	if change != nil {
		change(&c.rec)
	}
	c.changed.Notify()
	return nil
}

// takeOrders returns the orders to stop that were not handled yet, in order.
func (c *Container) takeOrders() (orders []stop.Order) {
	c.mu.Lock()
	defer c.mu.Unlock()
	orders, c.orders = c.orders, nil
	return orders
}

// aliasesOf returns the other names that the API finds a task's container by.
func aliasesOf(r Record) []string {
	if r.TaskID == "" {
		return nil
	}
	return slices.DeleteFunc([]string{r.SlotName()}, func(s string) bool { return s == r.Name })
}
