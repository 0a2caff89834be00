// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
)

// detach removes the interfaces and the network namespace of an ended run. The namespace stays while other containers
// run in it (`--network container:ID`), so that the next run joins them. They get no traffic until then: the ended
// container may have been their VPN.
func (r *remover) detach(ctx context.Context, run string) error {
	c, known := r.registry.byID(run) // on Linux, each run has the ID of its container
	if !known || r.jailFirst {
		return r.networks.Detach(ctx, run)
	}
	if owner := r.registry.namespaceOwner(c); owner != c {
		r.bg.Go(func() { r.releaseNamespace(owner) })
	}
	if state := c.record().State; state == Removing || state == Dead || !r.registry.networkShared(c) {
		return r.networks.Detach(ctx, run)
	}
	for _, a := range r.networks.Attachments(run) {
		if err := r.networks.Leave(ctx, run, a.NetworkID); err != nil {
			return err
		}
	}
	return nil
}

// releaseNamespace removes the namespace that a stopped container has kept for others, once the last of them has ended.
func (r *remover) releaseNamespace(owner *Container) {
	run := owner.runtimeID()
	r.bg.retry(r.log.with(owner.record()), "remove shared network namespace", func(ctx context.Context) error {
		return r.ifStopped(ctx, owner, run, func() error { return r.deleteRun(ctx, run) })
	})
}

// networkShared reports whether another container runs or starts in the network namespace of owner.
func (reg *registry) networkShared(owner *Container) bool {
	return slices.ContainsFunc(reg.all(), func(c *Container) bool {
		active := c.starting.Load() || c.record().State.Live()
		return active && c != owner && reg.namespaceOwner(c) == owner
	})
}

// namespaceOwner returns the container whose network namespace c joins, directly or through others. It returns c if there is none.
func (reg *registry) namespaceOwner(c *Container) *Container {
	var visited []*Container // containers can name each other, although they then never start
	for at := c; !slices.Contains(visited, at); {
		host := at.record().HostConfig
		if host == nil || !host.NetworkMode.IsContainer() {
			return at
		}
		next, err := reg.find(host.NetworkMode.ConnectedContainer())
		if err != nil { // it was removed
			break
		}
		visited, at = append(visited, at), next
	}
	return c
}
