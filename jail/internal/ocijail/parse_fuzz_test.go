// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"slices"
	"strings"
	"testing"

	"satld/jail/internal/oci"
)

// A mount of a jail is read-only if it was asked for in either way, and a tmpfs allows no
// programs unless an option says so.
func FuzzJailMount(f *testing.F) {
	f.Add("size=1m,mode=700,nr_inodes=5", true, false)
	f.Add("exec,suid,ro", true, false)
	f.Add("rbind,rprivate,rw", false, true)
	f.Fuzz(func(t *testing.T, list string, tmpfs, readOnly bool) {
		m := oci.Mount{Source: "/from", Target: "/to", ReadOnly: readOnly, Options: strings.Split(list, ",")}
		if tmpfs {
			m.Type = "tmpfs"
		}
		out, err := jailMount(m)
		if err != nil {
			return
		}
		named := func(options []string, name string) bool {
			return slices.ContainsFunc(options, func(o string) bool { return o == name || strings.HasPrefix(o, name+"=") })
		}
		if named(out.Options, "ro") != (readOnly || named(m.Options, "ro")) {
			t.Errorf("%+v has the options %q", m, out.Options)
		}
		for _, right := range []string{"exec", "suid"} {
			refused := named(m.Options, "no"+right) || tmpfs && !named(m.Options, right)
			if named(out.Options, "no"+right) != refused || named(out.Options, right) {
				t.Errorf("%+v has the options %q", m, out.Options)
			}
		}
	})
}
