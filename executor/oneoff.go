// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"io"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/template"

	"satld/executor/internal/spec"
	"satld/internal/model/oneoff"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

// CreateOneOff creates the container of a one-off command, without starting it.
func (e *taskExecutor) CreateOneOff(ctx context.Context, o oneoff.Order) (oneoff.Container, error) {
	t, node := o.Task.Task, e.description()
	expanded, err := template.ExpandContainerSpec(node, t)
	if err != nil {
		return nil, fmt.Errorf("expand templates of the container spec: %w", err)
	}
	rec, err := spec.OneOffRecord(t, expanded, o.Request)
	if err != nil {
		return nil, err
	}
	e.specs.setHostname(&rec)
	given := newDependencies()
	given.secrets.Add(o.Secrets...)
	given.configs.Add(o.Configs...)
	files, err := spec.TaskFiles(expanded, template.NewTemplatedDependencyGetter(given.forTask(t), t, node))
	if err != nil {
		return nil, err
	}
	img, err := e.source.ensure(ctx, imageOfTask(t))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", oneoff.ErrNoImage, err)
	}
	if err := spec.FillFrom(&rec, img); err != nil {
		return nil, err
	}
	if err := e.specs.resolveMounts(&rec, nil); err != nil {
		return nil, err
	}
	markExternal(&rec, t, expanded)
	if err := e.networkSetup.ensure(ctx, t.Networks); err != nil {
		return nil, err
	}
	c := newContainer(rec)
	if err := e.containers.add(ctx, c); err != nil {
		return nil, err
	}
	c.attaching.Add(1) // the runtime keeps all output for Wait
	return &oneOff{api: e.containers, c: c, files: files, releaseOutput: c.addReader()}, nil
}

// oneOff implements oneoff.Container.
type oneOff struct {
	api           *containerAPI
	c             *Container
	files         []jail.File
	releaseOutput func()
}

func (o *oneOff) Start(ctx context.Context) *oneoff.Exit {
	err := o.api.start(ctx, o.c, o.files)
	if err == nil {
		return nil
	}
	exit := &oneoff.Exit{Code: oneoff.CodeFailed, Error: "cannot start the command: " + fault.Text(err)}
	if failed, ok := errors.AsType[*jail.StartError](err); ok {
		exit.Code = failed.ExitCode
	}
	return exit
}

func (o *oneOff) Wait(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) oneoff.Exit {
	failed := func(why string) oneoff.Exit { return oneoff.Exit{Code: oneoff.CodeFailed, Error: why} }
	if err := o.api.runtime.Attach(ctx, o.c.runtimeID(), jail.FromStart, stdin, stdout, stderr); err != nil {
		return failed("cannot read the command's output: " + fault.Text(err))
	}
	if _, done := o.c.run(); !loop.Wait(ctx, done, -1) {
		return failed("the command has not ended")
	}
	switch rec := o.c.record(); {
	case rec.StoppedForShutdown():
		return failed("the command was stopped because its node is shutting down")
	case rec.Phase.Stops(): // it may have exited with 0 although its work is not done
		return failed("the command's container was stopped")
	case rec.ExitCode < 0:
		return failed("the command has ended, but its exit code is lost")
	case rec.NodeShort && rec.ExitCode != 0:
		return oneoff.Exit{Code: rec.ExitCode, Error: "the command was killed because its node was short of memory"}
	case rec.OOMKilled && rec.ExitCode != 0:
		return oneoff.Exit{Code: rec.ExitCode, Error: "the command ran out of memory; the service's limit also applies to it"}
	default:
		return oneoff.Exit{Code: rec.ExitCode}
	}
}

func (o *oneOff) Signal(ctx context.Context, name string) error {
	sig, err := parseSignal(name)
	if err != nil {
		return err
	}
	o.warnUnlessEnded("cannot signal one-off command", o.api.runtime.Kill(ctx, o.c.runtimeID(), int(sig)))
	return nil
}

func (o *oneOff) Resize(ctx context.Context, size oneoff.Size) {
	o.warnUnlessEnded("cannot resize terminal of one-off command", o.api.Resize(ctx, o.c.id, size.Columns, size.Rows))
}

// warnUnlessEnded logs an error that is no reason to interrupt the command.
func (o *oneOff) warnUnlessEnded(message string, err error) {
	ended := cerrdefs.IsNotFound(err) || cerrdefs.IsConflict(err)
	if err != nil && !ended {
		o.api.log.with(o.c.record()).Warn(message, "err", err)
	}
}

func (o *oneOff) Remove() {
	o.releaseOutput()
	o.api.resumeDiscard(o.c)
}
