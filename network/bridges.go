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

	"github.com/containerd/errdefs"
)

// bridges creates and removes the networks of this node. Each is a bridge.
type bridges struct {
	name  string       // of the node's own network and its bridge
	pool  netip.Prefix // for subnets
	mark  mark
	links links
	file  *stateFile
	log   *slog.Logger

	mu  sync.Mutex // held while a bridge or tunnel is created, changed or deleted
	mtu hostMTU    // guarded by mu
}

// open creates the node's own network and restores the others. It returns
// ErrConflict if the bridge's name is used by others.
func (b *bridges) open(ctx context.Context) error {
	if err := b.removeOldDefault(ctx); err != nil {
		return err
	}
	if exists, ours, err := b.links.exists(ctx, b.name); err != nil {
		return fmt.Errorf("look for bridge %s: %w", b.name, err)
	} else if exists && !ours {
		return fmt.Errorf("%s: %w", nameTaken(b.name), errdefs.ErrConflict)
	}
	if err := b.links.prepare(ctx); err != nil {
		return fmt.Errorf("prepare the host's network: %w", err)
	}
	if _, err := b.Ensure(ctx, Network{ID: DefaultID, Name: b.name}); err != nil {
		return err
	}
	for _, n := range b.List() {
		if n.ID == DefaultID {
			continue
		}
		if _, err := b.Ensure(ctx, n); err != nil {
			// One network must not keep the daemon from starting. Repair retries.
			b.log.Error("cannot restore network", "network", n.Name, "err", err)
		}
	}
	return nil
}

// removeOldDefault removes the node's own network if --network-name or
// --network-pool changed. It returns ErrConflict if containers are attached.
func (b *bridges) removeOldDefault(ctx context.Context) error {
	subnet := ownSubnet(b.pool)
	old, known := b.Get(DefaultID)
	if !known || old.Bridge == b.name && old.Subnet == subnet {
		return nil
	}
	if attached := len(b.file.get().attachedTo(DefaultID)); attached > 0 {
		return fmt.Errorf("the node's network %s (%s) has %d containers and cannot be changed to %s (%s): start with the old --network-name and --network-pool, or remove the containers first: %w",
			old.Bridge, old.Subnet, attached, b.name, subnet, errdefs.ErrConflict)
	}
	if err := b.links.deleteLink(ctx, old.Bridge); err != nil {
		return fmt.Errorf("delete the old bridge %s: %w", old.Bridge, err)
	}
	return b.forget(DefaultID)
}

// Get returns a network of this node.
func (b *bridges) Get(id string) (Network, bool) {
	n, ok := b.file.get().Networks[id]
	return n.Network, ok
}

// List returns the networks of this node, its own first.
func (b *bridges) List() []Network { return b.file.get().networks() }

// Ensure creates a network if it is missing, and returns its settings. A zero
// Subnet is filled in from the node's pool. Ensure returns ErrConflict if the
// subnet overlaps another network or one of the host's routes, or if the
// network exists with other addresses.
func (b *bridges) Ensure(ctx context.Context, n Network) (Network, error) {
	if err := checkID("network", n.ID); err != nil {
		return Network{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	n.Subnet = n.Subnet.Masked()
	old, known := b.Get(n.ID)
	var err error
	switch {
	case known:
		n, err = old.update(n)
	case n.OnLAN():
		n, err = b.completeLAN(ctx, n)
	default:
		n, err = b.complete(ctx, n)
	}
	n.Gateway6 = n.gateway6()
	if err == nil && n != old {
		err = b.record(n)
	}
	if err != nil {
		return Network{}, err
	}
	if n.OnLAN() {
		return n, b.links.checkParent(ctx, n)
	}
	if err := b.links.ensureBridge(ctx, n); err != nil {
		return Network{}, fmt.Errorf("create bridge %s of network %s: %w", n.Bridge, n.Name, err)
	}
	return n, nil
}

// complete chooses what is not set in a new network: its subnet, gateway,
// bridge and MTU.
func (b *bridges) complete(ctx context.Context, n Network) (Network, error) {
	used, err := b.links.used(ctx)
	if err != nil {
		return n, fmt.Errorf("read the host's routes: %w", err)
	}
	others := b.List()
	if n.ID == DefaultID {
		n.Subnet = ownSubnet(b.pool)
	} else if n.Subnet, err = chooseSubnet(n.Subnet, b.pool, others, used); err != nil {
		return n, fmt.Errorf("network %s: %w", n.Name, err)
	}
	if err := n.checkIPv6(others, used); err != nil {
		return n, err
	}
	switch {
	case n.VNI != 0:
		if !n.Subnet.Contains(n.Gateway) {
			return n, fmt.Errorf("network %s: %s is not an address for this node in %s: %w", n.Name, n.Gateway, n.Subnet, errdefs.ErrInvalidArgument)
		}
		n.MTU = 0
	case !n.Gateway.IsValid():
		n.Gateway = n.freeGateway()
	case !n.Subnet.Contains(n.Gateway) || n.Gateway == n.Subnet.Addr() || n.Gateway == lastOf(n.Subnet):
		return n, fmt.Errorf("network %s: gateway %s is not an address for a host in %s: %w", n.Name, n.Gateway, n.Subnet, errdefs.ErrInvalidArgument)
	}
	if n = b.mtu.fit(n); n.ID == DefaultID {
		n.Bridge = b.name
	} else if n.Bridge != "" {
		return n, b.checkName(ctx, n.Bridge, others)
	} else if n.Bridge, err = b.freeName(ctx, n.ID, others); err != nil {
		return n, fmt.Errorf("network %s: %w", n.Name, err)
	}
	return n, nil
}

// checkName returns an error if a new network cannot have a bridge of that name.
func (b *bridges) checkName(ctx context.Context, name string, others []Network) error {
	if err := checkIfName(name); err != nil {
		return err
	}
	exists, ours, err := b.links.exists(ctx, name)
	if err != nil {
		return fmt.Errorf("look for bridge %s: %w", name, err)
	}
	if exists && !ours || slices.ContainsFunc(others, func(o Network) bool { return o.Bridge == name }) {
		return fmt.Errorf("interface %s exists already: %w", name, errdefs.ErrConflict)
	}
	return nil
}

// freeName returns a name for the bridge of a new network.
func (b *bridges) freeName(ctx context.Context, id string, others []Network) (string, error) {
	for attempt := range 16 {
		name := b.mark.bridge(id, attempt)
		if err := b.checkName(ctx, name, others); !errdefs.IsConflict(err) {
			return name, err
		}
	}
	return "", fmt.Errorf("no free name for its bridge: %w", errdefs.ErrConflict)
}

// record writes the settings of a network.
func (b *bridges) record(n Network) error {
	return b.file.set(func(s *state) { s.setNetwork(n) })
}

func (b *bridges) forget(id string) error {
	return b.file.set(func(s *state) {
		delete(s.Networks, id)
		maps.DeleteFunc(s.Claims, func(_ netip.Addr, c Claim) bool { return c.NetworkID == id })
	})
}

// Remove deletes a network, if it exists. It returns ErrConflict while
// containers are attached.
func (b *bridges) Remove(ctx context.Context, id string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, known := b.Get(id)
	switch {
	case id == DefaultID:
		return fmt.Errorf("network %s is the node's own and cannot be removed: %w", b.name, errdefs.ErrPermissionDenied)
	case !known:
		return nil
	}
	err := b.file.change(func(s *state) error {
		if attached := len(s.attachedTo(id)); attached > 0 {
			return fmt.Errorf("network %s has %d active endpoints: %w", n.Name, attached, errdefs.ErrConflict)
		}
		record := s.Networks[id]
		record.removing = true
		s.Networks[id] = record
		return nil
	})
	if err != nil {
		return err
	}
	if n.OnLAN() {
		return b.forget(id)
	}
	for _, link := range []string{b.mark.tunnel(id), n.Bridge} {
		if err := b.links.deleteLink(ctx, link); err != nil {
			return errors.Join(fmt.Errorf("delete %s of network %s: %w", link, n.Name, err), b.record(n))
		}
	}
	return b.forget(id)
}

// repair checks a network again, because one that is being created or removed
// also looks faulty, and corrects it.
func (b *bridges) repair(ctx context.Context, id string) ([]Fault, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, known := b.Get(id)
	if !known {
		return nil, nil
	}
	faults, err := b.links.faults(ctx, []Network{n}, nil)
	if err == nil && len(faults) > 0 {
		err = b.links.ensureBridge(ctx, n)
	}
	if err != nil {
		return nil, fmt.Errorf("repair bridge %s of network %s: %w", n.Bridge, n.Name, err)
	}
	return faults, nil
}

// destroy deletes the bridges of all networks and whatever else has our mark,
// except for containers' links.
func (b *bridges) destroy(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var errs []error
	for _, n := range Bridged(b.List()) {
		errs = append(errs, b.links.deleteLink(ctx, n.Bridge))
	}
	left, err := b.links.owned(ctx)
	errs = append(errs, err)
	for _, l := range left {
		if l.Kind != "c" {
			errs = append(errs, b.links.deleteLink(ctx, l.Name))
		}
	}
	return errors.Join(errs...)
}
