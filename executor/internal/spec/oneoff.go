// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/internal/host/platform"
	"satld/internal/model/oneoff"
	"satld/swarmspec"
	"satld/traffic"
)

// labelOneOff has the name of the service on the container of a one-off command.
const labelOneOff = "satl.run"

// OneOffRecord returns the record of a one-off command's container. It has the settings of a task, but not its
// identity, ports, aliases or probes. spec is as in TaskRecord.
func OneOffRecord(t *api.Task, spec *api.ContainerSpec, req oneoff.Request) (record.Record, error) {
	t = t.Copy()
	// A command is no machine on the LAN, and there may be no address for it.
	t.Networks = slices.DeleteFunc(t.Networks, func(a *api.NetworkAttachment) bool { return a.Network != nil && swarmspec.IsLAN(a.Network) })
	task, err := translateTask(t, spec)
	if err != nil {
		return record.Record{}, err
	}
	r := record.Record{
		ID: task.ID, Name: task.ServiceName + "-run-" + record.ShortID(task.ID), Image: task.Image, Created: task.Created,
		Config: task.Config, HostConfig: task.HostConfig, Host: task.Host, Stack: traffic.AppOf(spec.Labels),
		OneOff: true, RemoveVolumes: true,
		Discarded: true, // the next daemon has no connection to its client
	}
	for _, e := range task.Endpoints {
		r.Endpoints = append(r.Endpoints, record.Endpoint{NetworkID: e.NetworkID, Links: e.Links})
	}
	c, h := r.Config, r.HostConfig
	// Other labels would make satld probe the container, and proxies such as Traefik route to it.
	maps.DeleteFunc(c.Labels, func(name, _ string) bool { return !strings.HasPrefix(name, labelJail) })
	c.Labels[labelOneOff] = task.ServiceName
	c.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
	c.Hostname = "" // with the service's, `psql -h db` would connect to this container
	c.OpenStdin, c.StdinOnce = true, true
	// The service's stop signal is meant for its server: a shell ignores Apache's SIGWINCH.
	c.StopSignal = "SIGTERM"
	h.LogConfig = container.LogConfig{Type: "none"} // the output may be a dump of a database
	// On Linux, process 1 would ignore Ctrl-C. The service's setting says nothing: clients send false by default.
	h.Init = new(platform.OS == "linux" && !req.NoInit)
	applyRequest(c, h, req)
	return r, nil
}

// applyRequest replaces the service's settings with those of a client.
func applyRequest(c *container.Config, h *container.HostConfig, req oneoff.Request) {
	if len(req.Entrypoint) > 0 {
		c.Entrypoint, c.Cmd = req.Entrypoint, nil
	}
	if len(req.Command) > 0 {
		c.Cmd = req.Command
	}
	c.Env = slices.Concat(c.Env, req.Env)
	c.User = cmp.Or(req.User, c.User)
	c.WorkingDir = cmp.Or(req.Dir, c.WorkingDir)
	c.Tty = req.Terminal != nil
	if c.Tty {
		h.ConsoleSize = [2]uint{uint(req.Terminal.Rows), uint(req.Terminal.Columns)}
	}
}
