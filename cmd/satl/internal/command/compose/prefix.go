// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"unicode/utf8"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
)

// prefixEnd is what `service logs` prints between the name of a task and a line of its output.
const prefixEnd = "    | "

// alignedLogs is a client whose output gives the prefixes of several `service logs` the same width.
type alignedLogs struct {
	command.Cli
	timestamps bool // a time precedes the prefix

	mu    sync.Mutex
	width int // grows if a later task has a longer name
}

// measure sets the width to that of the longest prefix that the tasks of the services have now.
func (a *alignedLogs) measure(ctx context.Context, services []swarm.Service) error {
	nodes, err := a.Client().NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return err
	}
	names := make(map[string]string)
	for _, n := range nodes {
		names[n.ID] = cmp.Or(n.Spec.Name, n.Description.Hostname)
	}
	for _, s := range services {
		tasks, err := a.Client().TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
		if err != nil {
			return err
		}
		for _, t := range tasks {
			a.width = max(a.width, utf8.RuneCountInString(fmt.Sprintf("%s.%d@%s", s.Spec.Name, t.Slot, names[t.NodeID])))
		}
	}
	return nil
}

// Out implements command.Cli.
func (a *alignedLogs) Out() *streams.Out { return streams.NewOut(alignedWriter{a, a.Cli.Out()}) }

// Err implements command.Cli.
func (a *alignedLogs) Err() *streams.Out { return streams.NewOut(alignedWriter{a, a.Cli.Err()}) }

// alignedWriter pads the prefix of each write, which is one line.
type alignedWriter struct {
	logs *alignedLogs
	to   io.Writer
}

func (w alignedWriter) Write(line []byte) (int, error) {
	prefix, text, ok := bytes.Cut(line, []byte(prefixEnd))
	if !ok {
		return w.to.Write(line)
	}
	start := 0
	if w.logs.timestamps {
		start = bytes.IndexByte(prefix, ' ') + 1
	}
	name := bytes.TrimRight(prefix[start:], " ")
	w.logs.mu.Lock()
	defer w.logs.mu.Unlock()
	w.logs.width = max(w.logs.width, utf8.RuneCount(name))
	if _, err := fmt.Fprintf(w.to, "%s%-*s%s%s", prefix[:start], w.logs.width, name, prefixEnd, text); err != nil {
		return 0, err
	}
	return len(line), nil
}
