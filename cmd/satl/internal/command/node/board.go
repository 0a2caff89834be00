// SPDX-License-Identifier: BSD-2-Clause

package node

import (
	"fmt"
	"io"
	"slices"
	"time"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

// drainBoard shows a row for a draining node, and one for each of its tasks.
type drainBoard struct {
	*display.Board
	node  display.Row
	tasks []satl.DrainTask     // as last shown
	since map[string]time.Time // when each task was first seen at its step, by ID
}

func newDrainBoard(out io.Writer, drain satl.NodeDrain) *drainBoard {
	hints := display.Hints{
		Terminal: "Ctrl-C ends the wait, and the drain continues. " + howToEnd(drain.Node),
		Log:      "If this command is ended, the drain continues. " + howToEnd(drain.Node),
	}
	b := &drainBoard{Board: display.NewBoard(display.Of(out), hints), since: map[string]time.Time{}}
	b.node = display.Row{Name: drain.Node, Since: time.Now()}
	if drain.State == satl.DrainRunning {
		b.node.Lines = []string{fmt.Sprintf("draining node %s: deadline in %v", drain.Node, drain.Left.Round(time.Second))}
	}
	return b
}

func (b *drainBoard) show(drain satl.NodeDrain) {
	if drain.State != satl.DrainRunning && drain.State != satl.DrainComplete {
		return // its tasks may still run
	}
	b.showNode(drain)
	for _, t := range drain.Tasks {
		if !slices.ContainsFunc(b.tasks, func(o satl.DrainTask) bool { return o.ID == t.ID && o.Step == t.Step }) {
			b.since[t.ID] = time.Now()
		}
		line := t.Name + ": " + string(t.Step)
		if t.Detail != "" {
			line += ": " + t.Detail
		}
		b.Set(t.ID, display.Row{Name: t.Name, State: string(t.Step), Tone: display.Busy, Text: t.Detail, Since: b.since[t.ID], Lines: []string{line}})
	}
	for _, t := range b.tasks {
		if !slices.ContainsFunc(drain.Tasks, func(o satl.DrainTask) bool { return o.ID == t.ID }) {
			line := fmt.Sprintf("%s: ended, %d left", t.Name, len(drain.Tasks))
			b.Set(t.ID, display.Row{Name: t.Name, State: "ended", Tone: display.Good, Lines: []string{line}})
		}
	}
	b.tasks = drain.Tasks
}

func (b *drainBoard) showNode(drain satl.NodeDrain) {
	row := b.node
	row.State, row.Tone, row.Text = string(drain.State), display.Busy, output.Plural(len(drain.Tasks), "task")+" left"
	if drain.State == satl.DrainComplete {
		row.Tone, row.Text, row.Since = display.Good, "", time.Time{}
	} else if drain.Left > 0 {
		row.Awaits = "deadline in " + display.Duration(drain.Left)
	}
	b.Set(drain.NodeID, row)
}
