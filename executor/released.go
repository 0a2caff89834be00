// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/files"
	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/swarmspec"
	"satld/traffic"
	"satld/traffic/redirect"
)

// This file keeps the released names of what was renamed, or has moved to other packages.

type (
	// Record is what the state directory says about a container.
	Record = record.Record
	// State is the state of a container, as Docker clients see it.
	State = record.State
	// Endpoint is a container's membership in a network.
	Endpoint = record.Endpoint
	// MountPoint is a mount of a container, as its creation resolved it.
	MountPoint = mounts.MountPoint
	// Resolver serves DNS inside containers. *resolver.Resolver implements it.
	Resolver = files.Resolver

	phase   = record.Phase
	verdict = record.Verdict
)

// Constants of the packages record, spec and files.
const (
	Created    = record.Created
	Running    = record.Running
	Paused     = record.Paused
	Exited     = record.Exited
	Removing   = record.Removing
	Dead       = record.Dead
	Restarting = record.Restarting

	DefaultGrace   = record.DefaultGrace
	PublishedDrain = record.PublishedDrain
	DefaultPath    = spec.DefaultPath
	HostGateway    = files.HostGateway
)

// SplitLink splits a link CONTAINER:ALIAS. Without an alias it is the container's name.
func SplitLink(link string) (name, alias string) { return record.SplitLink(link) }

// CheckMount returns an error for an invalid mount. It does not look at the host.
func CheckMount(m mount.Mount) error { return mounts.CheckMount(m) }

// ConfigPath returns the path of a config in a container, as SecretPath does.
func ConfigPath(name string) string { return spec.ConfigPath(name) }

// SecretPath returns the path of a secret in a container. name is the file name in the reference.
func SecretPath(name string) string { return spec.SecretPath(name) }

// FileOwner parses the owner or group of a secret's or config's file: a number, or "" for 0.
func FileOwner(id string) (int, error) { return spec.FileOwner(id) }

// HostsEntries translates extra hosts from the form of services to that of containers.
func HostsEntries(hosts []string) []string { return spec.HostsEntries(hosts) }

// MountConsistency returns the consistency of a service's mount in Docker's form, "" for the default.
func MountConsistency(m api.Mount) mount.Consistency { return spec.MountConsistency(m) }

// SecurityOption splits an entry of HostConfig.SecurityOpt.
func SecurityOption(option string) (name, value string) { return spec.SecurityOption(option) }

// StopTimeout returns a task's grace period as its container has it: in seconds, or -1 if it never ends.
func StopTimeout(grace time.Duration) *int { return spec.StopTimeout(grace) }

// CheckLogConfig returns Docker's error for an unknown log driver or an invalid option.
func CheckLogConfig(l container.LogConfig) error {
	_, err := spec.ReadLogConfig(l)
	return err
}

// PurgeAPISocket removes what a stopped daemon has created beside its socket for jails.
func PurgeAPISocket(socket string) error { return files.PurgeAPISocket(socket) }

// Node is the former name of Executor.
//
// Deprecated: use Executor.
type Node = Executor

// PortBinding is the former name of redirect.Port.
//
// Deprecated: use redirect.Port.
type PortBinding = redirect.Port

// AttachedAt is the former name of AttachmentAddr.
//
// Deprecated: use swarmspec.AttachmentAddr.
func AttachedAt(at *api.NetworkAttachment) (netip.Prefix, bool) { return swarmspec.AttachmentAddr(at) }

// PortHeld is the former name of CheckHostPort.
//
// Deprecated: use CheckHostPort.
func PortHeld(proto, host string, port uint32) error { return CheckHostPort(proto, host, port) }

// RemoteMember is the former name of RemoteBackend.
//
// Deprecated: use swarmspec.RemoteBackend.
func RemoteMember(t *api.Task) (traffic.Backend, bool) { return swarmspec.RemoteBackend(t) }

// Constants of package swarmspec.
const (
	EncryptedOption = swarmspec.EncryptedOption
	FromCluster     = swarmspec.FromCluster
	VNIOption       = swarmspec.VNIOption
)

// AttachmentAddr calls swarmspec.AttachmentAddr.
func AttachmentAddr(at *api.NetworkAttachment) (netip.Prefix, bool) {
	return swarmspec.AttachmentAddr(at)
}

// HasName calls swarmspec.HasName.
func HasName(s *api.ServiceSpec, name string) bool { return swarmspec.HasName(s, name) }

// IsEncrypted calls swarmspec.IsEncrypted.
func IsEncrypted(n *api.Network) bool { return swarmspec.IsEncrypted(n) }

// IsOverlay calls swarmspec.IsOverlay.
func IsOverlay(n *api.Network) bool { return swarmspec.IsOverlay(n) }

// OverlayOf calls swarmspec.OverlayOf.
func OverlayOf(n *api.Network) (netip.Prefix, uint32, bool) { return swarmspec.OverlayOf(n) }

// RemoteBackend calls swarmspec.RemoteBackend.
func RemoteBackend(t *api.Task) (traffic.Backend, bool) { return swarmspec.RemoteBackend(t) }

// ServiceNames calls swarmspec.ServiceNames.
func ServiceNames(s *api.Service, get func(string) *api.Network) traffic.Backend {
	return swarmspec.ServiceNames(s, get)
}

// SetVNI calls swarmspec.SetVNI.
func SetVNI(n *api.Network, vni uint32) { swarmspec.SetVNI(n, vni) }

// SubnetsOf calls swarmspec.SubnetsOf.
func SubnetsOf(ipam *api.IPAMOptions) (v4, v6 netip.Prefix) { return swarmspec.SubnetsOf(ipam) }
