// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"slices"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/fault"
)

// checkMounts returns an error for a mount that this system cannot make as requested.
func (h hostFacts) checkMounts(mounts []Mount) error {
	for _, m := range mounts {
		if m.ReadOnly && m.ReadOnlyBelow && !h.readOnlyAll {
			return fault.NotSupported("cannot make the mounts below %s read-only: that requires Linux 5.12", m.Target)
		}
	}
	return nil
}

// mount translates a mount and adds Docker's default options.
func (h hostFacts) mount(m Mount) specs.Mount {
	o := specs.Mount{Destination: m.Target, Type: m.Type, Source: m.Source, Options: slices.Clone(m.Options)}
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(n string) bool { return slices.Contains(o.Options, n) })
	}
	switch m.Type {
	case "bind":
		if !has("bind", "rbind") {
			o.Options = append(o.Options, "rbind")
		}
		if !has("private", "rprivate", "shared", "rshared", "slave", "rslave") {
			o.Options = append(o.Options, "rprivate")
		}
	case "tmpfs":
		o.Source = cmp.Or(o.Source, "tmpfs")
		for _, def := range []string{"nosuid", "noexec", "nodev"} {
			if !has(def, strings.TrimPrefix(def, "no")) {
				o.Options = append(o.Options, def)
			}
		}
	}
	if m.ReadOnly {
		o.Options = append(o.Options, "ro")
		if m.Type == "bind" && h.readOnlyAll && !m.WritableBelow {
			o.Options = append(o.Options, "rro")
		}
	}
	return o
}

// rootPropagation returns the propagation of the container's root, which limits that of the
// mounts in it. "" is the runtime's default, which passes nothing on to the host.
func rootPropagation(mounts []Mount) (propagation string) {
	for _, m := range mounts {
		switch {
		case slices.Contains(m.Options, "shared") || slices.Contains(m.Options, "rshared"):
			return "shared"
		case slices.Contains(m.Options, "slave") || slices.Contains(m.Options, "rslave"):
			propagation = "rslave"
		}
	}
	return propagation
}
