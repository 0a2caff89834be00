// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"maps"
	"slices"
	"strings"

	"satld/internal/fault"
)

// paramLabel is the prefix of the container labels that set a jail's parameters, such
// as satl.jail.allow.mlock=true.
const paramLabel = "satl.jail."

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

// paramAnnotations returns the bundle's annotations that set a jail's parameters.
func paramAnnotations(params map[string]string) (map[string]string, error) {
	out := make(map[string]string, len(params))
	for _, param := range slices.Sorted(maps.Keys(params)) {
		value := params[param]
		bad := func(why string) error {
			return fault.Invalid("label %s%s=%s: %s", paramLabel, param, value, why)
		}
		allow, isAllow := strings.CutPrefix(param, "allow.")
		switch {
		case isAllow && slices.Contains(allowParams, allow):
			switch value {
			case "true", "1":
				out["org.freebsd.jail."+param] = "true"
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
			out["org.freebsd.jail."+param] = value
		default:
			return nil, bad("no such jail parameter; supported are sysvmsg, sysvsem, sysvshm (new, inherit, disable) and allow." +
				strings.Join(allowParams, ", allow.") + " (true, false)")
		}
	}
	return out, nil
}
