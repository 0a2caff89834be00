// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/files"
	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
	"satld/executor/internal/spec"
)

// This file lets the API check a request with the functions that later carry it out.

// Defaults that the API shows or checks.
const (
	DefaultGrace = record.DefaultGrace
	HostGateway  = files.HostGateway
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
