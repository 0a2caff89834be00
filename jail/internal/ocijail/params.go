// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"maps"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// paramAnnotation is the prefix of the annotations that do the same, as in Podman.
const paramAnnotation = "org.freebsd.jail."

// allowParams are the allow.* parameters that ocijail accepts as annotations (its create.cpp).
// It would ignore others. The kernel checks whether it knows them.
var allowParams = []string{
	"adjtime", "chflags", "extattr", "mlock", "mount", "mount.devfs", "mount.fdescfs", "mount.nullfs",
	"mount.procfs", "mount.tmpfs", "mount.zfs", "nfsd", "quotas", "raw_sockets", "read_msgbuf",
	"reserved_ports", "routing", "set_hostname", "setaudit", "settime", "socket_af", "suser", "sysvipc",
	"unprivileged_parent_tampering", "unprivileged_proc_debug",
}

// alwaysAllowed are the parameters that ocijail sets for every jail.
var alwaysAllowed = []string{"chflags", "raw_sockets"}

// CheckParams returns an error unless the params, from labels satl.jail.*, are jail
// parameters that can be set to these values. The keys lack the prefix.
func CheckParams(params map[string]string) error {
	_, err := paramAnnotations(params)
	return err
}

// jailParams returns the jail's parameters from its labels and annotations.
func jailParams(s oci.Spec) (map[string]string, error) {
	params := make(map[string]string)
	for key, value := range s.Annotations {
		param, ok := strings.CutPrefix(key, paramAnnotation)
		if !ok && strings.HasPrefix(key, "org.freebsd.") {
			return nil, fault.Invalid("annotation %s is not allowed; set the parameters of a jail with labels %s*", key, oci.ParamLabel)
		} else if !ok {
			continue
		}
		if err := CheckParams(map[string]string{param: value}); err != nil {
			return nil, fault.Invalid("annotation %s stands for the %v", key, err)
		}
		if label, both := s.JailParams[param]; both && label != value {
			return nil, fault.Invalid("annotation %s=%s differs from the label %s%s=%s", key, value, oci.ParamLabel, param, label)
		}
		params[param] = value
	}
	maps.Copy(params, s.JailParams)
	if err := checkVNET(params["vnet"], s.HostNetwork); err != nil {
		return nil, err
	}
	return params, nil
}

// checkVNET returns an error if the parameter vnet contradicts the container's network, which decides it.
func checkVNET(value string, hostNetwork bool) error {
	if value == "new" && hostNetwork {
		return fault.Invalid("jail parameter vnet=new contradicts the network host: remove it, or choose another network")
	}
	if value == "inherit" && !hostNetwork {
		return fault.Invalid("jail parameter vnet=inherit needs the host's network: remove it, or add --network host")
	}
	return nil
}

// kernelIPC returns the parameters of the kinds of System V IPC that a new jail can have. In a jail it returns none: that
// may lack them itself, and the kernel would then refuse its children.
func kernelIPC(ctx context.Context) (params []string) {
	if jailed, err := bsdsys.Host.Number(ctx, "security.jail.jailed"); err != nil || jailed != 0 {
		return nil
	}
	for _, kind := range []string{"msg", "sem", "shm"} {
		if _, err := bsdsys.Host.Number(ctx, "kern.features.sysv_"+kind); err == nil {
			params = append(params, "sysv"+kind)
		}
	}
	return params
}

// addPrivateIPC gives a jail its own System V IPC, as a Linux container has it, unless its params say otherwise.
// PostgreSQL does not start without it.
func addPrivateIPC(params map[string]string, ipc []string) {
	if _, set := params["allow.sysvipc"]; set {
		return
	}
	for _, param := range ipc {
		if _, set := params[param]; !set {
			params[param] = "new"
		}
	}
}

// paramAnnotations returns the bundle's annotations that set a jail's parameters.
func paramAnnotations(params map[string]string) (map[string]string, error) {
	out := make(map[string]string, len(params))
	for _, param := range slices.Sorted(maps.Keys(params)) {
		value := params[param]
		bad := func(why string) error {
			return fault.Invalid("label %s%s=%s: %s", oci.ParamLabel, param, value, why)
		}
		allow, isAllow := strings.CutPrefix(param, "allow.")
		switch {
		case isAllow && slices.Contains(allowParams, allow):
			switch value {
			case "true", "1":
				out[paramAnnotation+param] = "true"
			case "false", "0":
				if slices.Contains(alwaysAllowed, allow) {
					return nil, bad("ocijail allows it for every jail")
				}
			default:
				return nil, bad("must be true or false")
			}
		case param == "sysvmsg" || param == "sysvsem" || param == "sysvshm":
			if value != "new" && value != "inherit" && value != "disable" {
				return nil, bad("must be new, inherit or disable")
			}
			out[paramAnnotation+param] = value
		case param == "vnet": // Config sets it, see checkVNET
			if value != "new" && value != "inherit" {
				return nil, bad("must be new or inherit")
			}
		default:
			return nil, bad("no such jail parameter; supported are vnet (new, inherit), sysvmsg, sysvsem, sysvshm (new, inherit, disable) and allow." +
				strings.Join(allowParams, ", allow.") + " (true, false)")
		}
	}
	return out, nil
}
