// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"satld/jail/internal/oci"
	"satld/jail/internal/ocijail"
	"satld/jail/internal/runc"
)

// These types are defined where the runtimes can import them.
type (
	// Spec describes a container.
	Spec = oci.Spec
	// ExecSpec describes an `exec` in a running container.
	ExecSpec = oci.ExecSpec
	// TermSize is a terminal's size in characters.
	TermSize = oci.TermSize
	// Mount is a mount in addition to the standard ones.
	Mount = oci.Mount
	// File is a secret or a config in a container.
	File = oci.File
	// Symlink is a symbolic link in a jail.
	Symlink = oci.Symlink
	// Ulimit is a resource limit such as "nofile".
	Ulimit = oci.Ulimit
	// Device gives a container access to a device of the host.
	Device = oci.Device
	// Sharing says which namespaces of Linux a container does not have for itself.
	Sharing = oci.Sharing
	// Namespace is a namespace that a container uses.
	Namespace = oci.Namespace
	// StartError is the error of a command that could not be started in a container.
	StartError = oci.StartError
)

// MaskedPaths and ReadonlyPaths are the defaults of a container, the same as Docker's.
var (
	MaskedPaths   = runc.MaskedPaths
	ReadonlyPaths = runc.ReadonlyPaths
)

// CheckParams returns an error unless the labels satl.jail.* can be set to params, whose keys lack the prefix.
func CheckParams(params map[string]string) error { return ocijail.CheckParams(params) }

// CheckDeviceRule returns an error unless rule has the form of --device-cgroup-rule.
func CheckDeviceRule(rule string) error {
	_, err := runc.ParseDeviceRule(rule)
	return err
}

// CheckUlimit returns an error unless there is a ulimit with this name.
func CheckUlimit(name string) error { return runc.CheckUlimit(name) }

// CheckSysctls returns an error for sysctls that a container does not have for itself.
func CheckSysctls(sysctls map[string]string, hostNetwork, hostIPC, hostUTS bool) error {
	return runc.CheckSysctls(sysctls, hostNetwork, hostIPC, hostUTS)
}

// CheckCapabilities returns an error for unknown capabilities.
func CheckCapabilities(add, drop []string) error { return runc.CheckCapabilities(add, drop) }
