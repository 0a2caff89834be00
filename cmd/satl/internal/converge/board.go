// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"fmt"
	"io"
	"time"

	"github.com/docker/cli/cli/command"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/model/progress"
)

// Board shows the services that a command waits for, on stdout. The caller must end it with Keep or Clear.
type Board struct {
	*display.Board
	stderr   display.Stream
	failures *Failures
	began    time.Time
}

// NewBoard returns an empty Board. A quiet one prints only reports. goesOn names what continues without the command, such as "the deploy".
func NewBoard(docker command.Cli, failures *Failures, quiet bool, goesOn string) *Board {
	out := display.Of(docker.Out())
	if quiet {
		out = display.Of(io.Discard)
	}
	b := &Board{stderr: display.Of(docker.Err()), failures: failures, began: time.Now()}
	failures.holds = out.Live() && b.stderr.Terminal
	b.Board = display.NewBoard(out, display.Hints{
		Terminal: "Ctrl-C ends the wait, and " + goesOn + " continues in the background.",
		Log:      "If this command is ended, " + goesOn + " continues in the background.",
	})
	return b
}

// Show shows a service as it was seen a moment ago. The row of one without a diagnosis has only its outcome.
func (b *Board) Show(s *progress.Service) {
	line, d := s.Text, s.Seen.Diagnosis
	row := display.Row{State: "waiting", Tone: display.Faint, Text: s.Text, Since: b.began}
	switch {
	case s.Result == satl.ResultSkipped && s.Text == "": // the client writes it later
	case !s.Pending():
		line = string(s.Result) + ": " + s.Text
		row = display.Row{State: string(s.Result), Tone: ToneOf(s.Result), Text: s.Text}
	case d != nil && !s.Held:
		row = pendingRow(d)
		row.Since = b.began
	}
	if s.Text != "" {
		row.Lines = []string{s.Name + ": " + line}
	}
	if step := s.Step(); step != nil {
		addStep(&row, step, d, s.Seen.Now)
	}
	if p := b.failures.Problems[s.Seen.Service.ID]; p != nil && !s.Result.Succeeded() {
		b.addProblem(&row, p)
	}
	row.Name = s.Name
	b.Set(s.Name, row)
}

// ShowRestored shows a service that a rollback of its stack restores. now is the daemon's clock.
func (b *Board) ShowRestored(d *satl.Diagnosis, now time.Time) {
	row := pendingRow(d)
	row.Name, row.Since = d.Name, b.began
	if d.State.Settled() {
		row.State, row.Tone, row.Since = string(d.State), display.Good, time.Time{}
	}
	if r := d.Rollout; !d.Job && r.Decoded().IsRollback() && !r.Paused() {
		row.Lines = []string{fmt.Sprintf("%s: %d/%d tasks restored", d.Name, min(r.Updated, d.Desired), d.Desired)}
	}
	if d.Step != nil {
		addStep(&row, d.Step, d, now)
	}
	if p := b.failures.Problems[d.ID]; p != nil {
		b.addProblem(&row, p)
	}
	b.Set(d.Name, row)
}

// addStep adds what is awaited to a row. now is the daemon's clock, which may differ from this one.
func addStep(row *display.Row, step *satl.Step, d *satl.Diagnosis, now time.Time) {
	if step.Kind == satl.StepTurn && row.Awaits != "" {
		return // the row says why it is not its turn
	}
	row.Awaits, row.Since = stepText(step, d), time.Now().Add(step.Since.Sub(now))
	line := d.Name + ": " + row.Awaits
	if !step.Until.IsZero() {
		row.Limit = step.Until.Sub(step.Since)
		line += " for " + display.Duration(row.Limit.Round(time.Second))
	}
	row.Lines = append(row.Lines, line)
}

// addProblem adds a problem below a row, unless it is printed above the board, or may be no more than a start.
func (b *Board) addProblem(row *display.Row, p *satl.Problem) {
	early := p.Tentative && time.Since(row.Since) < patience
	if !b.failures.holds || early || p.Kind == satl.Waiting {
		return
	}
	if row.Details = detailsOf(p); !p.Tentative && row.Tone != display.Bad {
		row.Tone = display.Warning
	}
}

// Report prints text on stderr, above the rows.
func (b *Board) Report(text string) { b.Print(b.stderr, text) }

// Warn is Report for a warning, which may be "".
func (b *Board) Warn(text string) {
	if text != "" {
		b.Report(b.stderr.Warning(text))
	}
}
