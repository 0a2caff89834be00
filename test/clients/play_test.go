// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/docker/client"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/test/clients/internal/report"
	"satld/test/clients/internal/sequence"
	"satld/test/testutil"
)

// side is an engine on which sequences are played, several at a time.
type side struct {
	*engine
	title string
	api   *client.Client
}

func (s *side) isDocker() bool { return s.name == "dockerd" }

// play is one sequence on one side.
type play struct {
	*side
	at      sequence.Place
	project sequence.Project
	journal *journal
	judge   *sequence.Judge
	printed string // by the last command
}

// plays counts the plays, to give each its own name and ports.
var plays atomic.Int64

// stepError is a step that showed differences, or could not be observed.
type stepError struct {
	steps       sequence.Sequence // up to that step
	differences []sequence.Difference
	cause       error
	printed     string
}

func (e *stepError) Error() string {
	last := e.steps[len(e.steps)-1]
	text := fmt.Sprintf("after step %d, %s:\n", len(e.steps), last)
	if e.cause != nil {
		text += fmt.Sprintln("  !", e.cause)
	}
	for _, d := range e.differences {
		text += fmt.Sprintln("  !", d)
	}
	text += fmt.Sprintf("The steps:\n%sThe last command printed:\n%s", e.steps.WithoutFacts(), e.printed)
	if last.Printed != "" {
		text += "With Docker it printed:\n" + last.Printed
	}
	return text
}

// play plays a sequence in a new project. Docker's side stores its facts in the steps. The others
// compare theirs, and return a stepError at the first fault.
func (s *side) play(ctx context.Context, steps sequence.Sequence) (err error) {
	p := &play{side: s}
	p.judge = sequence.NewJudge(&p.project)
	if p.journal, err = openJournal(s.engine); err != nil {
		return err
	}
	n := int(plays.Add(1))
	p.at = sequence.Place{Name: fmt.Sprintf("play%06d", n), Journal: p.journal.listener.Addr().String(), FirstPort: 10000 + n%2000*10}
	defer func() { err = errors.Join(err, p.remove(ctx)) }()
	mark := 'a'
	for i, step := range steps {
		if err := p.project.Apply(step); err != nil {
			return err
		}
		if !step.Observed() {
			continue
		}
		differences, err := p.take(ctx, &steps[i])
		if err != nil || len(differences) > 0 {
			return &stepError{steps[:i+1], differences, err, p.printed}
		}
		if err := p.mark(ctx, steps[i], mark); err != nil {
			return err
		}
		mark++
	}
	return nil
}

func (p *play) directory() string { return filepath.Join(p.dir, p.at.Name) }

func (p *play) remove(ctx context.Context) error {
	code, _, err := p.compose(ctx, "--profile=*", "down", "--volumes", "--remove-orphans")
	if code != 0 {
		err = fmt.Errorf("remove the project: exit status %d: %s", code, p.printed)
	}
	return errors.Join(err, p.journal.listener.Close(), os.RemoveAll(p.directory()))
}

// take takes a step, and waits until the project is at rest and shows no fault. satld works in the
// background, so a fault counts only if it lasts.
func (p *play) take(ctx context.Context, step *sequence.Step) ([]sequence.Difference, error) {
	since := time.Now()
	result, err := p.act(ctx, *step)
	if err != nil {
		return nil, err
	}
	exit := sequence.Key{Aspect: sequence.Exit}
	if !p.isDocker() && result[exit] != step.Docker[exit] {
		// The project may never come to rest after that.
		return []sequence.Difference{{Key: exit, Docker: step.Docker[exit], Satl: result[exit]}}, nil
	}
	acted := time.Now()
	for lastChange := acted; ; time.Sleep(pollInterval + time.Since(acted)/10) {
		facts, err := p.observe(ctx, *step, since)
		if err != nil {
			if testutil.Expired(acted, time.Minute) {
				return nil, fmt.Errorf("the project does not come to rest: %w", err)
			}
			lastChange = time.Now()
			continue
		}
		maps.Copy(facts, result)
		if p.isDocker() {
			step.Docker, step.Printed = facts, p.printed
			return nil, nil
		}
		faults := p.judge.Faults(*step, facts)
		if len(faults) == 0 {
			p.judge.Advance(*step, facts)
			return nil, nil
		}
		if faults[0].Final() || testutil.Expired(lastChange, 10*time.Second) {
			return faults, nil
		}
	}
}

// act runs the command of a step and returns its result, or causes its crash.
func (p *play) act(ctx context.Context, step sequence.Step) (sequence.Facts, error) {
	result := sequence.Facts{}
	if step.Verb == sequence.Crash {
		return result, p.tell(report.Request{Crash: true}, func(service string) bool { return service == step.Args[0] })
	}
	if err := errors.Join(p.writeFiles(), p.moveTags()); err != nil {
		return nil, err
	}
	args := step.Args
	if p.isDocker() {
		args = step.DockerArgs()
	}
	code, output, err := p.compose(ctx, args...)
	result.Add(sequence.Exit, "", strconv.Itoa(code))
	for line := range strings.Lines(output) {
		// The output of run can include that of a build.
		if step.Is("ps", "config") || strings.HasPrefix(line, report.Prefix) {
			result.Add(sequence.Output, "", strings.TrimSpace(line))
		}
	}
	return result, err
}

// mark writes data in the services that run on both engines, for later steps to find.
func (p *play) mark(ctx context.Context, step sequence.Step, mark rune) error {
	if step.Is("up") && step.Docker.Get(sequence.Exit, "") != "0" {
		return nil // which services run is a race
	}
	onBoth := func(service string) bool { return step.Docker.Get(sequence.Runs, service) != "" }
	return p.tell(report.Request{Mark: string(mark)}, onBoth)
}

// tell sends a request to the running processes of some services.
func (p *play) tell(r report.Request, selected func(service string) bool) error {
	_, running := p.journal.read()
	for _, w := range running {
		if !selected(w.Service) {
			continue
		}
		if _, err := w.ask(r); err != nil {
			return err
		}
	}
	return nil
}

func (p *play) writeFiles() error {
	for path, content := range p.project.Files(p.at) {
		path = filepath.Join(p.directory(), path)
		if old, err := os.ReadFile(path); err == nil && string(old) == content {
			continue
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			return err
		}
	}
	return nil
}

// moveTags points the tags that services have of their own to their present images.
func (p *play) moveTags() error {
	for _, s := range p.project.Services {
		if s.Pull == "" {
			continue
		}
		tag, err := name.NewTag(p.at.Tag(s))
		if err != nil {
			return err
		}
		if err := remote.Tag(tag, theImages["witness:"+s.Image], remote.WithTransport(transport{theRegistry})); err != nil {
			return err
		}
	}
	return nil
}

// compose runs the side's Compose. It returns an error only if that does not exit by itself.
func (p *play) compose(ctx context.Context, args ...string) (code int, output string, err error) {
	program := []string{"satl", "compose"}
	if p.isDocker() {
		// The classic builder needs no plugin.
		program = []string{"env", "DOCKER_BUILDKIT=0", "COMPOSE_BAKE=false", "docker-compose"}
	}
	ctx, cancel := context.WithTimeout(ctx, testutil.Scaled(2*time.Minute))
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := p.command(ctx, append(program, args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.directory(), &stdout, &stderr
	err = cmd.Run()
	p.printed = stdout.String() + stderr.String()
	if code = cmd.ProcessState.ExitCode(); code < 0 {
		return 0, "", fmt.Errorf("compose %s: %w", strings.Join(args, " "), errors.Join(err, ctx.Err()))
	}
	return code, stdout.String(), nil
}
