// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/docker/docker/api/types/container"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/loop"
)

const (
	containerRounds = 7
	probes          = 4 // in each round; a container's log has the ends of one more
	probeInterval   = 200 * time.Millisecond
)

var taskArgs, probeArgs = []string{"/sleep", "3600"}, []string{"/sleep", "0"}

type durations struct{ starts, probes []time.Duration }

func (d *daemon) measureContainers(ctx context.Context) error {
	var ours, plain durations
	for round := range containerRounds {
		if err := errors.Join(d.runContainer(ctx, &ours), d.runJail(ctx, fmt.Sprint(filepath.Base(d.dir), "-", round), &plain)); err != nil {
			return err
		}
	}
	printRow("a container's start, against ocijail create and start", ratio(median(ours.starts), median(plain.starts)), "4 times")
	printRow("a command probe, against ocijail exec", ratio(median(ours.probes), median(plain.probes)), "1.3 times")
	return nil
}

func (d *daemon) runContainer(ctx context.Context, into *durations) error {
	c, err := d.ContainerCreate(ctx, &container.Config{Image: imageName, Cmd: taskArgs, Healthcheck: &container.HealthConfig{
		Test: append([]string{"CMD"}, probeArgs...), Interval: probeInterval,
	}}, nil, nil, nil, "")
	if err != nil {
		return err
	}
	loop.Sleep(ctx, time.Second) // the kernel removes the previous jail
	took, err := timed(func() error { return d.ContainerStart(ctx, c.ID, container.StartOptions{}) })
	if into.starts = append(into.starts, took); err != nil {
		return err
	}
	err = await(ctx, "passed probes", 3*time.Second, func() (bool, error) {
		got, err := d.ContainerInspect(ctx, c.ID)
		if err != nil || got.State.Health == nil || got.State.Health.Status != container.Healthy || len(got.State.Health.Log) <= probes {
			return false, err
		}
		for i := range probes { // from end to end, so that all of satld's work counts
			log := got.State.Health.Log
			into.probes = append(into.probes, log[i+1].End.Sub(log[i].End)-probeInterval)
		}
		return true, nil
	})
	return errors.Join(err, d.ContainerRemove(ctx, c.ID, container.RemoveOptions{Force: true}))
}

// runJail is runContainer with ocijail alone. The jail has a network stack, but no interface.
func (d *daemon) runJail(ctx context.Context, name string, into *durations) (err error) {
	process := func(args []string) *specs.Process {
		return &specs.Process{Args: args, Cwd: "/", Env: []string{"PATH=/"}}
	}
	err = errors.Join(writeJSON(d.dir+"/probe.json", *process(probeArgs)), writeJSON(d.dir+"/config.json", specs.Spec{
		Version: "1.0.2", Process: process(taskArgs), Root: &specs.Root{Path: d.dir + "/root"},
		Mounts:      []specs.Mount{{Destination: "/dev", Type: "devfs", Source: "devfs", Options: []string{"ruleset=4"}}},
		Annotations: map[string]string{"org.freebsd.jail.vnet": "new"},
	}))
	if err != nil {
		return err
	}
	ocijail := func(args ...string) error {
		cmd := exec.Command("ocijail", append([]string{"--root", d.dir + "/ocijail"}, args...)...)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	}
	defer func() { err = errors.Join(err, ocijail("delete", "--force", name)) }()
	loop.Sleep(ctx, time.Second)
	took, err := timed(func() error { return errors.Join(ocijail("create", "-b", d.dir, name), ocijail("start", name)) })
	into.starts = append(into.starts, took)
	for i := 0; i < probes && err == nil; i++ {
		took, err = timed(func() error {
			loop.Sleep(ctx, probeInterval) // so that a late timer counts here too
			return ocijail("exec", name, "--process", d.dir+"/probe.json")
		})
		into.probes = append(into.probes, took-probeInterval)
	}
	return err
}

func writeJSON[T specs.Spec | specs.Process](path string, value T) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
