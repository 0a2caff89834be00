// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// system is what differs between Linux and FreeBSD. A namespace is a named network stack: a network
// namespace on Linux, and a VNET jail on FreeBSD. What a method creates for a test ends with that test.
type system interface {
	machine
	wiring
}

// machine runs the daemons.
type machine interface {
	// tools returns the programs that the tests need.
	tools() []string
	// run prepares the machine, and runs the tests on it.
	run(tests func() int) int
	// provide prepares the first start of a daemon.
	provide(d *Daemon)
	// enter returns the arguments that run a command in a daemon's namespace.
	enter(d *Daemon) []string
	// cleanupMayPass reports whether `satld cleanup` is worth repeating after it has failed with this output.
	cleanupMayPass(output string, since time.Time) bool
	// addCommands adds a shell and the usual commands to an image.
	addCommands(root *imageRoot) error
	// writeImage writes an archive with an image of the system's packages, such as that of the kind "postgres".
	writeImage(kind, tag, path string) error
	processes() []Proc
	// mounts returns a line for each mount that a daemon sees, except those of provide.
	mounts(d *Daemon) ([]string, error)
	interfaces(d *Daemon) ([]string, error)
	// rules returns the rules of the packet filter in a daemon's namespace.
	rules(d *Daemon) (string, error)
	flushRules(d *Daemon)
}

// wiring connects the namespaces of a site.
type wiring interface {
	// addParent prepares a node with that address for a network of driver macvlan.
	addParent(s *Site, ns, addr string)
	// neighbour returns the command that prints a namespace's ARP entry for an address.
	neighbour(ns, addr string) []string
	// tryTunnel returns an error if a namespace cannot have a VXLAN interface.
	tryTunnel(t *testing.T) error
	addHub(s *Site)
	// plug creates a namespace whose interface eth0 is on the hub, and has an IPv4 address.
	plug(s *Site, ns, addr string)
	addAddr6(s *Site, ns, addr string)
	addAlias(s *Site, ns, addr string)
	setLink(s *Site, ns string, up bool)
	// attach names the network stack of a process for dial.
	attach(s *Site, ns string, pid int)
	dial(ctx context.Context, ns, network, addr string) (net.Conn, error)
}

// NeedsResolver is a reason for LinuxOnly and OnLinux that several tests share.
const NeedsResolver = "needs the harness's resolver in /etc/resolv.conf, which takes a mount namespace"

// RequireTunnels skips the test unless the tasks of a site can reach those of other nodes.
func RequireTunnels(t *testing.T) {
	t.Helper()
	if !HasTunnels(t) {
		t.SkipNow()
	}
}

// HasTunnels is RequireTunnels for a part of a test.
func HasTunnels(t *testing.T) bool {
	t.Helper()
	RequireTools(t)
	err := local.tryTunnel(t)
	if err != nil {
		t.Logf("SKIPPED: traffic between nodes: %v", err)
	}
	return err == nil
}

// LinuxOnly skips the test on other systems.
func LinuxOnly(t *testing.T, why string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: only on Linux: " + why)
	}
}

// OnLinux is LinuxOnly for a part of a test. It reports whether that part can run.
func OnLinux(t *testing.T, why string) bool {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Log("SKIPPED in part: only on Linux: " + why)
	}
	return runtime.GOOS == "linux"
}

// BySystem returns the value for this system.
func BySystem[T any](onLinux, onFreeBSD T) T {
	if runtime.GOOS == "linux" {
		return onLinux
	}
	return onFreeBSD
}

// execute runs a command, and returns its output.
func execute(argv ...string) (string, error) {
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, out)
	}
	return string(out), err
}

// mustExecute is execute for a command that must succeed.
func mustExecute(t *testing.T, argv ...string) {
	t.Helper()
	_, err := execute(argv...)
	must(t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
