// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/util/escape"
	"satld/internal/util/loop"
)

const (
	// overrideLife is how long an override outlasts a client that is killed.
	overrideLife     = 15 * time.Second
	overrideRenewal  = overrideLife / 3
	parallelRequests = 8
)

// askEach sends a request for each task. A task that has ended meanwhile causes no error.
func askEach(tasks []Task, ask func(i int, path string) error) error {
	errs := make([]error, len(tasks))
	var group errgroup.Group
	group.SetLimit(parallelRequests)
	for i, t := range tasks {
		group.Go(func() error {
			err := ask(i, "/tasks/"+t.ID)
			ended := errdefs.IsNotFound(err) || errdefs.IsConflict(err)
			if err != nil && !ended {
				errs[i] = fmt.Errorf("task %s: %w", t.SlotName(), err)
			}
			return nil
		})
	}
	return cmp.Or(group.Wait(), errors.Join(errs...))
}

// Signal sends a signal to the running tasks of the selected services.
func (p Project) Signal(ctx context.Context, signal string) error {
	tasks, err := p.runningTasks(ctx)
	if err != nil {
		return err
	}
	for _, t := range tasks {
		fmt.Fprintln(p.Daemon.Out, escape.Line("Sending "+signal+" to "+t.SlotName()))
	}
	return askEach(tasks, func(_ int, path string) error {
		return p.Daemon.Call(ctx, http.MethodPost, path+"/signal", satl.TaskSignal{Signal: signal}, nil)
	})
}

// Top returns a table of the processes of the selected services. The titles are repeated where a node has others.
// With an error, it has the tasks that have answered.
func (p Project) Top(ctx context.Context) (table [][]string, _ error) {
	tasks, err := p.runningTasks(ctx)
	if err != nil {
		return nil, err
	}
	answers := make([]satl.Processes, len(tasks))
	err = askEach(tasks, func(i int, path string) error {
		return p.Daemon.Call(ctx, http.MethodGet, path+"/top", nil, &answers[i])
	})
	var titles []string
	for i, answer := range answers {
		if len(answer.Rows) > 0 && !slices.Equal(titles, answer.Titles) {
			titles = answer.Titles
			table = append(table, append([]string{"SERVICE", "#"}, titles...))
		}
		for _, row := range answer.Rows {
			table = append(table, append([]string{tasks[i].Key(), tasks[i].Replica()}, row...))
		}
	}
	return table, err
}

// WithStopOverride calls do. Meanwhile the override applies to the tasks of the selected services that run now.
// A grace period in the spec would replace the tasks, and apply only to their successors.
func (p Project) WithStopOverride(ctx context.Context, o satl.StopOverride, do func() error) error {
	tasks, err := p.runningTasks(ctx)
	if err != nil {
		return err
	}
	set := func(life time.Duration) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), overrideLife) // it also ends after Ctrl-C
		defer cancel()
		o.For = life
		return askEach(tasks, func(_ int, path string) error {
			return p.Daemon.Call(ctx, http.MethodPost, path+"/stop-override", o, nil)
		})
	}
	setOrWarn := func(life time.Duration) {
		if err := set(life); err != nil {
			display.Of(p.Daemon.Err).Warn("WARNING: cannot update how the tasks stop: " + err.Error())
		}
	}
	defer setOrWarn(0)
	if err := set(overrideLife); err != nil {
		return fmt.Errorf("nothing was stopped: %w", err)
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	doing, done := context.WithCancel(ctx)
	defer done()
	renewing.Go(func() {
		for loop.Sleep(doing, overrideRenewal) {
			setOrWarn(overrideLife)
		}
	})
	return do()
}
