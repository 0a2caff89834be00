// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// machineParams are the parameters of a jail that shares the host's files, and in which satld can run.
const machineParams = `vnet persist path=/ children.max=1000 enforce_statfs=0 devfs_ruleset=4 sysvmsg=new sysvsem=new sysvshm=new
	allow.raw_sockets allow.chflags allow.mlock allow.read_msgbuf allow.socket_af
	allow.mount allow.mount.devfs allow.mount.nullfs allow.mount.tmpfs allow.mount.fdescfs`

// addJail creates a jail with its own network stack.
func addJail(t *testing.T, name string) {
	t.Helper()
	params := strings.Fields(machineParams)
	if _, err := unix.SysctlRaw("security.jail.param.allow.mount.zfs"); err == nil {
		params = append(params, "allow.mount.zfs")
	}
	host, err := os.Hostname() // as in a network namespace
	must(t, err)
	undoAfter(t, "jail -R "+name)
	mustExecute(t, append([]string{"jail", "-c", "name=" + name, "host.hostname=" + host}, params...)...)
}

// inJail runs a script in a jail. Its arguments begin with $1.
func inJail(t *testing.T, name, script string, args ...string) {
	t.Helper()
	mustExecute(t, append([]string{"jexec", name, "sh", "-ec", script, "sh"}, args...)...)
}

func (freeBSD) tryTunnel(t *testing.T) error {
	name := fmt.Sprintf("se%x%dt", os.Getpid(), daemons.Add(1))
	addJail(t, name)
	if _, err := execute("jexec", name, "sh", "-ec", "ifconfig vxlan0 create; ifconfig vxlan0 vxlanid 1"); err != nil {
		return fmt.Errorf("this kernel lets no jail configure vxlan(4): %w", err)
	}
	return nil
}

// The hub is a jail too, so that the host's pf does not see the site's packets.
func (freeBSD) addHub(s *Site) {
	addJail(s.T, s.HubNS())
	inJail(s.T, s.HubNS(), "ifconfig bridge create name wire up")
}

func (freeBSD) plug(s *Site, ns, addr string) {
	t := s.T
	t.Helper()
	addJail(t, ns)
	undoAfter(t, shellWords("jexec", s.HubNS(), "ifconfig", ns, "destroy"))
	outer, err := execute("ifconfig", "epair", "create")
	must(t, err)
	pair := strings.TrimSuffix(outer, "a\n")
	mustExecute(t, "ifconfig", pair+"a", "vnet", s.HubNS())
	mustExecute(t, "ifconfig", pair+"b", "vnet", ns)
	inJail(t, s.HubNS(), "ifconfig $1 name $2 up; ifconfig wire addm $2", pair+"a", ns)
	// Packets carry their checksums, as on a wire: pf sends no reset for one without.
	inJail(t, ns, `ifconfig lo0 inet 127.0.0.1/8 up
		ifconfig $1 name eth0
		ifconfig eth0 inet $2/24 -txcsum -txcsum6 up
		route add default 10.77.0.254
		sysctl net.inet.tcp.msl=2000 net.inet.ip.forwarding=1 net.inet6.ip6.forwarding=1 net.inet6.ip6.dad_count=0`, pair+"b", addr)
	if ns != s.ClientNS() {
		anchors, err := filepath.Abs("../../../packaging/freebsd/pf.conf.sample")
		must(t, err)
		inJail(t, ns, `{ cat "$1"; echo pass; } | pfctl -e -f -`, anchors)
	}
	startSocketSource(t, ns, "jexec", ns, filepath.Join(Bin, "testapp"))
}

func (freeBSD) addAddr6(s *Site, ns, addr string) {
	inJail(s.T, ns, "ifconfig eth0 inet6 $1/64 -ifdisabled", addr)
}

func (freeBSD) addAlias(s *Site, ns, addr string) {
	inJail(s.T, ns, "ifconfig eth0 inet $1/32 alias", addr)
}

func (freeBSD) setLink(s *Site, ns string, up bool) {
	state := "down"
	if up {
		state = "up"
	}
	mustExecute(s.T, "jexec", s.HubNS(), "ifconfig", ns, state)
}

// attach needs a container of AppImage.
func (freeBSD) attach(s *Site, ns string, pid int) {
	k, found := kinfoOf(pid)
	if !found {
		s.T.Fatalf("process %d does not exist", pid)
	}
	startSocketSource(s.T, ns, "jexec", fmt.Sprint(k.Jail), "/app")
}

// The bridge takes over the name and the address of the node's interface.
func (freeBSD) addParent(s *Site, ns, addr string) {
	inJail(s.T, ns, `ifconfig eth0 inet $1 -alias
		ifconfig eth0 name port0
		ifconfig bridge create name eth0
		ifconfig eth0 inet $1/24 addm port0 up
		route add default 10.77.0.254 || route change default 10.77.0.254`, addr)
}

func (freeBSD) neighbour(ns, addr string) []string { return []string{"jexec", ns, "arp", "-n", addr} }
