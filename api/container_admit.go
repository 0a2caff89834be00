// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"strings"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/healthcheck"
	"satld/internal/platform"
	"satld/jail/cgroup"
	"satld/jail/seccomp"
)

// admitRun checks the options of a new container. It refuses unsupported options, and
// drops those that have no effect with a warning.
func admitRun(c *container.Config, h *container.HostConfig, runtime string) (warnings []string, err error) {
	if err := checkRun(c, h); err != nil {
		return nil, err
	}
	if name := h.Runtime; name != "" && name != runtime {
		return nil, errInvalid("unknown or invalid runtime name: %s (this node uses %s)", name, cmp.Or(runtime, "an unnamed one"))
	}
	if !h.Isolation.IsDefault() {
		return nil, errInvalid("invalid isolation: %s: only the default is supported", h.Isolation)
	}
	if reasons := unsupportedOptions(c, h); len(reasons) > 0 {
		return nil, reasons.err()
	}
	if warnings, err = admitLimits(&h.Resources, cgroup.Supported(), false); err != nil {
		return nil, err
	}
	if h.NetworkMode.IsHost() && len(h.PortBindings) > 0 {
		h.PortBindings = nil
		warnings = append(warnings, "Published ports are discarded when using host network mode")
	}
	return warnings, nil
}

// checkRun refuses invalid options with 400.
func checkRun(c *container.Config, h *container.HostConfig) error {
	if err := checkOptions(c, h); err != nil {
		return err
	}
	for _, name := range ownLabels(c.Labels) {
		if strings.HasPrefix(name, healthcheck.LabelPrefix) && misspelled(name) != "" {
			return errInvalid("label %s is unknown: %s", name, misspelled(name))
		}
		if err := admitAppLabel(name, c.Labels[name]); err != nil {
			return err
		}
	}
	if err := admitJail(c.Labels, platform.OS); err != nil {
		return err
	}
	if err := container.ValidateRestartPolicy(h.RestartPolicy); err != nil {
		return err
	}
	if h.AutoRemove && !h.RestartPolicy.IsNone() {
		return errInvalid("can't create 'AutoRemove' container with restart policy")
	}
	if h.ShmSize < 0 {
		return errInvalid("SHM size can not be less than 0")
	}
	if err := checkConsoleSize(&h.ConsoleSize); err != nil {
		return err
	}
	if err := checkDevices(&h.Resources); err != nil {
		return err
	}
	for _, o := range h.SecurityOpt {
		if name, value := executor.SecurityOption(o); name == "seccomp" {
			if err := seccomp.Check(value); err != nil {
				return errInvalid("%v", err)
			}
		}
	}
	for port := range c.ExposedPorts {
		if err := checkPort(port); err != nil {
			return err
		}
	}
	return cmp.Or(checkNetworkMode(c, h), checkPortBindings(h.PortBindings))
}

// reasons collects why options of a new container are refused.
type reasons []string

func (r reasons) err() error { return errNotSupported("not supported: %s", strings.Join(r, "; ")) }

func (r *reasons) refuse(when bool, why string) {
	if when {
		*r = append(*r, why)
	}
}

// unsupportedOptions lists the options in use that satld does not support.
func unsupportedOptions(c *container.Config, h *container.HostConfig) reasons {
	var out reasons
	unsupportedNetwork(&out, h)
	unsupportedNamespaces(&out, h)
	unsupportedDevices(&out, h)
	unsupportedPrivileges(&out, h)

	out.refuse(len(h.StorageOpt) > 0, "storage options")
	for _, o := range h.SecurityOpt {
		switch name, value := executor.SecurityOption(o); name {
		case "no-new-privileges":
			out.refuse(value != "" && value != "true" && value != "false", "security option "+o)
		case "seccomp":
			out.refuse(platform.OS == "freebsd" && value != seccomp.Unconfined, noSeccomp)
		case "apparmor": // no container has a profile
			out.refuse(value != "unconfined", "security option "+o)
		case "label": // nor a label of SELinux
			out.refuse(value != "disable", "security option "+o)
		default:
			out.refuse(true, "security option "+o)
		}
	}
	return out
}
