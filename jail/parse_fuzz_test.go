// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Whatever other jails are called, one of ours is found with its ID, state and path.
func FuzzParseJails(f *testing.F) {
	f.Add("1 web false /jails/web\n8 two words true /w x\nnonsense", uint16(7), true, "/x/y z")
	f.Add("99999999999999999999 big false /\n", uint16(1), false, "/a true b")
	f.Fuzz(func(t *testing.T, others string, jid uint16, dying bool, path string) {
		const name = "ours-2"
		if strings.Contains(others, name) || strings.ContainsAny(path, "\r\n") || len(others)+len(path) > 1<<15 {
			t.Skip()
		}
		all, err := parseJails(fmt.Appendf(nil, "jid name dying path\n%s\n%d %s %t %s\n%[1]s", others, jid, name, dying, path))
		want := kernelJail{jid: int(jid), name: name, dying: dying, path: path}
		if got, found := findJail(all, name); err != nil || !found || got != want {
			t.Errorf("found %+v, %v; want %+v", got, err, want)
		}
	})
}

// A mount of a jail is read-only if it was asked for in either way, and a tmpfs allows no
// programs unless an option says so.
func FuzzJailMount(f *testing.F) {
	f.Add("size=1m,mode=700,nr_inodes=5", true, false)
	f.Add("exec,suid,ro", true, false)
	f.Add("rbind,rprivate,rw", false, true)
	f.Fuzz(func(t *testing.T, list string, tmpfs, readOnly bool) {
		m := Mount{Source: "/from", Target: "/to", ReadOnly: readOnly, Options: strings.Split(list, ",")}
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
