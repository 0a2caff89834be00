// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/network"
)

// With a read-only root, the files mounted over it are read-only too.
func TestFilesOfReadOnlyRoot(t *testing.T) {
	dir := t.TempDir()
	r := record.Record{ID: "0123456789abcdef", Config: &container.Config{}}
	if err := os.Mkdir(filepath.Join(dir, r.ID), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, readOnly := range []bool{true, false} {
		r.HostConfig = &container.HostConfig{ReadonlyRootfs: readOnly}
		mounts, err := Mounts(dir, r, r.ID), Write(dir, DNS{}, r, nil)
		if err != nil || len(mounts) != 3 {
			t.Fatalf("mounts %+v, %v; want 3", mounts, err)
		}
		for _, m := range mounts {
			if m.ReadOnly != readOnly {
				t.Errorf("read-only root %t: %s is mounted read-only: %t", readOnly, m.Target, m.ReadOnly)
			}
		}
	}
}

func TestHostsFile(t *testing.T) {
	hosts := hostsOf(t, record.Record{ID: "0123456789abcdef", Config: &container.Config{}})
	for _, line := range []string{"127.0.0.1\tlocalhost", "::1\tlocalhost", "10.0.0.9\tdb", "10.0.0.2\t0123456789ab"} {
		if !strings.Contains(hosts, line) {
			t.Errorf("%q is missing in\n%s", line, hosts)
		}
	}
}

// As in Docker, a container in the host's network uses the host's hosts file.
func TestNamesInTheHostsNetwork(t *testing.T) {
	own, err := os.ReadFile("/etc/hosts")
	if err != nil {
		t.Skip("this machine has no /etc/hosts: ", err)
	}
	r := record.Record{ID: "0123456789abcdef", Host: true, Config: &container.Config{}, HostConfig: &container.HostConfig{}}
	if hosts := hostsOf(t, r); !strings.HasPrefix(hosts, string(own)) || !strings.Contains(hosts, "\n10.0.0.9\tdb\n") {
		t.Errorf("not based on this machine's hosts file:\n%s", hosts)
	}
}

func hostsOf(t *testing.T, r record.Record) string {
	t.Helper()
	r.HostConfig = &container.HostConfig{ExtraHosts: []string{"db:10.0.0.9"}}
	hosts, err := hostsFile(r, []network.Attachment{{Addr: netip.MustParsePrefix("10.0.0.2/24")}})
	if err != nil {
		t.Fatal(err)
	}
	return hosts
}

func TestHostNames(t *testing.T) {
	for _, c := range []struct{ host, domain, want string }{ // case clients-6
		{"a.ex.org", "", "a.ex.org a"}, {"a", "ex.org", "a.ex.org a"}, {"a", "", "a"}, {"", "", "0123456789ab"},
	} {
		r := record.Record{ID: "0123456789abcdef", Config: &container.Config{Hostname: c.host, Domainname: c.domain}}
		if got := hostNames(r); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestReplaceLines(t *testing.T) {
	text := "1.1.1.1\town\n10.0.0.2\ta\n10.0.0.3\ta\n2.2.2.2\tadded"
	if got, want := replaceLines(text, []string{"10.0.0.2\ta", "10.0.0.3\ta"}, []string{"10.0.0.3\ta", "10.0.0.4\ta"}), "1.1.1.1\town\n10.0.0.3\ta\n2.2.2.2\tadded\n10.0.0.4\ta\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHostGatewayInTheHostsNetwork(t *testing.T) {
	r := record.Record{Host: true, HostConfig: &container.HostConfig{ExtraHosts: []string{"db:host-gateway"}}}
	if got, want := hostsLines(r, nil), []string{"127.0.0.1\tdb"}; !slices.Equal(got, want) {
		t.Errorf("hosts %q, want %q", got, want)
	}
}
