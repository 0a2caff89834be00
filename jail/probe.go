// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"io"
	"sync"

	"satld/internal/host/program"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail/internal/oci"
)

// probes tracks the probes in progress, so that they can be ended before their
// container is paused or deleted.
type probes struct {
	runner oci.Prober
	guard  *commandGuard

	mu      sync.Mutex
	running map[*probe]string // with the ID of its container
}

type probe struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when it has ended
}

// RunProbe implements Runtime.
func (ps *probes) RunProbe(kill context.Context, id string, argv []string, out io.Writer, started func()) (int, error) {
	if err := oci.CheckID(id); err != nil {
		return -1, err
	}
	if len(argv) == 0 || argv[0] == "" {
		return -1, fault.Invalid("no command specified")
	}
	// Add the probe before the check: a concurrent pause or deletion then either
	// aborts the probe or makes the check fail.
	kill, remove := ps.add(kill, id)
	defer remove()
	if err := ps.guard.check(id); err != nil {
		return -1, err
	}
	code, err := ps.runner.Run(kill, id, argv, out, started)
	return code, program.Mask(err, argv)
}

// add registers a probe. abort cancels the returned context and waits for remove.
func (ps *probes) add(ctx context.Context, id string) (_ context.Context, remove func()) {
	ctx, cancel := context.WithCancel(ctx)
	p := &probe{cancel: cancel, done: make(chan struct{})}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.running[p] = id
	return ctx, func() {
		cancel()
		ps.mu.Lock()
		defer ps.mu.Unlock()
		delete(ps.running, p)
		close(p.done)
	}
}

// abort kills a container's probes and waits until they have ended.
func (ps *probes) abort(ctx context.Context, id string) error {
	ps.mu.Lock()
	var ends []chan struct{}
	for p, of := range ps.running {
		if of == id {
			p.cancel()
			ends = append(ends, p.done)
		}
	}
	ps.mu.Unlock()
	for _, end := range ends {
		if !loop.Wait(ctx, end, -1) {
			return ctx.Err()
		}
	}
	return nil
}
