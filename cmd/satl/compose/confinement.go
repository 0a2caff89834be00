// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"
	stacktypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"

	"satld/internal/model/taskopts"
)

// confiningKeys are the keys that docker's stacks ignore, and that can confine a task. confineStack handles them.
var confiningKeys = []string{"cgroup_parent", "ipc", "network_mode", "security_opt"}

// confineStack passes the keys that confine the tasks of a stack file on to the daemon, which applies or refuses them.
// It returns warnings about their other values, which stay without effect. dir has the seccomp profiles.
func confineStack(stack *stacktypes.Config, dir string) (warnings []fileWarning, _ error) {
	for i := range stack.Services {
		s := &stack.Services[i]
		ignored, err := confineService(stack, s, dir)
		if err != nil {
			return nil, inService(s.Name, err)
		}
		for _, key := range slices.Compact(ignored) {
			s.Deploy.Labels = taskopts.AddIgnored(s.Deploy.Labels, key)
			warnings = append(warnings, noEffect(s.Name, key, onlyInProjects))
		}
	}
	return warnings, nil
}

func confineService(stack *stacktypes.Config, s *stacktypes.ServiceConfig, dir string) (ignored []string, _ error) {
	o := taskopts.Options{CgroupParent: s.CgroupParent}
	if mode := container.IpcMode(s.Ipc); mode.IsNone() {
		o.IPC = mode
	} else if mode != "" {
		ignored = append(ignored, "ipc")
	}
	switch s.NetworkMode {
	case "":
	case network.NetworkHost, network.NetworkBridge, network.NetworkDefault:
		ignored = append(ignored, "network_mode")
	default:
		if len(s.Networks) > 0 {
			return nil, at("network_mode").Mark(errors.New("network_mode cannot be combined with networks: remove one of them"))
		}
		o.NetworkMode = container.NetworkMode(s.NetworkMode)
		if stack.Networks == nil {
			stack.Networks = map[string]stacktypes.NetworkConfig{}
		}
		key := predefinedKey(network.NetworkBridge) // as in setNetworkMode
		stack.Networks[key] = stacktypes.NetworkConfig{Name: network.NetworkBridge, External: stacktypes.External{External: true}}
		s.Networks = map[string]*stacktypes.ServiceNetworkConfig{key: nil}
	}
	for _, option := range s.SecurityOpt {
		if liftsConfinement(option) {
			ignored = append(ignored, "security_opt")
			continue
		}
		option, err := withProfile(option, dir)
		if err != nil {
			return nil, at("security_opt").Errorf("%w", err)
		}
		o.SecurityOpt = append(o.SecurityOpt, option)
	}
	s.CgroupParent, s.Ipc, s.NetworkMode, s.SecurityOpt = "", "", "", nil
	if s.Labels == nil {
		s.Labels = stacktypes.Labels{}
	}
	return ignored, addOptions(types.Labels(s.Labels), o)
}

// liftsConfinement reports whether a security option only allows more.
func liftsConfinement(option string) bool {
	for _, name := range []string{"apparmor", "seccomp", "systempaths"} {
		if option == name+"=unconfined" || option == name+":unconfined" {
			return true
		}
	}
	return option == "label=disable" || option == "label:disable"
}

// checkStackMounts returns an error if a stack file confines a bind mount in a way that docker's loader would drop.
func checkStackMounts(file mapping) (err error) {
	each(file, "services.*.volumes.*.bind.recursive", func(bind mapping, key, path string) {
		if bind[key] != "enabled" && bind[key] != "writable" {
			err = at(path).Mark(fmt.Errorf("%s is not supported in a stack file", path))
		}
	})
	return err
}

// setRecursion applies the key bind.recursive to a mount.
func setRecursion(m *mount.Mount, recursive string) {
	if recursive == "" || recursive == "enabled" {
		return
	}
	if m.BindOptions == nil {
		m.BindOptions = &mount.BindOptions{}
	}
	m.BindOptions.NonRecursive = recursive == "disabled"
	m.BindOptions.ReadOnlyNonRecursive = recursive == "writable" && m.ReadOnly
	m.BindOptions.ReadOnlyForceRecursive = recursive == "readonly"
}

// CheckNetworks returns an error if a service is in a network whose protection would be lost, because only a bridge has it.
func (p *Project) CheckNetworks() error {
	for _, s := range p.Stack.Services {
		for _, name := range slices.Sorted(maps.Keys(s.Networks)) {
			if err := p.unprotected[name]; err != nil {
				return err
			}
		}
	}
	return nil
}

// insteadOfBridgeOption returns what gives an overlay network the protection of a bridge's option, or "" if that is none.
func insteadOfBridgeOption(option, value string) string {
	const prefix, internal = "com.docker.network.bridge.", "Write 'internal: true' instead, which keeps the tasks from reaching other networks."
	on, err := strconv.ParseBool(value)
	off := err == nil && !on
	switch option {
	case prefix + "enable_icc":
		if off {
			return "Remove it, and give the services that must not reach each other separate networks."
		}
	case prefix + "host_binding_ipv4":
		if value != "0.0.0.0" {
			return fmt.Sprintf("Remove it, and write the address before each port, as in \"%s:8080:80\".", value)
		}
	case prefix + "enable_ip_masquerade":
		if off {
			return internal
		}
	case prefix + "inhibit_ipv4":
		if on {
			return internal
		}
	case prefix + "gateway_mode_ipv4", prefix + "gateway_mode_ipv6":
		if value == "isolated" || value == "routed" {
			return internal
		}
	}
	return ""
}
