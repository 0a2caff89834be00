// SPDX-License-Identifier: BSD-2-Clause

// Package bsdsys makes the system calls that are the same in FreeBSD 14 and 15, so that frequent
// operations start no process.
//
// The kernel checks the size of each structure that is passed to it, and this package checks those that
// it gets. A release with other structures therefore causes an error that names the call.
package bsdsys

import (
	"context"
	"net/netip"
	"time"
)

// Host is the kernel of this machine. It is nil on other systems than FreeBSD, unless a test has set a fake one.
var Host Kernel

// Kernel is a FreeBSD kernel. Except in WatchLinks, only a fake one looks at the contexts.
type Kernel interface {
	System
	Network
	Filter
}

// Sysctls reads the kernel's settings.
type Sysctls interface {
	// Number reads a sysctl. The error is fs.ErrNotExist if the kernel does not have it.
	Number(ctx context.Context, oid string) (int, error)
	// Text is Number for a string.
	Text(ctx context.Context, oid string) (string, error)
}

// System has the calls for modules, jails and mounts.
type System interface {
	Sysctls
	HasModule(ctx context.Context, name string) (bool, error)
	// Jails includes the dying ones.
	Jails(ctx context.Context) ([]Jail, error)
	// RemoveJail kills the processes of a live jail, which is then dying or gone.
	RemoveJail(ctx context.Context, name string) error
	// Processes returns the sorted pids of a jail, without zombies.
	Processes(ctx context.Context, jid int) ([]int, error)
	// Unstopped is Processes without those that a signal has stopped.
	Unstopped(ctx context.Context, jid int) ([]int, error)
	// CPUTime returns that of a jail's processes, and of the children that they have reaped.
	CPUTime(ctx context.Context, jail string) (time.Duration, error)
	// Accounts returns what rctl(4) has counted for a jail, each as NAME=NUMBER.
	Accounts(ctx context.Context, jail string) ([]string, error)
	// Mounts lists the oldest mount first.
	Mounts(ctx context.Context) ([]Mount, error)
}

// Jail is a jail as the kernel lists it.
type Jail struct {
	ID    int
	Name  string
	Dying bool // removed, but something still refers to it
	Path  string
}

// FindJail returns the jail with this name. A live one takes precedence over dying ones, of which there can be several.
func FindJail(ctx context.Context, k Kernel, name string) (jail Jail, found bool, err error) {
	all, err := k.Jails(ctx)
	for _, j := range all {
		if j.Name == name && (!found || jail.Dying) {
			jail, found = j, true
		}
	}
	return jail, found, err
}

// Mount is a mounted file system.
type Mount struct {
	From string // device, dataset or directory
	On   string // mount point
	Type string // zfs, nullfs, devfs ...
}

// Network has the calls for the host's own network stack.
type Network interface {
	Interfaces(ctx context.Context) ([]Interface, error)
	Interface(ctx context.Context, name string) (Interface, error)
	// Change stops at the first setting that fails.
	Change(ctx context.Context, c Change) error
	// WatchLinks calls lost whenever an interface goes down or loses an address, until ctx ends.
	WatchLinks(ctx context.Context, lost func()) error
	// RouteMTU returns the MTU of the route to an IPv4 address, or 0 if there is none.
	RouteMTU(ctx context.Context, to netip.Addr) (int, error)
	// AddBlackhole adds a route that drops the packets for an IPv4 prefix, unless the prefix has a route.
	AddBlackhole(ctx context.Context, to netip.Prefix) error
	// BridgeAddrs returns a bridge's table, by hardware address.
	BridgeAddrs(ctx context.Context, bridge string) (map[string]BridgeAddr, error)
	// Proxies returns the addresses of one family for which the host answers ARP requests or neighbour
	// solicitations on an interface, with their hardware addresses.
	Proxies(ctx context.Context, name string, ipv6 bool) (map[netip.Addr]string, error)
	// SetProxies changes some of them. The hardware address "" removes one.
	SetProxies(ctx context.Context, name string, changes map[netip.Addr]string) error
}

// Filter has the calls for pf(4). Rules and states are not among them: their structures change with each release.
type Filter interface {
	Sysctls
	FilterStatus(ctx context.Context) (FilterStatus, error)
	// RulesVersion returns a text that changes with the rules of an anchor, or for "" with the main ruleset.
	RulesVersion(ctx context.Context, anchor string) (string, error)
	// Anchors returns the full names of the anchors directly below one, which need not exist.
	Anchors(ctx context.Context, parent string) ([]string, error)
	// Skips reports whether `set skip` applies to an interface or group.
	Skips(ctx context.Context, name string) (bool, error)
	// BlocksHost tries whether pf blocks TCP from the host into the IPv4 subnet of a bridge. The error is
	// errors.ErrUnsupported if it cannot try, for example because there is no such bridge.
	BlocksHost(ctx context.Context, subnet netip.Prefix) (bool, error)
	// BlocksTasks is BlocksHost for TCP from the subnet to another host. It needs a container on the bridge.
	BlocksTasks(ctx context.Context, subnet netip.Prefix) (bool, error)
	Tables(ctx context.Context, anchor string) ([]string, error)
	DeleteTable(ctx context.Context, anchor, name string) error
	// Table returns the entries of a table in the notation of pf.conf(5), or fs.ErrNotExist.
	Table(ctx context.Context, anchor, name string) ([]string, error)
	// SetTable replaces the addresses and prefixes of an existing table in one step.
	SetTable(ctx context.Context, anchor, name string, entries []string) error
}

// FilterStatus is the status of pf.
type FilterStatus struct {
	Enabled              bool
	States, TableEntries Usage
}

// Usage is how much of a limit is used. Limit is 0 if it is unknown.
type Usage struct{ Used, Limit int }
