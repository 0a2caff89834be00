// SPDX-License-Identifier: BSD-2-Clause

package taskview

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

const (
	// recentCrash is how long --tail shows a crashed task whose successor runs.
	recentCrash = 10 * time.Minute
	// markID is how many characters of an ID a prefix has, which is enough for `service logs ID`.
	markID = 6
)

// ShowsLogs reports whether logs are for a person. Tasks write to both streams.
func ShowsLogs(docker command.Cli) bool {
	return docker.Out().IsTerminal() && docker.Err().IsTerminal()
}

// Logs prints the output of services. The prefix of a task that has ended says so, as in "web.1 (failed 3fk2a9) | ".
type Logs struct {
	docker  command.Cli
	view    View
	selects func(lifecycle.Task) bool
	options container.LogsOptions

	mu       sync.Mutex
	prefixes map[string]string // by task; "" if its lines are left out
	width    int               // of the prefixes of present tasks
}

// NewLogs reads the flags of `service logs` from a command. With --tail, which counts the lines of each task, it
// leaves out the past, except for a recent crash and unless --since asks for it. It shows only the tasks that
// selects accepts.
func NewLogs(cmd *cobra.Command, docker command.Cli, services []swarm.Service, name Namer, selects func(lifecycle.Task) bool) (*Logs, error) {
	view, err := Read(cmd.Context(), docker.Client(), services, name)
	if err != nil {
		return nil, err
	}
	other := func(t lifecycle.Task) bool { return !selects(t) }
	view.Present, view.Past = slices.DeleteFunc(view.Present, other), slices.DeleteFunc(view.Past, other)
	l := &Logs{docker: docker, view: view, selects: selects, prefixes: map[string]string{}, options: logOptions(cmd)}
	for _, t := range view.Present {
		l.width = max(l.width, ansi.StringWidth(l.source(t)))
	}
	for _, t := range view.Present {
		l.prefixes[t.ID] = l.prefix(t)
	}
	tail, err := strconv.Atoi(l.options.Tail)
	onlyPresent := err == nil && tail >= 0 && l.options.Since == "" // anything but a number means all lines
	hidden := 0
	for _, t := range view.Past {
		if onlyPresent && !view.justCrashed(t) {
			l.prefixes[t.ID] = ""
			hidden++
			continue
		}
		l.prefixes[t.ID] = l.prefix(t)
	}
	if hidden > 0 && tail > 0 {
		fmt.Fprintf(docker.Err(), "Not shown with --tail: %s. Add --since 24h to include them.\n", output.Plural(hidden, "earlier task"))
	}
	return l, nil
}

// justCrashed reports whether a past task is the newest one that has ended in its slot, was not told to, and still matters.
func (v View) justCrashed(t lifecycle.Task) bool {
	inSlot := func(other lifecycle.Task) bool {
		return other.ServiceID == t.ServiceID && other.Replica() == t.Replica()
	}
	// With start-first, its predecessor can end later.
	isLast := !slices.ContainsFunc(v.Past, func(other lifecycle.Task) bool { return inSlot(other) && other.CreatedAt.After(t.CreatedAt) })
	hasResult := slices.ContainsFunc(v.Present, func(next lifecycle.Task) bool { return inSlot(next) && hasEnded(next) })
	if !isLast || hasResult || !endedByItself(t) {
		return false
	}
	recovered := slices.ContainsFunc(v.Present, func(next lifecycle.Task) bool { return inSlot(next) && next.Status.State == swarm.TaskStateRunning })
	return !recovered || v.now.Sub(t.Status.Timestamp) < recentCrash
}

// source returns the slot of a task, and in a cluster its node.
func (l *Logs) source(t lifecycle.Task) string {
	if len(l.view.nodes) <= 1 {
		return l.view.slot(t)
	}
	return l.view.slot(t) + "@" + output.Printable(l.view.node(t))
}

func (l *Logs) prefix(t lifecycle.Task) string {
	text, tone := l.source(t), display.Plain
	if hasEnded(t) || isStopping(t) {
		text, tone = fmt.Sprintf("%s (%s %.*s)", text, state(t), markID, t.ID), display.Faint
	}
	return display.Of(l.docker.Out()).Paint(tone, output.Pad(text, l.width)) + " | "
}

// Copy prints the output of one of the services, whose tasks have no terminal. It can run for several at a time.
func (l *Logs) Copy(ctx context.Context, s swarm.Service) error {
	body, err := l.docker.Client().ServiceLogs(ctx, s.ID, l.options)
	if err != nil {
		return err
	}
	defer body.Close()
	return copyLines(l.docker, body, l.options.Timestamps, func(out io.Writer, line logLine) error { return l.print(ctx, out, s, line) })
}

func (l *Logs) print(ctx context.Context, out io.Writer, s swarm.Service, line logLine) error {
	id := line.taskID
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.prefixes[id]; !known { // it has started since, or is not selected
		plain, _, err := l.docker.Client().TaskInspectWithRaw(ctx, id)
		if err != nil {
			return err
		}
		l.prefixes[id] = ""
		if t := (lifecycle.Task{Task: plain, Service: s}); l.selects(t) {
			l.prefixes[id] = output.Pad(l.source(t), l.width) + " | "
		}
	}
	if l.prefixes[id] == "" {
		return nil
	}
	_, err := fmt.Fprintf(out, "%s%s%s", line.stamp, l.prefixes[id], line.text)
	return err
}
