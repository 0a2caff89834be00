// SPDX-License-Identifier: BSD-2-Clause

// Package classic reports BuildKit's progress in the format of Docker's classic builder, which clients
// without BuildKit parse.
package classic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/buildkit/client"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"
	"github.com/moby/buildkit/solver/errdefs"
	"github.com/moby/buildkit/solver/pb"
	"github.com/opencontainers/go-digest"
)

// stderr is the number of a command's standard error in BuildKit's logs.
const stderr = 2

// Report writes the progress of one build, each message with one call of Write. It is safe for concurrent use.
type Report struct {
	mu      sync.Mutex
	out     io.Writer
	plan    plan
	current *step           // the step that was named last
	midLine bool            // a command's output has not ended its line
	noted   map[string]bool // BuildKit repeats its reports
}

// NewReport returns a Report that writes to out.
func NewReport(out io.Writer) *Report { return &Report{out: out, noted: map[string]bool{}} }

// Expect announces the operations of the build before they run. It ignores definitions that do not come from
// a Dockerfile.
func (r *Report) Expect(def *pb.Definition, target string) (err error) {
	if len(def.GetSource().GetInfos()) == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.plan, err = newPlan(def, target); err != nil {
		return fmt.Errorf("listing the steps of the build: %w", err)
	}
	return nil
}

// Update writes what is new in one of BuildKit's reports.
func (r *Report) Update(status *client.SolveStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range status.Warnings {
		r.note("[Warning] " + string(w.Short))
	}
	for _, s := range status.Statuses {
		if strings.HasPrefix(s.ID, "pulling ") {
			r.note(s.ID)
		} else if layer, ok := strings.CutPrefix(s.ID, "layer "); ok && s.Completed != nil {
			r.note(layer + ": Pull complete")
		}
	}
	logs := status.Logs
	for _, v := range r.start(status.Vertexes) {
		for ; len(logs) > 0 && logs[0].Timestamp.Before(*v.Started); logs = logs[1:] {
			r.output(logs[0])
		}
		r.show(r.plan.steps[v.Digest], v.Cached)
	}
	for _, l := range logs {
		r.output(l)
	}
	for _, v := range status.Vertexes {
		if v.Error != "" && !strings.HasSuffix(v.Error, context.Canceled.Error()) {
			r.note(v.Error)
		}
	}
}

// start records which steps have started, and returns their vertexes. This comes before any of them is shown,
// because BuildKit reports cached steps in no order.
func (r *Report) start(all []*client.Vertex) (started []*client.Vertex) {
	for _, v := range all {
		s := r.plan.steps[v.Digest]
		if s == nil || s.started || v.Started == nil {
			continue
		}
		s.started, s.cached, started = true, v.Cached, append(started, v)
		// The Dockerfile has no text for a trigger, and only the translation of PKG.
		if _, name, _ := strings.Cut(v.Name, "] "); s.text == "" || strings.HasPrefix(name, "PKG ") {
			s.text = name
		}
	}
	return started
}

// show names a step, after those that it builds on. A setting counts as cached if the step after it is.
func (r *Report) show(s *step, cached bool) {
	if s == nil || s.shown {
		return
	}
	if s.started {
		cached = s.cached
	}
	r.show(s.before, cached)
	s.shown, r.current = true, s
	r.line(s.number + " : " + s.text)
	if cached && s.inside {
		r.line(" ---> Using cache")
	}
}

// output writes what a command has printed, its errors in red.
func (r *Report) output(l *client.VertexLog) {
	if s := r.plan.steps[l.Vertex]; s != nil && s != r.current { // stages run at the same time
		r.current = s
		r.line(" ---> Output of " + strings.ToLower(s.number))
	}
	text := string(l.Data)
	r.midLine = !strings.HasSuffix(text, "\n")
	if l.Stream == stderr {
		text = "\x1b[91m" + text + "\x1b[0m"
	}
	fmt.Fprint(r.out, text)
}

// note writes a line unless it was written before.
func (r *Report) note(text string) {
	if !r.noted[text] {
		r.noted[text] = true
		r.line(text)
	}
}

func (r *Report) line(text string) {
	r.endLine()
	fmt.Fprintln(r.out, text)
}

func (r *Report) endLine() {
	if r.midLine {
		r.midLine = false
		fmt.Fprintln(r.out)
	}
}

// End writes the remaining steps or, if the build has failed with err, the lines of the Dockerfile that did.
// It returns err, with Docker's text if a command has failed. An invalid Dockerfile is ErrInvalidArgument.
func (r *Report) End(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endLine()
	if err == nil {
		r.show(r.plan.last, false)
		return nil
	}
	var source strings.Builder
	for _, s := range errdefs.Sources(err) {
		_ = s.Print(&source) // to memory
	}
	if lines := strings.TrimSuffix(source.String(), "\n"); lines != "" {
		if r.current == nil && len(r.noted) == 0 { // without output, the API can still refuse the request
			return cerrdefs.ErrInvalidArgument.WithMessage(err.Error() + "\n" + lines)
		}
		r.line(lines)
	}
	var exit *gatewayapi.ExitError
	var at *errdefs.VertexError
	if errors.As(err, &exit) && errors.As(err, &at) {
		if s := r.plan.steps[digest.Digest(at.Digest)]; s != nil {
			return commandError{s.args, exit}
		}
	}
	return err
}

// commandError is the failure of a step's command.
type commandError struct {
	args []string
	exit *gatewayapi.ExitError
}

func (e commandError) Error() string {
	return fmt.Sprintf("The command '%s' returned a non-zero code: %d", strings.Join(e.args, " "), e.exit.ExitCode)
}

func (e commandError) Unwrap() error { return e.exit }
