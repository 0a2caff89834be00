// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net"
	"net/netip"

	"satld/image"
	"satld/internal/host/cpuwait"
	"satld/internal/host/fstree"
	"satld/internal/host/oom"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/credentials"
	"satld/jail"
	"satld/network"
	"satld/traffic"
)

// This file has the other parts of the daemon, as far as the executor uses them. The simulation has its own.

// Runtime runs the processes of containers. *jail.Manager implements it.
type Runtime interface {
	jail.Runtime
	// Check returns an error for a spec that the runtime would refuse.
	Check(ctx context.Context, spec jail.Spec) error
	// JailRemains reports whether the kernel keeps a jail, which holds its root, after its last process has ended.
	JailRemains(ctx context.Context, id string) (bool, error)
	ResumeIfAbandoned(ctx context.Context, id string) (cancel func(), err error)

	FreeMemory(id string) (uint64, error)
	MemoryKills(ids []string) map[string]oom.Kills
	FileLimitReached(ctx context.Context, id string) uint64
	CPUWait(id string) (cpuwait.Sample, error)
	OwnCPUWait() (cpuwait.Threads, error)
	EnforcesLimits() bool
	SyslogFails(id string) (bool, error)
}

// Traffic routes clients to the containers of the cluster. *traffic.Table implements it.
type Traffic interface {
	Put(ctx context.Context, b traffic.Backend) error
	Withdraw(ctx context.Context, containerID string) error
	Remove(ctx context.Context, containerID string) error
	SetStage(containerID string, stage traffic.Stage)
	SetListeners(containerID string, listeners []netip.AddrPort)
	AnnounceStop(ctx context.Context, containerID string) error

	Flush(ctx context.Context) error
	FlushPorts(ctx context.Context, containerID string) error
	Confirm(ctx context.Context) error

	Choice(containerID string) (c condition.Choice, known bool)
	Availability(service, except string) traffic.Availability
	Served(serviceID string) bool
	HasService(name string) bool
	HasAddr(serviceID string, addr netip.Addr) bool
	Distinct(serviceID string) bool
	ServiceAt(addr netip.Addr) (name string, used bool)
}

// Images has the node's images, and gives containers their roots. *image.Store
// implements it.
type Images interface {
	Get(ref string) (image.Image, error)
	Pull(ctx context.Context, ref, platform string, auth credentials.Registry, progress image.Progress) (image.Image, error)
	// Layers returns the files of an image.
	Layers(ref string) (fstree.Stack, error)
	// Mount returns the path of a container's root, which it creates if necessary.
	Mount(ctx context.Context, imageID, containerID string) (root string, err error)
	// Unmount keeps the root's changes; Release deletes them.
	Unmount(ctx context.Context, containerID string) error
	Release(ctx context.Context, containerID string) error
	// Sweep releases the roots of all containers that are not in keep.
	Sweep(ctx context.Context, keep map[string]bool) error
	// Usage returns the size of a container's own changes in bytes.
	Usage(ctx context.Context, containerID string) (int64, error)
	// Changes returns how a container's root, which is mounted, differs from its image.
	Changes(ctx context.Context, containerID string) ([]fstree.Change, error)
	// Commit creates an image from a container, whose root is mounted.
	Commit(ctx context.Context, containerID string, c image.Commit) (image.Image, error)
}

// Networks connects containers, and reads their sockets. *network.Manager implements it.
type Networks interface {
	Ensure(ctx context.Context, n network.Network) (network.Network, error)
	Remove(ctx context.Context, id string) error
	Get(id string) (network.Network, bool)
	List() []network.Network

	CheckPlaces(ctx context.Context, places []network.Place) error
	Kept(networkID string, o network.Owner) netip.Addr
	Lease(ctx context.Context, containerID string, places []network.Place) ([]network.Attachment, error)
	Attach(ctx context.Context, containerID string, places []network.Place) (netns string, at []network.Attachment, err error)
	Attachments(containerID string) []network.Attachment
	Leave(ctx context.Context, containerID, networkID string) error
	Detach(ctx context.Context, containerID string) error
	Sweep(ctx context.Context, keep map[string]bool) error

	Ports(containerID string) (sockets.Ports, error)
	Servers(ctx context.Context, containerID string, udp bool) ([]sockets.Server, error)
	Sockets(ctx context.Context, containerID string) (sockets.Sample, error)
	Drop(ctx context.Context, containerID string, conns []sockets.Conn) error
	DialInside(ctx context.Context, containerID string, to netip.AddrPort) (net.Conn, error)
	CloseIdle(containerID string)
}

// Leader sends requests to the leader of the cluster, which may be any manager.
type Leader interface {
	// MayReplace reports whether an unhealthy task may be stopped and replaced now. The caller
	// asks again until it may, or until the task recovers. After an error the task stays
	// withdrawn, and the caller asks again.
	//
	// Only the service label satl.health.replace-parallelism limits replacements. An empty taskID takes no
	// turn, and only asks whether there is a leader.
	MayReplace(ctx context.Context, taskID string) (bool, error)
	// KeepReport stores why a task of a rollout failed, with the version of the service
	// that it belongs to. Only the first report of a task is kept.
	KeepReport(ctx context.Context, taskID string, report []byte) error
	// AttachContainer returns the address of a container of `run` in an overlay network.
	// Repeated calls return the same address. wanted is invalid if any will do. The error is
	// PermissionDenied if containers may not join the network.
	AttachContainer(ctx context.Context, networkID, containerID string, wanted netip.Addr) (netip.Addr, error)
	// DetachContainer frees that address. Repeated calls are allowed.
	DetachContainer(ctx context.Context, networkID, containerID string) error
	// ReportVolumes tells the leader about new volumes on this node, so that a task's successor
	// returns to them.
	ReportVolumes(ctx context.Context) error
	// FetchImage copies the image of a task to this node from another one that has it. ref has a digest.
	FetchImage(ctx context.Context, ref string) error
}
