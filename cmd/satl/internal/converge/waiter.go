// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service/progress"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/loop"
)

// Changed is a service that a command has created or updated.
type Changed struct {
	ID   string
	Name string // or its ID, if the daemon chose the name
	Ref  string // how docker's progress names it
}

// waiter is a command.Cli that notes which services a command changes. It then waits for them, and
// says why their tasks fail.
type waiter struct {
	command.Cli
	client   *NotingClient
	failures *Failures
	quiet    bool
}

func newWaiter(docker command.Cli, quiet bool) waiter {
	return waiter{docker, &NotingClient{APIClient: docker.Client()}, NewFailures(docker), quiet}
}

// Client implements command.Cli.
func (w waiter) Client() client.APIClient { return w.client }

// NotingClient records the services that are created or updated through it.
type NotingClient struct {
	client.APIClient
	Services []Changed
}

// ServiceCreate implements client.ServiceAPIClient.
func (c *NotingClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	created, err := c.APIClient.ServiceCreate(ctx, spec, o)
	if err == nil {
		c.Services = append(c.Services, Changed{ID: created.ID, Name: cmp.Or(spec.Name, created.ID), Ref: created.ID})
	}
	return created, err
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c *NotingClient) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	updated, err := c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
	if err == nil {
		c.Services = append(c.Services, Changed{ID: id, Name: spec.Name, Ref: cmp.Or(spec.Name, id)})
	}
	return updated, err
}

// awaitAll waits for the changed services, one after the other. check, which may be nil, judges one that has converged.
func (w waiter) awaitAll(ctx context.Context, check func(Changed) error) error {
	var errs []error
	for _, s := range w.client.Services {
		err := w.converge(ctx, s.Ref)
		if errors.Is(err, errCompleted) {
			fmt.Fprintf(w.Err(), "satl: %s: %v\n", s.Name, err)
			continue
		}
		if ctx.Err() != nil {
			return errors.Join(append(errs, ctx.Err())...)
		}
		if err == nil && check != nil {
			err = check(s)
		} else if err != nil && len(w.client.Services) > 1 && !errors.As(err, new(exhaustedError)) {
			err = fmt.Errorf("%s: %w", s.Name, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// converge shows docker's progress bars until a service has converged. Unlike docker, it also returns
// when that can no longer happen, with the error of awaitEnd. A hold at healthy canaries is a success.
func (w waiter) converge(ctx context.Context, service string) error {
	err := w.reporting(ctx, func(out io.WriteCloser) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		go func() { cancel(awaitEnd(ctx, w.client, service)) }()
		err := progress.ServiceProgress(ctx, w.client, service, out)
		return cmp.Or(context.Cause(ctx), err)
	})
	if err != nil && w.reportHold(ctx, service) {
		return nil
	}
	return err
}

// reporting runs wait, which may write progress messages. Meanwhile it prints the failures of all changed
// services: wait may never end, and the others would then not get their turn.
func (w waiter) reporting(ctx context.Context, wait func(progress io.WriteCloser) error) error {
	out := &output.Bars{Out: w.Out()}
	if w.quiet {
		out.Out = streams.NewOut(io.Discard)
	}
	report := func(ctx context.Context) {
		if text := w.failures.News(ctx, w.client.Services); text != "" {
			out.Interrupt(w.Err(), text)
		}
	}
	polling, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for loop.Sleep(polling, FailurePoll) {
			report(polling)
		}
	})
	err := wait(out)
	stop()
	wg.Wait()
	if !errors.Is(ctx.Err(), context.Canceled) || errors.As(context.Cause(ctx), new(exhaustedError)) { // not after a signal
		report(context.WithoutCancel(ctx)) // the failure that has ended the wait
	}
	return cmp.Or(err, out.Close())
}

// explain adds the causes of the services' failures to the error of a wait.
func (w waiter) explain(err error) error {
	if exit.ErrorText(err) == "" {
		return err
	}
	for _, s := range w.client.Services {
		if cause := w.failures.causes[s.ID]; cause != "" {
			err = fmt.Errorf("%w\n%s", err, cause)
		}
	}
	return err
}

// names returns the names of the changed services.
func (w waiter) names() (names []string) {
	for _, s := range w.client.Services {
		names = append(names, s.Name)
	}
	return names
}
