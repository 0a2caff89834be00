// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/host/bsdsys"
	"satld/internal/util/loop"
)

const (
	firstPort   = 28000
	scaleRounds = 3
	withdrawals = 20
	// aftermath covers the work that follows a start or stop, until the jail is gone.
	aftermath = 15 * time.Second
)

func serviceName(i int) string { return fmt.Sprint("web", i) }

func (d *daemon) measureServices(ctx context.Context, services int) error {
	var slowest []time.Duration
	created := 0
	for _, count := range []int{1, services} {
		for ; created < count; created++ {
			if err := d.createService(ctx, created); err != nil {
				return err
			}
		}
		if loop.Sleep(ctx, aftermath); slowest == nil {
			if err := d.measureScaling(ctx); err != nil {
				return err
			}
		}
		idle, err := countProcesses(ctx, time.Minute, func() error { return nil })
		if err != nil {
			return err
		}
		printRow(fmt.Sprintf("processes in an idle minute, services: %d", count), fmt.Sprint(idle), "30")
		took, err := d.withdraw(ctx)
		if err != nil {
			return err
		}
		slowest = append(slowest, slices.Max(took))
		printRow("  the median withdrawal", median(took).Round(time.Millisecond).String(), "")
	}
	printRow(fmt.Sprintf("the slowest of %d withdrawals, %d services against 1", withdrawals, services), ratio(slowest[1], slowest[0]), "2 times")
	return nil
}

// createService starts a published service in an overlay network, with an HTTP probe.
func (d *daemon) createService(ctx context.Context, i int) error {
	_, err := d.ServiceCreate(ctx, swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: serviceName(i)},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{
				Image: imageName, Command: []string{"/testapp"}, Labels: map[string]string{"satl.health.http": "/health"},
				// With the default interval, the probes alone would overload an emulated machine.
				Healthcheck: &container.HealthConfig{Interval: 30 * time.Second, Timeout: 30 * time.Second, StartPeriod: patience, StartInterval: time.Second},
			},
			Networks: []swarm.NetworkAttachmentConfig{{Target: networkName}},
		},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishedPort: uint32(firstPort + i), TargetPort: 80}}}, //nolint:gosec // satld checks it
	}, swarm.ServiceCreateOptions{})
	if err != nil {
		return err
	}
	return d.awaitTasks(ctx, i, 1)
}

// awaitTasks waits until a service has this many running tasks.
func (d *daemon) awaitTasks(ctx context.Context, i int, count uint64) error {
	return await(ctx, "the tasks of "+serviceName(i), time.Second, func() (bool, error) {
		tasks, err := d.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", serviceName(i)))})
		tasks = slices.DeleteFunc(tasks, func(t swarm.Task) bool { return t.Status.State != swarm.TaskStateRunning })
		return uint64(len(tasks)) == count, err
	})
}

func (d *daemon) scale(ctx context.Context, replicas uint64) error {
	s, _, err := d.ServiceInspectWithRaw(ctx, serviceName(0), swarm.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	s.Spec.Mode.Replicated.Replicas = &replicas
	if _, err := d.ServiceUpdate(ctx, s.ID, s.Version, s.Spec, swarm.ServiceUpdateOptions{}); err != nil {
		return err
	}
	return d.awaitTasks(ctx, 0, replicas)
}

// measureScaling reports the lowest counts, because other rounds can include periodic work.
func (d *daemon) measureScaling(ctx context.Context) error {
	counts := map[uint64][]int{}
	for _, replicas := range slices.Repeat([]uint64{2, 1}, scaleRounds) {
		n, err := countProcesses(ctx, aftermath, func() error { return d.scale(ctx, replicas) })
		if err != nil {
			return err
		}
		counts[replicas] = append(counts[replicas], n)
	}
	printRow("processes for a task's start, with overlay and ingress", fmt.Sprint(slices.Min(counts[2]), " of ", counts[2]), "12")
	printRow("processes for its stop", fmt.Sprint(slices.Min(counts[1]), " of ", counts[1]), "6")
	return nil
}

// countProcesses returns how many processes start on the host during f and for a time after it.
func countProcesses(ctx context.Context, after time.Duration, f func() error) (int, error) {
	var failure error
	started := func() (sum int) {
		for _, kind := range []string{"v_forks", "v_vforks", "v_rforks"} {
			n, err := bsdsys.Host.Number(ctx, "vm.stats.vm."+kind)
			sum, failure = sum+n, errors.Join(failure, err)
		}
		return sum
	}
	before := started()
	if err := f(); err != nil {
		return 0, err
	}
	loop.Sleep(ctx, after)
	count := started() - before
	return count, errors.Join(failure, ctx.Err())
}

// withdraw returns the times from the node's decisions to withdraw a task until pf has the change, as satld logs
// them. A client's own clock would mostly measure the order's way to the node.
func (d *daemon) withdraw(ctx context.Context) (all []time.Duration, err error) {
	logged := regexp.MustCompile(`msg="withdrawn from traffic".* name=` + serviceName(0) + `\..* took=(\S+)\n`)
	read := func() ([][]string, error) {
		text, err := os.ReadFile(d.log.Name())
		return logged.FindAllStringSubmatch(string(text), -1), err
	}
	tasks, err := d.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", serviceName(0)), filters.Arg("desired-state", "running"))})
	if err != nil || len(tasks) != 1 {
		return nil, errors.Join(fmt.Errorf("%d tasks, want 1", len(tasks)), err)
	}
	earlier, err := read()
	if err != nil {
		return nil, err
	}
	var lines [][]string
	err = await(ctx, "the withdrawals", 0, func() (done bool, err error) {
		for _, verb := range []string{"unready", "ready"} {
			err = errors.Join(err, d.post(ctx, "/satl/v1/tasks/"+tasks[0].ID+"/"+verb))
			loop.Sleep(ctx, 2*time.Second) // together they span over a minute, and so all periodic work
		}
		if err == nil {
			lines, err = read()
		}
		return len(lines) >= len(earlier)+withdrawals, err
	})
	if err != nil {
		return nil, err
	}
	for _, line := range lines[len(earlier):] {
		took, err := time.ParseDuration(line[1])
		if err != nil {
			return nil, err
		}
		all = append(all, took)
	}
	return all, nil
}

func (d *daemon) post(ctx context.Context, path string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://satld"+path, nil)
	if err != nil {
		return err
	}
	response, err := d.HTTPClient().Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("POST %s: %s: %s", path, response.Status, text)
	}
	return err
}
