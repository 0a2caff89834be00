// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/test/clients/internal/report"
	"satld/test/clients/internal/sequence"
)

// pollInterval is the least time between two looks at a project.
const pollInterval = 200 * time.Millisecond

// observe returns what a user can see of a step that began at since. It returns an error while the
// project is still changing.
func (p *play) observe(ctx context.Context, step sequence.Step, since time.Time) (sequence.Facts, error) {
	processes, running := p.journal.read()
	if err := p.checkAtRest(ctx, running); err != nil {
		return nil, err
	}
	facts := p.project.History(step, since, processes)
	if err := errors.Join(p.observeInside(facts, running), p.observeOutside(ctx, facts)); err != nil {
		return nil, err
	}
	if now, _ := p.journal.read(); !slices.Equal(now, processes) {
		return nil, errors.New("processes are starting or ending")
	}
	return facts, nil
}

// observeInside adds the data that the processes have, and the names that they reach.
func (p *play) observeInside(facts sequence.Facts, running []witness) error {
	var names []string
	for _, s := range p.project.Services {
		names = append(names, s.Name)
	}
	for _, w := range running {
		answer, err := w.ask(report.Request{Names: names})
		if err != nil {
			return err
		}
		facts.Add(sequence.Data, w.Service, answer.Volumes)
		facts.Add(sequence.Files, w.Service, answer.Files)
		for _, name := range names {
			if answer.Names[name] == "" && facts.Get(sequence.Runs, name) != "" {
				return fmt.Errorf("%s does not reach %s, which runs", w.Service, name)
			}
			facts.Add(sequence.Name, name, answer.Names[name])
		}
	}
	return nil
}

// observeOutside adds the ports that answer, and the named volumes.
func (p *play) observeOutside(ctx context.Context, facts sequence.Facts) error {
	for i, s := range p.project.Services {
		if !s.Port {
			continue
		}
		reply, err := p.net.Ask("tcp", fmt.Sprintf("%s:%d", uplink, p.at.FirstPort+i))
		if err != nil && facts.Get(sequence.Runs, s.Name) != "" {
			return fmt.Errorf("%s runs, but its port does not answer: %w", s.Name, err)
		}
		facts.Add(sequence.Port, s.Name, reply)
	}
	volumes, err := p.api.VolumeList(ctx, volume.ListOptions{})
	for _, v := range volumes.Volumes {
		if name, ours := strings.CutPrefix(v.Name, p.at.Name+"_"); ours {
			facts.Add(sequence.Volumes, "", name)
		}
	}
	return err
}

// checkAtRest returns an error unless the engine's containers are the running processes, and all of them serve.
func (p *play) checkAtRest(ctx context.Context, running []witness) error {
	for _, w := range running {
		if w.Ready.IsZero() || !w.Stopping.IsZero() {
			return fmt.Errorf("%s is starting or stopping", w.Service)
		}
	}
	containers, err := p.api.ContainerList(ctx, container.ListOptions{Filters: filter("name", p.at.Name)})
	if err != nil {
		return err
	}
	if len(containers) != len(running) {
		return fmt.Errorf("%d containers run, and %d processes", len(containers), len(running))
	}
	for _, c := range containers {
		if c.State != container.StateRunning || strings.Contains(c.Status, "starting") {
			return fmt.Errorf("container %s: %s", c.Names, c.Status)
		}
	}
	if p.isDocker() {
		return nil
	}
	return p.checkNoRollout(ctx)
}

// checkNoRollout returns an error while satld updates a service of the project, or is about to start a task.
func (p *play) checkNoRollout(ctx context.Context) error {
	ours := filter("label", "com.docker.stack.namespace="+p.at.Name)
	services, err := p.api.ServiceList(ctx, swarm.ServiceListOptions{Filters: ours})
	if err != nil {
		return err
	}
	for _, s := range services {
		if s.UpdateStatus != nil && s.UpdateStatus.State == swarm.UpdateStateUpdating {
			return fmt.Errorf("%s is being updated", s.Spec.Name)
		}
		tasks, err := p.api.TaskList(ctx, swarm.TaskListOptions{Filters: filter("service", s.ID)})
		if err != nil {
			return err
		}
		for _, task := range tasks {
			if slices.Contains(beforeStart, task.Status.State) && task.DesiredState != swarm.TaskStateShutdown {
				return fmt.Errorf("a task of %s is %s", s.Spec.Name, task.Status.State)
			}
		}
	}
	return nil
}

func filter(key, value string) filters.Args { return filters.NewArgs(filters.Arg(key, value)) }

var beforeStart = []swarm.TaskState{
	swarm.TaskStateNew, swarm.TaskStatePending, swarm.TaskStateAssigned, swarm.TaskStateAccepted,
	swarm.TaskStatePreparing, swarm.TaskStateReady, swarm.TaskStateStarting,
}
