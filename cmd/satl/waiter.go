// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service/progress"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/docker/docker/pkg/jsonmessage"

	"satld/internal/util/loop"
)

// changed is a service that a command has created or updated.
type changed struct {
	id   string
	name string // or its ID, if the daemon chose the name
	ref  string // how docker's progress names it
}

// waiter is a command.Cli that notes which services a command changes. It then waits for them, and
// says why their tasks fail.
type waiter struct {
	command.Cli
	client   *notingClient
	failures *failures
	quiet    bool
}

func newWaiter(docker command.Cli, quiet bool) waiter {
	return waiter{docker, &notingClient{APIClient: docker.Client()}, newFailures(docker), quiet}
}

// Client implements command.Cli.
func (w waiter) Client() client.APIClient { return w.client }

type notingClient struct {
	client.APIClient
	services []changed
}

// ServiceCreate implements client.ServiceAPIClient.
func (c *notingClient) ServiceCreate(ctx context.Context, spec swarm.ServiceSpec, o swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	created, err := c.APIClient.ServiceCreate(ctx, spec, o)
	if err == nil {
		c.services = append(c.services, changed{id: created.ID, name: cmp.Or(spec.Name, created.ID), ref: created.ID})
	}
	return created, err
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c *notingClient) ServiceUpdate(ctx context.Context, id string, v swarm.Version, spec swarm.ServiceSpec, o swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	updated, err := c.APIClient.ServiceUpdate(ctx, id, v, spec, o)
	if err == nil {
		c.services = append(c.services, changed{id: id, name: spec.Name, ref: cmp.Or(spec.Name, id)})
	}
	return updated, err
}

// awaitAll waits for the changed services, one after the other. check, which may be nil, judges one that has converged.
func (w waiter) awaitAll(ctx context.Context, check func(changed) error) error {
	var errs []error
	for _, s := range w.client.services {
		err := w.converge(ctx, s.ref)
		if errors.Is(err, errCompleted) {
			fmt.Fprintf(w.Err(), "satl: %s: %v\n", s.name, err)
			continue
		}
		if ctx.Err() != nil {
			return errors.Join(append(errs, ctx.Err())...)
		}
		if err == nil && check != nil {
			err = check(s)
		} else if err != nil && len(w.client.services) > 1 && !errors.As(err, new(exhaustedError)) {
			err = fmt.Errorf("%s: %w", s.name, err)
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
	out := &bars{out: w.Out()}
	if w.quiet {
		out.out = streams.NewOut(io.Discard)
	}
	report := func(ctx context.Context) {
		if text := w.failures.news(ctx, w.client.services); text != "" {
			out.interrupt(w.Err(), text)
		}
	}
	polling, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for loop.Sleep(polling, failurePoll) {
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
	if errorText(err) == "" {
		return err
	}
	for _, s := range w.client.services {
		if cause := w.failures.causes[s.id]; cause != "" {
			err = fmt.Errorf("%w\n%s", err, cause)
		}
	}
	return err
}

// names returns the names of the changed services.
func (w waiter) names() (names []string) {
	for _, s := range w.client.services {
		names = append(names, s.name)
	}
	return names
}

// bars displays progress messages. Docker's display moves the cursor up to its earlier lines, so
// other text must end it. The next message then starts a new one below.
type bars struct {
	out *streams.Out

	mu    sync.Mutex
	pipe  *io.PipeWriter // to the display; nil without one
	ended chan struct{}
	err   error
	last  map[string]string // the last message, by its ID
}

// progressMessage is a message for bars. On a terminal it replaces the line with the same ID.
type progressMessage struct {
	ID       string   `json:"id"`
	Status   string   `json:"status"`
	Progress struct{} `json:"progressDetail"`
}

// repeats reports whether a message is the same as the last one with its ID. Docker sends all of them five times a second.
func (b *bars) repeats(message []byte) bool {
	var m progressMessage
	if json.Unmarshal(message, &m) != nil {
		return false
	}
	if b.last == nil {
		b.last = map[string]string{}
	}
	same := b.last[m.ID] == string(message)
	b.last[m.ID] = string(message)
	return same
}

func (b *bars) Write(message []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.out.IsTerminal() && b.repeats(message) {
		return len(message), nil
	}
	if b.pipe == nil {
		r, w := io.Pipe()
		b.pipe, b.ended = w, make(chan struct{})
		go func() {
			defer close(b.ended)
			b.err = cmp.Or(b.err, jsonmessage.DisplayJSONMessagesToStream(r, b.out, nil))
			r.CloseWithError(b.err)
		}()
	}
	return b.pipe.Write(message)
}

// Close waits until all messages are displayed.
func (b *bars) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end()
	return b.err
}

// interrupt writes text to another stream, which may be the same terminal.
func (b *bars) interrupt(to io.Writer, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end()
	fmt.Fprint(to, text)
}

func (b *bars) end() {
	if b.pipe != nil {
		b.pipe.Close()
		<-b.ended
		b.pipe = nil
	}
}
