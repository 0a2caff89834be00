// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"

	"satld/internal/command"
)

// Config configures a Manager.
type Config struct {
	StateDir string       // the daemon's; this package uses StateDir/network
	Name     string       // of the node's own network and its bridge; "" selects satl0
	Pool     netip.Prefix // for the subnets of networks; zero selects 10.88.0.0/16
	Logger   *slog.Logger // nil selects slog.Default

	// Tests replace the rest.
	netnsDir string // "" selects defaultNetnsDir
	links    links  // nil selects the system's
	mark     mark   // "" derives it from the state directory
	tools    command.Runner
	frames   framer
}

// defaultNetnsDir is where ip-netns(8) keeps names.
const defaultNetnsDir = "/var/run/netns"

// Manager manages the networks of this node and the containers in them. Use
// Open to create one.
type Manager struct {
	*bridges    // Ensure, Remove, Get, List
	*containers // Lease, Attach, Attachments, Detach, Sweep
	*tunnels    // SetPeers, SetEncryptedPeers
	*takeover   // Take

	mark  mark
	links links
	file  *stateFile
}

// Open creates the node's own network, restores the others, and returns their
// Manager. It returns ErrConflict if the bridge's name is taken, or if the pool
// overlaps with prefixes that the host uses, such as another daemon's networks.
func Open(ctx context.Context, cfg Config) (_ *Manager, err error) {
	cfg.Name = cmp.Or(cfg.Name, DefaultName)
	cfg.Pool = cmp.Or(cfg.Pool, DefaultPool)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if err := errors.Join(checkPool(cfg.Pool), checkIfName(cfg.Name)); err != nil {
		return nil, err
	}
	stateDir, err := filepath.Abs(cfg.StateDir)
	if err != nil {
		return nil, fmt.Errorf("open networks: %w", err)
	}
	dir := filepath.Join(stateDir, "network")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open networks: %w", err)
	}
	m := &Manager{mark: cmp.Or(cfg.mark, markOf(stateDir)), links: cfg.links, file: new(stateFile)}
	if cfg.tools != nil {
		m.links = newIfconfigLinks(m.mark, m.file, cfg.tools, cfg.frames)
	}
	if m.links == nil {
		if m.links, err = newLinks(m.mark, cmp.Or(cfg.netnsDir, defaultNetnsDir), m.file); err != nil {
			return nil, fmt.Errorf("open networks: %w", err)
		}
	}
	boot, err := m.links.boot(ctx)
	if err != nil {
		return nil, fmt.Errorf("open networks: identify this boot: %w", err)
	}
	damaged, err := m.file.load(filepath.Join(dir, "leases.json"), boot)
	if err != nil {
		return nil, err
	}
	if damaged != "" {
		cfg.Logger.Error("network leases are damaged; using those before the last change", "damaged_file", damaged)
	}
	m.bridges = &bridges{name: cfg.Name, pool: cfg.Pool, mark: m.mark, links: m.links, file: m.file, log: cfg.Logger}
	m.containers = &containers{links: m.links, file: m.file, log: cfg.Logger, strays: make(map[string]bool)}
	m.tunnels = &tunnels{bridges: m.bridges, containers: m.containers, links: m.links, log: cfg.Logger}
	m.takeover = newTakeover(m.containers, cfg.Logger)
	if err := m.bridges.open(ctx); err != nil {
		return nil, err
	}
	return m, nil
}

// Repair undoes changes of other programs to the bridges of all networks and to
// the links of attached containers. A deleted link is created again with the
// same addresses. Repair returns what it repaired, even if it also returns an
// error. Call it every few seconds.
//
// Repair also removes what Sweep could not.
func (m *Manager) Repair(ctx context.Context) (done []Repaired, err error) {
	defer func() { err = errors.Join(err, m.sweepStrays(ctx), m.takeover.repair(ctx)) }()
	wires := make(map[string][]wire)
	s := m.file.get()
	for id := range s.Leases {
		wires[id], _ = s.wires(id) // none if its network is being removed
	}
	faults, err := m.links.faults(ctx, s.networks(), wires)
	if err != nil {
		return nil, fmt.Errorf("audit networks: %w", err)
	}
	networks, containers := make(map[string]bool), make(map[string]bool)
	for _, f := range faults {
		if f.containerID != "" {
			containers[f.containerID] = true
		} else {
			networks[f.networkID] = true
		}
	}
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(networks)) {
		set, err := m.bridges.repair(ctx, id)
		done, errs = append(done, set...), append(errs, err)
	}
	if len(networks) > 0 { // a new bridge has none of its links yet
		if faults, err = m.links.faults(ctx, nil, wires); err != nil {
			return done, errors.Join(append(errs, fmt.Errorf("audit networks: %w", err))...)
		}
		for _, f := range faults {
			containers[f.containerID] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(containers)) {
		set, err := m.containers.repair(ctx, id)
		done, errs = append(done, set...), append(errs, err)
	}
	return done, errors.Join(errs...)
}

// Mark returns an identifier for what this daemon creates on the host, such as
// a packet filter's table.
func (m *Manager) Mark() string { return string(m.mark) }

// Group returns the interface group of everything that the daemon created, on
// systems with named groups (FreeBSD).
func (m *Manager) Group() string { return m.mark.group() }

// Warnings describes settings of the host that keep containers from reaching
// others or from being reached.
func (m *Manager) Warnings(ctx context.Context) []string { return m.links.warnings(ctx, m.List()) }

// Uplinks returns the sorted names of the interfaces that lead out of the host:
// those that are up, have an IPv4 or routable IPv6 address and are neither ours nor a loopback.
// It is only implemented on FreeBSD, whose packet filter needs them.
func (m *Manager) Uplinks(ctx context.Context) ([]string, error) {
	l, ok := m.links.(interface {
		uplinks(ctx context.Context) ([]string, error)
	})
	if !ok {
		return nil, fmt.Errorf("list uplinks: %w", errdefs.ErrNotImplemented)
	}
	return l.uplinks(ctx)
}

// Close ends the Manager's background work. All networks stay in place.
func (m *Manager) Close() error {
	m.stop()
	return nil
}

// Destroy removes all interfaces, namespaces and leases of this state
// directory.
func (m *Manager) Destroy(ctx context.Context) error {
	err := errors.Join(m.Sweep(ctx, nil), m.bridges.destroy(ctx), m.Underlay().Remove(ctx))
	if err == nil {
		err = m.file.clear()
	}
	if err != nil {
		return fmt.Errorf("remove networks: %w", err)
	}
	return nil
}
