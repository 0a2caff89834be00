// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/image"
	"satld/internal/host/cpuwait"
	"satld/internal/host/fstree"
	"satld/internal/host/oom"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/jail"
	"satld/network"
	"satld/traffic"
	"satld/volume"
)

// The interfaces of Config are released, and cannot grow. What was added later is optional, and resolved once
// by optional. satld's own implementations have all of it.
type (
	// table is a traffic system that spans the cluster: see traffic.Table.
	table interface {
		Flush(ctx context.Context) error
		Confirm(ctx context.Context) error
		AnnounceStop(ctx context.Context, containerID string) error
		SetStage(containerID string, stage traffic.Stage)
		SetListeners(containerID string, listeners []netip.AddrPort)
		Served(serviceID string) bool
		HasAddr(serviceID string, addr netip.Addr) bool
		Availability(service, except string) traffic.Availability
		HasService(name string) bool
	}
	portFlusher interface {
		FlushPorts(ctx context.Context, containerID string) error
	}
	chooser interface {
		Choice(containerID string) (c condition.Choice, known bool)
	}
	// ejector stands in for chooser in a traffic system of another module, which cannot name a Choice.
	ejector interface {
		Ejected(containerID string) bool
		FailOpen() []string
	}
	sampler interface {
		Sockets(ctx context.Context, containerID string) (sockets.Sample, error)
		Drop(ctx context.Context, containerID string, conns []sockets.Conn) error
		Ports(containerID string) (sockets.Ports, error)
	}
	insideDialer interface {
		DialInside(ctx context.Context, containerID string, to netip.AddrPort) (net.Conn, error)
		CloseIdle(containerID string)
	}
	placeChecker interface {
		CheckPlaces(ctx context.Context, places []network.Place) error
	}
	serverLister interface {
		Servers(ctx context.Context, containerID string, udp bool) ([]sockets.Server, error)
	}
	// probeMaker is a Prober with probes of its own, as in a simulation.
	probeMaker interface {
		NewProbe(s healthcheck.Settings, t probe.Target) probe.Probe
	}
	distinguisher interface{ Distinct(serviceID string) bool }
	reconsiderer  interface{ Reconsider(id string) }
	addressKeeper interface {
		Kept(networkID string, o network.Owner) netip.Addr
	}
	// jailRuntime is a runtime whose containers are jails. The kernel may keep a jail, which holds its
	// root, after its last process has ended.
	jailRuntime interface {
		JailRemains(ctx context.Context, id string) (bool, error)
	}
	pauseGuard interface {
		ResumeIfAbandoned(ctx context.Context, id string) (cancel func(), err error)
	}
	specChecker interface {
		Check(ctx context.Context, spec jail.Spec) error
	}
	oomCounter interface {
		MemoryKills(ids []string) map[string]oom.Kills
	}
	fileCounter interface {
		FileLimitReached(ctx context.Context, id string) uint64
	}
	cpuMeter interface {
		CPUWait(id string) (cpuwait.Sample, error)
		OwnCPUWait() (cpuwait.Threads, error)
	}
	addressBook interface {
		ServiceAt(addr netip.Addr) (name string, used bool)
	}
	layeredImages interface {
		Layers(ref string) (fstree.Stack, error)
	}
	volumeLister interface{ List() []volume.Volume }
	spaceMeter   interface {
		Measure(ctx context.Context, name string) diskspace.Disk
		Disks() []diskspace.Disk
	}
)

var (
	_ table         = (*traffic.Table)(nil)
	_ portFlusher   = (*traffic.Table)(nil)
	_ chooser       = (*traffic.Table)(nil)
	_ ejector       = (*traffic.Table)(nil)
	_ distinguisher = (*traffic.Table)(nil)
	_ sampler       = (*network.Manager)(nil)
	_ insideDialer  = (*network.Manager)(nil)
	_ placeChecker  = (*network.Manager)(nil)
	_ serverLister  = (*network.Manager)(nil)
	_ addressKeeper = (*network.Manager)(nil)
	_ reconsiderer  = (*healthcheck.Monitor)(nil)
	_ layeredImages = (*image.Store)(nil)
	_ volumeLister  = (*volume.Store)(nil)
	_ spaceMeter    = (*volume.Store)(nil)
	_ pauseGuard    = (*jail.Manager)(nil)
	_ specChecker   = (*jail.Manager)(nil)
	_ oomCounter    = (*jail.Manager)(nil)
	_ fileCounter   = (*jail.Manager)(nil)
	_ cpuMeter      = (*jail.Manager)(nil)
	_ addressBook   = (*traffic.Table)(nil)
)

// optional returns a part of Config as T, or else absent.
func optional[T any](part any) T {
	if t, ok := part.(T); ok {
		return t
	}
	return any(absent{}).(T)
}

// absent implements the optional interfaces. It knows nothing, and makes nothing wait.
type absent struct{}

func (absent) Flush(context.Context) error                             { return nil }
func (absent) FlushPorts(context.Context, string) error                { return nil }
func (absent) Confirm(context.Context) error                           { return nil }
func (absent) AnnounceStop(context.Context, string) error              { return nil }
func (absent) SetStage(string, traffic.Stage)                          {}
func (absent) SetListeners(string, []netip.AddrPort)                   {}
func (absent) Reconsider(string)                                       {}
func (absent) Served(string) bool                                      { return false }
func (absent) Distinct(string) bool                                    { return false }
func (absent) CheckPlaces(context.Context, []network.Place) error      { return nil }
func (absent) Ejected(string) bool                                     { return false }
func (absent) FailOpen() []string                                      { return nil }
func (absent) HasAddr(string, netip.Addr) bool                         { return false }
func (absent) Drop(context.Context, string, []sockets.Conn) error      { return nil }
func (absent) Ports(string) (sockets.Ports, error)                     { return nil, errors.ErrUnsupported }
func (absent) Availability(_, _ string) traffic.Availability           { return traffic.Availability{Local: 1} }
func (absent) HasService(string) bool                                  { return false }
func (absent) Sockets(context.Context, string) (sockets.Sample, error) { return sockets.Sample{}, nil }
func (absent) CloseIdle(string)                                        {}
func (absent) DialInside(context.Context, string, netip.AddrPort) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
func (absent) NewProbe(s healthcheck.Settings, t probe.Target) probe.Probe {
	return healthcheck.NewProbe(s, t)
}

func (absent) Servers(context.Context, string, bool) ([]sockets.Server, error) {
	return nil, errors.ErrUnsupported
}

func (absent) ResumeIfAbandoned(context.Context, string) (func(), error) { return func() {}, nil }

func (absent) Layers(string) (fstree.Stack, error)               { return nil, nil }
func (absent) Kept(string, network.Owner) netip.Addr             { return netip.Addr{} }
func (absent) JailRemains(context.Context, string) (bool, error) { return false, nil }
func (absent) FileLimitReached(context.Context, string) uint64   { return 0 }
func (absent) CPUWait(string) (cpuwait.Sample, error)            { return cpuwait.Sample{}, nil }
func (absent) OwnCPUWait() (cpuwait.Threads, error)              { return cpuwait.Threads{}, nil }
func (absent) ServiceAt(netip.Addr) (string, bool)               { return "", true }
func (absent) MemoryKills([]string) map[string]oom.Kills         { return nil }
func (absent) Measure(context.Context, string) diskspace.Disk    { return diskspace.Disk{} }
func (absent) Disks() []diskspace.Disk                           { return nil }
func (absent) List() []volume.Volume                             { return nil }
