// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/client"
)

// projectLabel marks the containers of the measured service. Its value is the project's name.
const projectLabel = "bench.deploy"

// tasks follows the containers of a service by the daemon's events. Polling would miss short
// peaks, and would cost the daemon time.
type tasks struct {
	mu      sync.Mutex
	running map[string]bool // by container
	seen    sighting
}

// sighting is what the tasks have done since the last reset.
type sighting struct {
	running, most int
	firstPass     time.Time // when the first task turned healthy
}

// follow records the events of a project's containers until ctx ends or the stream fails.
func (t *tasks) follow(ctx context.Context, host, project string) error {
	api, err := client.NewClientWithOpts(client.WithHost(host), client.WithAPIVersionNegotiation())
	if err != nil {
		return err
	}
	defer api.Close()
	only := filters.NewArgs(filters.Arg("type", "container"), filters.Arg("label", projectLabel+"="+project))
	// The project's name is new, so the past has only what happened before the stream was open.
	messages, failures := api.Events(ctx, events.ListOptions{Since: "1m", Filters: only})
	for {
		select {
		case m := <-messages:
			t.record(m)
		case err := <-failures:
			return fmt.Errorf("follow the events: %w", err)
		}
	}
}

func (t *tasks) record(m events.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch m.Action {
	case events.ActionStart:
		t.running[m.Actor.ID] = true
	case events.ActionDie:
		delete(t.running, m.Actor.ID)
	case events.ActionHealthStatusHealthy:
		if t.seen.firstPass.IsZero() {
			t.seen.firstPass = time.Unix(0, m.TimeNano)
		}
	}
	t.seen.running = len(t.running)
	t.seen.most = max(t.seen.most, t.seen.running)
}

func (t *tasks) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen = sighting{running: len(t.running), most: len(t.running)}
}

func (t *tasks) sighting() sighting {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen
}
