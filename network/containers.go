// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/util/keylock"
	"satld/internal/util/loop"
)

// containers connects containers to networks. Work on one container is done by
// one caller at a time.
type containers struct {
	links links
	file  *stateFile
	log   *slog.Logger
	locks keylock.Locks // by container ID

	mu     sync.Mutex
	strays map[string]bool // containers that Sweep could not detach yet
}

// Lease reserves the addresses that Attach will use and creates nothing yet:
// resolv.conf and the hosts file are written before there is a jail to attach.
// It is idempotent. Detach releases the addresses.
func (c *containers) Lease(ctx context.Context, containerID string, places []Place) ([]Attachment, error) {
	if err := checkID("container", containerID); err != nil {
		return nil, err
	}
	defer c.locks.Lock(containerID)()
	at, _, _, err := c.lease(ctx, containerID, places)
	if err != nil {
		return nil, fmt.Errorf("lease addresses for container %s: %w", containerID, err)
	}
	return slices.Clone(at), nil
}

// lease returns the container's addresses, and the networks in which it had none
// before. fresh reports that the container had no lease at all.
func (c *containers) lease(ctx context.Context, containerID string, places []Place) (at []Attachment, joined []string, fresh bool, err error) {
	had, has := c.file.get().Leases[containerID]
	for _, a := range had {
		if !slices.ContainsFunc(places, func(p Place) bool {
			return a.NetworkID == p.NetworkID && (!p.Addr.IsValid() || p.Addr == a.Addr.Addr())
		}) {
			return nil, nil, false, fmt.Errorf("already attached to other networks: %w", errdefs.ErrConflict)
		}
	}
	if has && len(had) == len(places) && !c.file.get().unclaimed(containerID, places) {
		return had, nil, false, nil
	}
	for _, p := range places {
		if !slices.ContainsFunc(had, func(a Attachment) bool { return a.NetworkID == p.NetworkID }) {
			joined = append(joined, p.NetworkID)
			if err := c.prepare(ctx, p); err != nil {
				return nil, nil, false, err
			}
		}
	}
	for begun := time.Now(); ; {
		if err := c.vacateWanted(ctx, places, joined); err != nil {
			return nil, nil, false, err
		}
		var wait time.Duration
		claims := c.file.get().Claims
		err := c.file.change(func(s *state) (err error) {
			at, wait, err = s.lease(containerID, places, time.Now())
			return err
		})
		for _, a := range at {
			if n := c.file.get().Networks[a.NetworkID]; err == nil && n.VNI == 0 {
				claims[a.Addr.Addr()].WarnReclaimed(c.log, a.Addr.Addr(), places[0].Owner, time.Now())
			}
		}
		if wait == 0 || err != nil && time.Since(begun) >= detachWait {
			return at, joined, !has, err
		}
		if !loop.Sleep(ctx, wait) {
			return nil, nil, false, fmt.Errorf("wait for an address to be free again: %w", ctx.Err())
		}
	}
}

// prepare makes way for a container that joins a network.
func (c *containers) prepare(ctx context.Context, p Place) error {
	if p.Addr.IsValid() {
		return c.checkUnused(ctx, p)
	}
	kept := c.file.get().kept(p.NetworkID, p.Owner)
	if err := c.vacate(ctx, kept, false); err != nil {
		return err
	}
	// A task can do without its kept address. For an assigned one it waits longer, in lease.
	if p.Owner.ServiceID != "" && kept.IsValid() {
		c.awaitDetach(ctx, kept)
	}
	return nil
}

// vacateWanted frees the addresses that a container must have in the networks that it joins, if a dying jail holds them.
func (c *containers) vacateWanted(ctx context.Context, places []Place, joined []string) error {
	for _, p := range places {
		if !slices.Contains(joined, p.NetworkID) {
			continue
		}
		for _, addr := range []netip.Addr{p.Addr, p.Addr6, c.file.get().macHolder(p.NetworkID, p.MAC)} {
			if err := c.vacate(ctx, addr, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitDetach gives a task's predecessor a moment to release an address: its end is reported first.
func (c *containers) awaitDetach(ctx context.Context, addr netip.Addr) {
	const limit, poll = 5 * time.Second, 20 * time.Millisecond
	for begun := time.Now(); time.Since(begun) < limit; {
		if _, _, held := c.file.get().holder(addr); !held || !loop.Sleep(ctx, poll) {
			return
		}
	}
}

// vacate frees an address that an ended container still holds. Unless the caller knows that it has ended,
// the system is asked.
func (c *containers) vacate(ctx context.Context, addr netip.Addr, ended bool) error {
	known := c.file.get()
	holder, a, held := known.holder(addr)
	if !held {
		return nil
	}
	if ended && time.Since(known.Released[addr]) < reuseDelay {
		return nil // the caller may mean the previous holder, whose successor has kept the address
	}
	if vacated, err := c.links.vacate(ctx, holder, wire{Attachment: a}, ended); !vacated {
		return err
	}
	return c.file.set(func(s *state) {
		if _, still := s.Leases[holder]; still {
			s.leave(holder, a.NetworkID, time.Now())
		}
	})
}

// vacateNetwork frees the addresses that ended containers still hold in a network.
func (c *containers) vacateNetwork(ctx context.Context, networkID string) error {
	for id, at := range c.file.get().Leases {
		i := slices.IndexFunc(at, func(a Attachment) bool { return a.NetworkID == networkID })
		if i < 0 {
			continue
		}
		addr := at[i].Addr.Addr()
		if err := c.vacate(ctx, addr, false); err != nil {
			return fmt.Errorf("disconnect container %s if it has ended: %w", id, err)
		}
		if _, _, held := c.file.get().holder(addr); held {
			c.locks.Lock(id)() // Detach may have removed its link, but not yet its lease
		}
	}
	return nil
}

// Attach gives a container a network namespace with one interface for each
// place, including addresses and routes. It returns the namespace's path, which
// is always the same, or "" on FreeBSD, where the container's jail has the
// interfaces and must exist.
//
// Attach is idempotent: a container keeps its addresses. With further places it
// connects a running container to more networks; Leave disconnects it. If a subnet
// has only recently released addresses left, Attach waits up to 10 s for one.
func (c *containers) Attach(ctx context.Context, containerID string, places []Place) (netns string, at []Attachment, err error) {
	if err := checkID("container", containerID); err != nil {
		return "", nil, err
	}
	defer c.locks.Lock(containerID)()
	c.setStray(containerID, false)
	at, joined, fresh, err := c.lease(ctx, containerID, places)
	if err != nil {
		return "", nil, fmt.Errorf("attach container %s: %w", containerID, err)
	}
	wires, err := c.file.get().wires(containerID)
	if err == nil {
		netns, err = c.links.attach(ctx, containerID, wires)
	}
	if err != nil {
		err = fmt.Errorf("attach container %s: %w", containerID, err)
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second) // ctx may have ended
		defer cancel()
		if fresh {
			return "", nil, errors.Join(err, c.detach(undo, containerID, shortPatience))
		}
		for _, id := range joined {
			err = errors.Join(err, c.leave(undo, containerID, id))
		}
		return "", nil, err
	}
	c.announceOnLANs(containerID, wires)
	return netns, slices.Clone(at), nil
}

// Leave removes a running container's interface in a network, if it has one. Its
// other interfaces stay, and the next one gets the default route.
func (c *containers) Leave(ctx context.Context, containerID, networkID string) error {
	if err := checkID("container", containerID); err != nil {
		return err
	}
	defer c.locks.Lock(containerID)()
	if err := c.leave(ctx, containerID, networkID); err != nil {
		return fmt.Errorf("detach container %s from network %s: %w", containerID, networkID, err)
	}
	return nil
}

func (c *containers) leave(ctx context.Context, containerID, networkID string) error {
	for _, a := range c.Attachments(containerID) {
		if a.NetworkID != networkID {
			continue
		}
		if err := c.links.unplug(ctx, containerID, wire{Attachment: a}); err != nil {
			return err
		}
		err := c.file.set(func(s *state) { s.leave(containerID, networkID, time.Now()) })
		if err != nil {
			return err
		}
		left, err := c.file.get().wires(containerID)
		if err == nil {
			_, err = c.links.attach(ctx, containerID, left)
		}
		return err
	}
	return nil
}

// Attachments returns the interfaces of a container, also after a restart of
// the daemon.
func (c *containers) Attachments(containerID string) []Attachment {
	return slices.Clone(c.file.get().Leases[containerID])
}

// How long detaching waits for a dying jail to release its interfaces. The jail
// still answers to its addresses, so they stay leased until then.
const (
	patience      = 10 * time.Second // for Detach, which callers repeat
	shortPatience = time.Second      // while a user waits: a failed start, the daemon's start
)

// Detach removes a container's interfaces and namespace. Its addresses are not
// used again for 10 s, so that no cached DNS answer leads to another container.
// It is idempotent. It returns ErrUnavailable if a dying jail still holds an
// interface; call it again later.
func (c *containers) Detach(ctx context.Context, containerID string) error {
	if err := checkID("container", containerID); err != nil {
		return err
	}
	defer c.locks.Lock(containerID)()
	return c.detach(ctx, containerID, patience)
}

func (c *containers) detach(ctx context.Context, containerID string, patience time.Duration) error {
	c.CloseIdle(containerID)
	at := c.Attachments(containerID)
	wires := make([]wire, 0, len(at))
	for _, a := range at {
		wires = append(wires, wire{Attachment: a})
	}
	err := c.links.detach(ctx, containerID, wires, patience)
	if _, leased := c.file.get().Leases[containerID]; err == nil && leased {
		err = c.file.set(func(s *state) { s.release(containerID, time.Now()) })
	}
	if err != nil {
		return fmt.Errorf("detach container %s: %w", containerID, err)
	}
	return nil
}

// Sweep detaches every container that is not in keep, and removes links and
// namespaces that have our mark but no lease. It is meant for the start of the
// daemon, before other containers are attached. Repair retries what a dying
// jail still holds.
func (c *containers) Sweep(ctx context.Context, keep map[string]bool) error {
	gone := make(map[string]bool)
	for id := range c.file.get().Leases {
		gone[id] = !keep[id]
	}
	found, err := c.links.owned(ctx) // if it fails, the leases still say what exists
	for _, l := range found {
		switch l.Kind {
		case "c":
			gone[l.ID] = !keep[l.ID]
		case "":
			err = errors.Join(err, c.links.deleteLink(ctx, l.Name))
		}
	}
	for id, sweep := range gone {
		if sweep {
			err = errors.Join(err, c.sweep(ctx, id, shortPatience))
		}
	}
	if err != nil {
		return fmt.Errorf("sweep networks: %w", err)
	}
	return nil
}

// sweep detaches a container without an owner, or remembers it as a stray.
func (c *containers) sweep(ctx context.Context, containerID string, patience time.Duration) error {
	defer c.locks.Lock(containerID)()
	err := c.detach(ctx, containerID, patience)
	c.setStray(containerID, err != nil)
	return err
}

func (c *containers) setStray(containerID string, stray bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stray {
		c.strays[containerID] = true
	} else {
		delete(c.strays, containerID)
	}
}

// sweepStrays tries again to detach what Sweep could not. An interface that a
// jail still holds is no error: some kernels take a minute to release it, or
// never do.
func (c *containers) sweepStrays(ctx context.Context) error {
	c.mu.Lock()
	ids := slices.Sorted(maps.Keys(c.strays))
	c.mu.Unlock()
	var errs []error
	for _, id := range ids {
		if err := c.sweep(ctx, id, 0); !errdefs.IsUnavailable(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// repair checks a container's links again, because those that are being created
// or removed also look faulty, and corrects them.
func (c *containers) repair(ctx context.Context, containerID string) ([]Fault, error) {
	defer c.locks.Lock(containerID)()
	wires, err := c.file.get().wires(containerID)
	if err != nil || len(wires) == 0 {
		return nil, nil // being removed
	}
	faults, err := c.links.faults(ctx, nil, map[string][]wire{containerID: wires})
	switch {
	case err != nil || len(faults) == 0:
	case slices.ContainsFunc(faults, func(f Fault) bool { return f.gone }):
		_, err = c.links.attach(ctx, containerID, wires)
	default:
		err = c.links.join(ctx, containerID, wires)
	}
	if err != nil {
		return nil, fmt.Errorf("repair links of container %s: %w", containerID, err)
	}
	return faults, nil
}

// resize gives a container's interface in a network the network's MTU.
func (c *containers) resize(ctx context.Context, containerID, networkID string) error {
	defer c.locks.Lock(containerID)()
	wires, err := c.file.get().wires(containerID)
	if err != nil {
		return nil // being removed
	}
	wires = slices.DeleteFunc(wires, func(w wire) bool { return w.NetworkID != networkID })
	if err := c.links.resize(ctx, containerID, wires); err != nil {
		return fmt.Errorf("container %s: %w", containerID, err)
	}
	return nil
}
