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
	"sync/atomic"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// DefaultName is the default of Config.Name.
const DefaultName = "satl0"

// DefaultPool is the pool of a new node, unless it is in use on the host.
var DefaultPool = netip.MustParsePrefix("10.88.0.0/16")

// Config configures a Manager.
type Config struct {
	StateDir string       // the daemon's; this package uses StateDir/network
	Name     string       // of the node's own network and its bridge; "" selects satl0
	Pool     netip.Prefix // for the subnets of networks; zero keeps that of the last start, or picks a free one
	Logger   *slog.Logger // nil selects slog.Default

	// OverlayPool is the configured pool of overlay networks. Zero picks a free one.
	OverlayPool netip.Prefix
	// MTU is that of the node's own network. 0 follows the uplink.
	MTU int
	// Teardown opens the Manager only for removals. It creates no network, so no conflict is in its way.
	Teardown bool
	// PoolCommand returns the shell command that configures a network pool, or "". Check uses it. It may be nil.
	PoolCommand func(netip.Prefix) string
	// JailHelper is the command line of dnssockets.JailMain, without arguments. DialInside needs it on FreeBSD.
	JailHelper []string

	// Tests replace the rest.
	netnsDir string // "" selects defaultNetnsDir
	links    links  // nil selects the system's
	mark     mark   // "" derives it from the state directory
	tools    command.Runner
	kernel   bsdsys.Kernel
	frames   framer
}

// Files in the directory network. The pool has its own, because Destroy removes that of the
// leases, and earlier releases rewrite it.
const (
	leasesFile = "leases.json"
	poolFile   = "pool"
)

func (c Config) path(file string) string { return filepath.Join(c.StateDir, "network", file) }

// defaultNetnsDir is where ip-netns(8) keeps names.
const defaultNetnsDir = "/var/run/netns"

// Manager manages the networks of this node and the containers in them. Use
// Open to create one.
type Manager struct {
	*bridges    // Ensure, Get, List
	*containers // Lease, Attach, Attachments, Detach, Sweep
	*tunnels    // SetPeers, SetEncryptedPeers
	*takeover   // Take
	*relays     // Relay

	mark    mark
	links   links
	file    *stateFile
	pools   Pools
	resizer *resizer
	vips    atomic.Pointer[vipIndex] // of the state that was last asked
}

// newManager fills in the defaults of cfg, and returns a Manager that has only its links.
func newManager(cfg *Config) (m *Manager, err error) {
	cfg.Name = cmp.Or(cfg.Name, DefaultName)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if err := errors.Join(checkPool(cmp.Or(cfg.Pool, DefaultPool)), checkIfName(cfg.Name)); err != nil {
		return nil, err
	}
	if cfg.StateDir, err = filepath.Abs(cfg.StateDir); err != nil {
		return nil, fmt.Errorf("open networks: %w", err)
	}
	m = &Manager{mark: cmp.Or(cfg.mark, markOf(cfg.StateDir)), links: cfg.links, file: new(stateFile)}
	if cfg.tools != nil {
		m.links = newIfconfigLinks(m.mark, m.file, cfg.tools, cfg.kernel, cfg.frames)
	}
	if m.links == nil {
		if m.links, err = newLinks(m.mark, cmp.Or(cfg.netnsDir, defaultNetnsDir), m.file); err != nil {
			return nil, fmt.Errorf("open networks: %w", err)
		}
	}
	if jails, ok := m.links.(*ifconfigLinks); ok {
		jails.self = cfg.JailHelper
	}
	return m, nil
}

// Open creates the node's own network, restores the others, and returns their
// Manager. It returns ErrConflict if the bridge's name is taken, or if a Conflict
// is fatal, such as that of a new pool with another daemon's networks.
func Open(ctx context.Context, cfg Config) (*Manager, error) {
	if err := os.MkdirAll(cfg.path(""), 0o700); err != nil {
		return nil, fmt.Errorf("open networks: %w", err)
	}
	m, err := newManager(&cfg)
	if err != nil {
		return nil, err
	}
	boot, err := m.links.boot(ctx)
	if err != nil {
		return nil, fmt.Errorf("open networks: identify this boot: %w", err)
	}
	damaged, err := m.file.load(cfg.path(leasesFile), boot)
	if err != nil {
		return nil, err
	}
	if damaged != "" {
		cfg.Logger.Error("network leases are damaged; using their copy", "damaged_file", damaged)
	}
	m.bridges = &bridges{name: cfg.Name, mtu: hostMTU{configured: cfg.MTU}, mark: m.mark, links: m.links, file: m.file, log: cfg.Logger}
	m.containers = &containers{links: m.links, file: m.file, log: cfg.Logger, strays: make(map[string]bool)}
	m.resizer = &resizer{bridges: m.bridges, containers: m.containers, unfinished: make(map[string]bool)}
	m.tunnels = &tunnels{bridges: m.bridges, resizer: m.resizer, links: m.links}
	m.takeover = newTakeover(m.containers, cfg.Logger)
	m.relays = &relays{links: m.links, file: m.file}
	if cfg.Teardown {
		err = m.links.prepare(ctx)
	} else {
		err = m.start(ctx, cfg)
	}
	if err != nil {
		return nil, err
	}
	return m, nil
}

// start selects the pools and creates the networks.
func (m *Manager) start(ctx context.Context, cfg Config) error {
	l, err := survey(ctx, cfg, m.links, m.file.get())
	if err != nil {
		return err
	}
	if err := l.refusal(); err != nil {
		return err
	}
	m.pools, m.bridges.pool = l.Pools, l.Network
	if err := m.bridges.open(ctx); err != nil {
		return err
	}
	if err := m.findInlets(ctx); err != nil {
		return fmt.Errorf("open networks: %w", err)
	}
	if err := m.resizer.followUplink(ctx); err != nil {
		cfg.Logger.Error("MTU not adapted, retrying", "err", err)
	}
	for _, n := range l.networks { // the last daemon may have ended during a change
		m.resizer.unfinished[n.ID] = true
	}
	moved := !cfg.Pool.IsValid() && l.Network != DefaultPool || !l.overlayChosen && l.Overlay != DefaultOverlayPool
	if moved && !l.kept.IsValid() {
		cfg.Logger.Info("a default pool is in use: picked another", "network_pool", l.Network, "overlay_pool", l.Overlay)
	}
	// Without the record, the next start derives the pool from the default network.
	if err := writePool(cfg.path(poolFile), l.Network); err != nil {
		cfg.Logger.Warn("network pool not recorded", "err", err)
	}
	return nil
}

// Pools returns the node's address ranges.
func (m *Manager) Pools() Pools { return m.pools }

// Remove deletes a network, if it exists. It returns ErrConflict while containers are attached. Dying jails count
// only in an overlay network, for whose bridge no user waits.
func (m *Manager) Remove(ctx context.Context, id string) error {
	if n, known := m.Get(id); known && n.VNI == 0 && id != DefaultID {
		if err := m.vacateNetwork(ctx, id); err != nil {
			return err
		}
	}
	return m.bridges.Remove(ctx, id)
}

// Repair undoes changes of other programs to the bridges of all networks and to
// the links of attached containers. A deleted link is created again with the
// same addresses. Repair returns what it repaired, even if it also returns an
// error. Call it every few seconds.
//
// Repair also removes what Sweep could not, and adapts the MTU of this node's networks to the uplink.
func (m *Manager) Repair(ctx context.Context) (done []Fault, err error) {
	defer func() {
		err = errors.Join(err, m.sweepStrays(ctx), m.resizer.followUplink(ctx), m.takeover.repair(ctx), m.relays.repair(ctx))
	}()
	wires := make(map[string][]wire)
	s := m.file.get()
	for id := range s.Leases {
		wires[id], _ = s.wires(id) // none if its network is being removed
	}
	faults, err := m.links.faults(ctx, Bridged(s.networks()), wires)
	if err != nil {
		return nil, fmt.Errorf("audit networks: %w", err)
	}
	networks, containers := make(map[string]bool), make(map[string]bool)
	for _, f := range faults {
		if f.ContainerID != "" {
			containers[f.ContainerID] = true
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
			containers[f.ContainerID] = true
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

// Uplinks returns the sorted names of the interfaces that lead out of the host:
// those that are up, have an IPv4 or routable IPv6 address and are neither ours nor a loopback.
// It is only implemented on FreeBSD, whose packet filter needs them.
func (m *Manager) Uplinks(ctx context.Context) ([]string, error) { return m.links.uplinks(ctx) }

// Close ends the Manager's background work. All networks stay in place.
func (m *Manager) Close() error {
	m.stop()
	return nil
}

// Destroy removes all interfaces, namespaces and leases of this state
// directory.
func (m *Manager) Destroy(ctx context.Context) error {
	err := errors.Join(m.Relay(ctx, nil, nil), m.Sweep(ctx, nil), m.bridges.destroy(ctx), m.Underlay().Remove(ctx))
	if err == nil {
		err = m.file.clear()
	}
	if err != nil {
		return fmt.Errorf("remove networks: %w", err)
	}
	return nil
}
