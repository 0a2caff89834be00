// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
)

func TestHostsFile(t *testing.T) {
	w := &specWriter{networks: &fakeNetworks{}}
	hosts := hostsOf(t, w, Record{ID: "0123456789abcdef", Config: &container.Config{}})
	for _, line := range []string{"127.0.0.1\tlocalhost", "::1\tlocalhost", "10.0.0.9\tdb", "10.0.0.2\t0123456789ab"} {
		if !strings.Contains(hosts, line) {
			t.Errorf("%q is missing in\n%s", line, hosts)
		}
	}
}

// As in Docker, a container in the host's network uses the host's name, unless
// it has its own, and the host's hosts file.
func TestNamesInTheHostsNetwork(t *testing.T) {
	own, err := os.ReadFile("/etc/hosts")
	if err != nil {
		t.Skip("this machine has no /etc/hosts: ", err)
	}
	w := &specWriter{hostname: "vm", networks: &fakeNetworks{}}
	r := Record{ID: "0123456789abcdef", Host: true, Config: &container.Config{}, HostConfig: &container.HostConfig{}}
	if hosts := hostsOf(t, w, r); !strings.HasPrefix(hosts, string(own)) || !strings.Contains(hosts, "\n10.0.0.9\tdb\n") {
		t.Errorf("not based on this machine's hosts file:\n%s", hosts)
	}
	for given, want := range map[string]string{"": "vm", "own": "own"} {
		r.Config.Hostname = given
		w.setHostname(&r)
		if got := r.Hostname(); got != want || shownConfig(r).Hostname != want {
			t.Errorf("with hostname %q the container is called %s, shown as %s", given, got, shownConfig(r).Hostname)
		}
	}
	r.Config.Hostname, r.Host = "", false
	if w.setHostname(&r); r.Hostname() != "0123456789ab" {
		t.Errorf("a container with its own network is called %s", r.Hostname())
	}
}

func hostsOf(t *testing.T, w *specWriter, r Record) string {
	t.Helper()
	r.HostConfig = &container.HostConfig{ExtraHosts: []string{"db:10.0.0.9"}}
	hosts, err := w.hosts(r)
	if err != nil {
		t.Fatal(err)
	}
	return hosts
}

// With a read-only root, the files mounted over it are read-only too.
func TestFilesOfReadOnlyRoot(t *testing.T) {
	w := &specWriter{dir: t.TempDir(), networks: &fakeNetworks{}}
	r := Record{ID: "0123456789abcdef", Config: &container.Config{}}
	if err := os.Mkdir(filepath.Join(w.dir, r.ID), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, readOnly := range []bool{true, false} {
		r.HostConfig = &container.HostConfig{ReadonlyRootfs: readOnly}
		mounts, err := w.writeFiles(r)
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
