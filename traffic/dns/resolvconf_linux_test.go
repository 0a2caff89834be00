// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"satld/test/nettest"
)

func TestResolvConfIsReadAgain(t *testing.T) {
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	write := func(text string) {
		t.Helper()
		// resolvconf(8) and systemd replace the file.
		nettest.Must(t, os.WriteFile(conf+".new", []byte(text), 0o644))
		nettest.Must(t, os.Rename(conf+".new", conf))
	}
	u := &upstreams{path: conf, own: func(netip.AddrPort) bool { return false }}
	now := time.Unix(1000, 0)
	check := func(step string, want ...string) {
		t.Helper()
		now = now.Add(rereadEvery)
		var got []string
		for _, a := range u.list(now) {
			got = append(got, a.String())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", step, got, want)
		}
	}
	check("no file")
	write("# one\nnameserver 192.0.2.1\n")
	check("one", "192.0.2.1:53")
	write("nameserver 192.0.2.2\nnameserver 192.0.2.3\n")
	check("two", "192.0.2.2:53", "192.0.2.3:53")
	check("unchanged", "192.0.2.2:53", "192.0.2.3:53")
	nettest.Must(t, os.Remove(conf))
	check("gone")
}
