// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/files"
	"satld/executor/internal/record"
	"satld/internal/util/fault"
	"satld/network"
	"satld/swarmspec"
)

// acquire finds a container and begins an operation on it. The caller must release it.
func (a *containerAPI) acquire(ctx context.Context, ref string) (*Container, error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return nil, err
	}
	return c, c.acquire(ctx)
}

// Connect adds a container of `run` to a network. A running one gets an interface there at
// once. The errors have Docker's texts.
func (a *containerAPI) Connect(ctx context.Context, ref string, e Endpoint) error {
	c, err := a.acquire(ctx, ref)
	if err != nil {
		return err
	}
	defer c.release()
	rec := c.record()
	if err := checkConnect(rec, e, a.networkName(e.NetworkID)); err != nil {
		return err
	}
	err = a.records.update(c, func(r *Record) { r.Endpoints = append(slices.Clip(r.Endpoints), e) })
	if err == nil && rec.State.Live() {
		err = a.rewire(ctx, c, func(r Record) error {
			_, _, err := a.networks.Attach(ctx, r.RuntimeID(), r.Places())
			return err
		})
	}
	if err != nil {
		undo := context.WithoutCancel(ctx)
		if rec.State.Live() {
			_ = a.networks.Leave(undo, rec.RuntimeID(), e.NetworkID)
		}
		_ = a.records.update(c, func(r *Record) { r.Leave(e.NetworkID) })
		a.networkSetup.detach(c.record(), e)
		return err
	}
	a.events.network(dockerevents.ActionConnect, a.networks, e.NetworkID, c.id)
	return nil
}

// checkConnect returns an error if the container cannot be connected to a network.
func checkConnect(r Record, e Endpoint, name string) error {
	_, has := r.Endpoint(e.NetworkID)
	_, none := r.Endpoint(network.NoneID)
	switch {
	case r.State == Removing || r.State == Dead:
		return fault.Conflict("container %s is marked for removal and cannot be connected or disconnected to the network", r.ID)
	case r.TaskID != "":
		return fault.Conflict("container %s belongs to service %s: add the network to the service", r.Name, r.ServiceName)
	case r.Host || r.HostConfig.NetworkMode.IsContainer():
		return fault.Invalid("container sharing network namespace with another container or host cannot be connected to any other network")
	case has:
		return cerrdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("endpoint with name %s already exists in network %s", r.Name, name))
	case none || e.NetworkID == network.NoneID && len(r.Endpoints) > 0:
		return fault.Invalid("container cannot be connected to multiple networks with one of the networks in private (none) mode")
	}
	return nil
}

// Disconnect removes a container of `run` from a network, and its interface there if it runs.
func (a *containerAPI) Disconnect(ctx context.Context, ref, networkID string) error {
	c, err := a.acquire(ctx, ref)
	if err != nil {
		return err
	}
	defer c.release()
	rec := c.record()
	e, has := rec.Endpoint(networkID)
	switch {
	case !has:
		return fmt.Errorf("container %s is not connected to network %s", c.id, a.networkName(networkID))
	case rec.TaskID != "":
		return fault.Conflict("container %s belongs to service %s: remove the network from the service", rec.Name, rec.ServiceName)
	}
	if err := a.records.update(c, func(r *Record) { r.Leave(networkID) }); err != nil {
		return err
	}
	if rec.State.Live() {
		err := a.rewire(ctx, c, func(r Record) error { return a.networks.Leave(ctx, r.RuntimeID(), networkID) })
		if err != nil {
			_ = a.records.update(c, func(r *Record) { r.Endpoints = rec.Endpoints })
			return err
		}
	}
	a.networkSetup.detach(rec, e)
	a.events.network(dockerevents.ActionDisconnect, a.networks, networkID, c.id)
	return nil
}

// rewire changes the interfaces of a running container, and then its files, names and
// published ports.
func (a *containerAPI) rewire(ctx context.Context, c *Container, change func(Record) error) error {
	rec, err := a.networkSetup.attach(ctx, c)
	if err != nil {
		return err
	}
	before := a.networks.Attachments(rec.RuntimeID())
	if err := change(rec); err != nil {
		return err
	}
	if err := files.Update(a.specs.dir, a.specs.dns, rec, before, a.networks.Attachments(rec.RuntimeID())); err != nil {
		return err
	}
	a.backends.update(context.WithoutCancel(ctx), c)
	return nil
}

// Unlink removes a link of `run --link`, which is named CONTAINER/ALIAS.
func (a *containerAPI) Unlink(ref, alias string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	isLink := func(link string) bool {
		_, is := record.SplitLink(link)
		return is == alias
	}
	if !slices.ContainsFunc(c.record().HostConfig.Links, isLink) {
		return cerrdefs.ErrNotFound.WithMessage(fmt.Sprintf("Cannot get parent /%s for link /%s/%s", ref, ref, alias))
	}
	err = a.records.update(c, func(r *Record) {
		host := *r.HostConfig
		host.Links = slices.DeleteFunc(slices.Clone(host.Links), isLink)
		r.HostConfig = &host
	})
	if err == nil && c.record().State.Live() {
		a.backends.update(context.WithoutCancel(a.bg.ctx), c)
	}
	return err
}

func (a *containerAPI) networkName(id string) string {
	name, _ := networkAttributes(a.networks, id)
	return name
}

// networkAttributes returns the name and the driver of a network, as Docker shows them.
func networkAttributes(networks Networks, id string) (name, driver string) {
	switch id {
	case network.DefaultID:
		return "bridge", "bridge"
	case network.NoneID:
		return "none", "null"
	}
	n, known := networks.Get(id)
	switch {
	case !known:
		return id, "overlay" // this node has not joined it yet
	case n.VNI != 0:
		return n.Name, "overlay"
	case n.OnLAN():
		return n.Name, swarmspec.LANDriver
	}
	return n.Name, "bridge"
}
