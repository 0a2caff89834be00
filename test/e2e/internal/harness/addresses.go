// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"satld/internal/host/resolvconf"
)

// DropAddr takes a node's address and default route away. A daemon that starts now has booted before DHCP answers.
func (s *Site) DropAddr(i int) {
	s.T.Helper()
	s.In(s.NodeNS(i), "-4", "addr", "flush", "dev", "eth0")
}

// SetAddr gives a node an address in 10.77.0.0/24 in place of its last one, as DHCP does. Addr then returns it.
func (s *Site) SetAddr(i int, addr string) {
	s.T.Helper()
	s.DropAddr(i)
	s.addrs.Store(i, addr)
	s.lease(s.NodeNS(i), addr)
}

// BootWithoutAddr starts a node after PowerOff, or a clone, before it has an address. SetAddr brings that.
func (s *Site) BootWithoutAddr(i int) {
	s.T.Helper()
	s.DropAddr(i)
	s.Cut(i, false)
	s.Nodes[i].Start()
}

// Clone adds a machine with a copy of a node's identity, store and volumes, and returns its index. Its daemon is
// not started. Containers are not copied, because all machines share one kernel, and neither are images.
func (s *Site) Clone(i int) int {
	s.T.Helper()
	original, clone := s.Nodes[i], s.addMachine()
	clone.Extra = original.Extra
	if original.Cmd != nil { // a snapshot is taken at one moment
		original.Cmd.Process.Signal(syscall.SIGSTOP)
		defer original.Cmd.Process.Signal(syscall.SIGCONT)
	}
	if err := os.Mkdir(clone.State, 0o700); err != nil {
		s.T.Fatal(err)
	}
	for _, name := range []string{"format.json", "certificates", "cluster.json", "routes.json", "raft", "volumes"} {
		from := filepath.Join(original.State, name)
		if _, err := os.Stat(from); os.IsNotExist(err) {
			continue
		}
		if out, err := exec.Command("cp", "-a", from, clone.State).CombinedOutput(); err != nil {
			s.T.Fatalf("copy %s: %v: %s", from, err, out)
		}
	}
	return len(s.Nodes) - 1
}

// lease gives a namespace its address and routes.
func (s *Site) lease(ns, addr string) {
	s.T.Helper()
	s.In(ns, "addr", "add", addr+"/24", "dev", "eth0")
	s.In(ns, "route", "add", "default", "via", "10.77.0.254")
	// A site has no internet. Without this, each question to a registry would wait for the timeouts of DNS.
	conf, err := os.ReadFile(resolvconf.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.T.Fatal(err)
	}
	for _, server := range resolvconf.Parse(conf).Servers {
		if addr := server.Addr(); addr.Is4() && !addr.IsLoopback() {
			s.In(ns, "route", "replace", "unreachable", addr.String())
		}
	}
}
