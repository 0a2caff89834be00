// SPDX-License-Identifier: BSD-2-Clause

package taskview

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/idresolver"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
)

// PipedLogs prints the output of services with the prefixes of `service logs --no-task-ids`, as in
// "shop_web.1@vm    | ". All have the same width.
type PipedLogs struct {
	docker  command.Cli
	options container.LogsOptions

	mu    sync.Mutex
	names map[string]string // by task
	width int               // grows if a later task has a longer name
}

// NewPipedLogs reads the flags of `service logs` from a command.
func NewPipedLogs(cmd *cobra.Command, docker command.Cli, services []swarm.Service) (*PipedLogs, error) {
	view, err := Read(cmd.Context(), docker.Client(), services, FullName)
	if err != nil {
		return nil, err
	}
	l := &PipedLogs{docker: docker, options: logOptions(cmd), names: map[string]string{}}
	for _, t := range slices.Concat(view.Present, view.Past) {
		if t.NodeID != "" {
			l.add(t, view.node(t))
		}
	}
	return l, nil
}

func (l *PipedLogs) add(t lifecycle.Task, node string) {
	l.names[t.ID] = fmt.Sprintf("%s.%d@%s", t.Service.Spec.Name, t.Slot, node)
	l.width = max(l.width, ansi.StringWidth(l.names[t.ID]))
}

// Copy prints the output of one of the services, whose tasks have no terminal. It can run for several at a time.
func (l *PipedLogs) Copy(ctx context.Context, s swarm.Service) error {
	body, err := l.docker.Client().ServiceLogs(ctx, s.ID, l.options)
	if err != nil {
		return err
	}
	return l.copy(ctx, s, body)
}

// CopyTask is like Copy for one task. It waits for further output only if mayFollow is set.
func (l *PipedLogs) CopyTask(ctx context.Context, t lifecycle.Task, mayFollow bool) error {
	options := l.options
	options.Follow = options.Follow && mayFollow
	body, err := l.docker.Client().TaskLogs(ctx, t.ID, options)
	if err != nil {
		return err
	}
	return l.copy(ctx, t.Service, body)
}

func (l *PipedLogs) copy(ctx context.Context, s swarm.Service, body io.ReadCloser) error {
	defer body.Close()
	return copyLines(l.docker, body, l.options.Timestamps, func(out io.Writer, line logLine) error { return l.print(ctx, out, s, line) })
}

func (l *PipedLogs) print(ctx context.Context, out io.Writer, s swarm.Service, line logLine) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.names[line.taskID]; !known { // it has started since
		task, _, err := l.docker.Client().TaskInspectWithRaw(ctx, line.taskID)
		if err != nil {
			return err
		}
		node, err := idresolver.New(l.docker.Client(), false).Resolve(ctx, swarm.Node{}, task.NodeID)
		if err != nil {
			return err
		}
		l.add(lifecycle.Task{Task: task, Service: s}, node)
	}
	_, err := fmt.Fprintf(out, "%s%s    | %s", line.stamp, output.Pad(l.names[line.taskID], l.width), line.text)
	return err
}
