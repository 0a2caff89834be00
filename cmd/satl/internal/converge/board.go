// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"encoding/json"
	"strings"

	"github.com/docker/cli/cli/command"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/model/progress"
)

// Board prints the states of services when they change. On a terminal, each service has one line that is overwritten.
type Board struct {
	docker command.Cli
	quiet  bool
	bars   *output.Bars
	shown  map[string]string // by name
}

// NewBoard returns an empty Board. A quiet one prints only reports.
func NewBoard(docker command.Cli, quiet bool) *Board {
	return &Board{docker: docker, quiet: quiet, bars: &output.Bars{Out: docker.Out()}, shown: map[string]string{}}
}

// Show prints the state of a service if that has changed.
func (b *Board) Show(name string, o progress.Outcome) {
	text := o.Text
	if o.Result != satl.ResultPending {
		text = string(o.Result) + ": " + text
	}
	if b.quiet || o.Text == "" || text == b.shown[name] {
		return
	}
	b.shown[name] = text
	line := statuspage.Page{Screen: statuspage.ScreenOf(b.docker.Out())}
	line.AddAtMost(1, name+": ", text)
	if !b.docker.Out().IsTerminal() {
		b.bars.Interrupt(b.docker.Out(), line.String())
		return
	}
	message, _ := json.Marshal(output.ProgressMessage{ID: name, Status: strings.TrimPrefix(line.Lines[0], name+": ")}) // it has only strings
	_, _ = b.bars.Write(message)                                                                                       // the result follows all the same
}

// Report prints text on stderr, below the states so far.
func (b *Board) Report(text string) {
	if text != "" {
		b.bars.Interrupt(b.docker.Err(), text)
	}
}

// Close waits until all states are displayed. The board can be used again.
func (b *Board) Close() {
	_ = b.bars.Close() // a display that fails does not change the result
}
