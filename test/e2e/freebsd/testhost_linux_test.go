// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/world"
	"satld/test/nettest"
	"satld/test/testutil"
)

// hostAddr is the address of the fake host's interface, in its namespace too,
// and clientAddr that of a remote client.
const (
	hostAddr   = "192.0.2.10"
	clientAddr = "203.0.113.7"
)

// testHost is a satld on its own fake FreeBSD host and network namespace.
type testHost struct {
	*fakefreebsd.Fake
	t      *testing.T
	ns     *nettest.NS
	addr   string // address of vtnet0
	dir    string
	state  string
	sock   string
	extra  []string
	log    *os.File
	cmd    *exec.Cmd
	exited chan error

	ruleset string // the operator's main ruleset
}

// startHost creates a host and starts satld on it. When the test ends, it
// removes everything that satld made and fails the test if anything is left.
func startHost(t *testing.T, extra ...string) *testHost {
	t.Helper()
	r := newHost(t, extra...)
	r.startWithImages()
	return r
}

// startWithImages starts the first daemon of a host and loads the images.
func (r *testHost) startWithImages() {
	r.t.Helper()
	r.start()
	r.docker("load", "-q", "-i", must(r.t, images))
}

// newHost creates a host without starting satld.
func newHost(t *testing.T, extra ...string) *testHost {
	t.Helper()
	return newHostAt(t, hostAddr, extra...)
}

// newHostAt is newHost with another address.
func newHostAt(t *testing.T, addr string, extra ...string) *testHost {
	t.Helper()
	requireTools(t)
	dir, err := os.MkdirTemp("", "satl-freebsd-")
	if err != nil {
		t.Fatal(err)
	}
	r := &testHost{t: t, addr: addr, dir: dir, state: filepath.Join(dir, "state"), sock: filepath.Join(dir, "satl.sock"), extra: extra}
	t.Cleanup(func() {
		// Never remove files through a mount.
		if mounts, err := os.ReadFile("/proc/self/mounts"); err != nil || strings.Contains(string(mounts), dir) {
			t.Errorf("still mounted below %s (%v):\n%s", dir, err, mounts)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	r.Fake, r.ruleset = fakefreebsd.Install(t), fakefreebsd.MainRuleset
	r.Change(func(w *world.World) { w.Link("", "vtnet0").Inet = []string{addr + "/24"} })
	r.ns = nettest.New(t)
	nettest.Must(t, r.ns.Do(func() error { return addInterfaces(addr) }))
	if r.log, err = os.Create(filepath.Join(dir, "satld.log")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.destroy)
	return r
}

func must(t *testing.T, f func() (string, error)) string {
	t.Helper()
	s, err := f()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// addInterfaces creates the fake host's interfaces and default route in the
// current namespace.
func addInterfaces(address string) error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "vtnet0"
	nic := &netlink.Veth{LinkAttrs: attrs, PeerName: "cable"}
	if err := errors.Join(netlink.LinkSetUp(lo), netlink.LinkAdd(nic)); err != nil {
		return err
	}
	for _, name := range []string{"vtnet0", "cable"} {
		l, err := netlink.LinkByName(name)
		if err == nil {
			err = netlink.LinkSetUp(l)
		}
		if err != nil {
			return err
		}
	}
	addr, err := netlink.ParseAddr(address + "/24")
	if err != nil {
		return err
	}
	if err := netlink.AddrAdd(nic, addr); err != nil {
		return err
	}
	link, err := netlink.LinkByName("vtnet0")
	if err != nil {
		return err
	}
	return netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP("192.0.2.1"), LinkIndex: link.Attrs().Index})
}

func (r *testHost) flags() []string {
	return append([]string{
		"--socket", r.sock, "--state-dir", r.state, "--listen-addr", "127.0.0.1:2377", "--log-level", "debug", "--log-output", "stderr",
	}, r.extra...)
}

// satld returns a command that runs satld on this host.
func (r *testHost) satld(args ...string) *exec.Cmd {
	r.t.Helper()
	cmd := exec.Command(filepath.Join(must(r.t, programs), "satld"), args...)
	cmd.Env = r.Env()
	return cmd
}

// start runs the daemon and waits until it answers.
func (r *testHost) start() {
	r.t.Helper()
	r.cmd = r.satld(r.flags()...)
	r.cmd.Stdout, r.cmd.Stderr = r.log, r.log
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	nettest.Must(r.t, r.ns.Do(r.cmd.Start))
	r.exited = make(chan error, 1)
	cmd, exited := r.cmd, r.exited
	go func() { exited <- cmd.Wait() }()
	for deadline := time.Now().Add(60 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if status, _, err := r.call("GET", "/info", nil); err == nil && status == http.StatusOK {
			return
		}
		select {
		case err := <-r.exited:
			r.cmd = nil
			r.t.Fatalf("satld exited during its start: %v\n%s", err, r.logTail())
		default:
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("satld does not answer after 60s\n%s", r.logTail())
		}
	}
}

// end stops the daemon with a signal and waits until it has exited.
func (r *testHost) end(sig syscall.Signal) {
	r.t.Helper()
	if r.cmd == nil {
		return
	}
	_ = r.cmd.Process.Signal(sig)
	select {
	case err := <-r.exited:
		if sig == syscall.SIGTERM && err != nil {
			r.t.Errorf("satld exited after SIGTERM with %v, want status 0", err)
		}
	case <-time.After(30 * time.Second):
		_ = r.cmd.Process.Kill()
		<-r.exited
		r.t.Errorf("satld still runs 30s after %v", sig)
	}
	r.cmd = nil
}

// checkOperatorRules checks that the operator's rules and tables are unchanged
// and that satld wrote only to its own anchors (case pool-5).
func (r *testHost) checkOperatorRules() {
	r.t.Helper()
	if now, _ := r.Anchor(""); now != r.ruleset {
		r.t.Errorf("satld changed the operator's ruleset:\n%s", now)
	}
	if addrs, _ := r.Table("", "bruteforce"); !slices.Equal(addrs, []string{"192.0.2.66", "198.51.100.0/24"}) {
		r.t.Errorf("satld changed the operator's table: %v", addrs)
	}
	for _, c := range r.Calls() {
		if c.Tool != "pfctl" {
			continue
		}
		anchor := slices.Index(c.Args, "-a")
		ours := anchor >= 0 && anchor+1 < len(c.Args) && strings.HasPrefix(c.Args[anchor+1], "satl/")
		looks := slices.ContainsFunc(c.Args, func(a string) bool { return strings.HasPrefix(a, "-s") })
		oneState := strings.HasPrefix(c.String(), "pfctl -k id -k ")
		if !ours && !looks && !oneState {
			r.t.Errorf("pfctl call outside satld's anchors: %s", c)
		}
	}
}

// destroy stops the daemon, runs `satld cleanup` and reports what is left.
func (r *testHost) destroy() {
	r.Clear()
	r.Dying(0)
	r.Bury()
	r.end(syscall.SIGTERM)
	cmd := r.satld(append([]string{"cleanup", "--no-grace"}, r.flags()...)...)
	var out []byte
	err := r.ns.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	if err != nil {
		r.t.Errorf("cleanup: %v\n%s", err, out)
	}
	r.checkOperatorRules()
	left := r.leftovers()
	for deadline := time.Now().Add(20 * time.Second); len(left) > 0 && time.Now().Before(deadline); left = r.leftovers() {
		time.Sleep(50 * time.Millisecond)
	}
	for _, l := range left {
		r.t.Errorf("left behind: %s", l)
	}
	for pid := range r.processes() { // a failed test must not leave processes
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	if r.t.Failed() {
		calls := r.Calls()
		for _, c := range calls[max(0, len(calls)-200):] {
			r.t.Logf("call (exit %d): %s", c.Exit, c)
		}
		r.t.Logf("states: %+v", r.States(""))
		r.t.Log(r.logTail())
	}
	r.log.Close()
}

// leftovers lists what a fresh host does not have: on the fake host, among this
// machine's processes and among the namespace's interfaces.
func (r *testHost) leftovers() []string {
	left := r.Leftovers()
	for pid, line := range r.processes() {
		left = append(left, fmt.Sprintf("process %d: %s", pid, line))
	}
	err := r.ns.Do(func() error {
		links, err := net.Interfaces()
		for _, l := range links {
			if l.Name != "lo" && l.Name != "vtnet0" && !strings.HasPrefix(l.Name, "cable") {
				left = append(left, "real interface "+l.Name)
			}
		}
		return err
	})
	if err != nil {
		left = append(left, err.Error())
	}
	return left
}

// processes returns this machine's processes that have the host's directory in
// their command line.
func (r *testHost) processes() map[int]string {
	found := make(map[int]string)
	for _, pid := range world.AllProcesses() {
		if data, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && bytes.Contains(data, []byte(r.dir)) {
			found[pid] = string(bytes.ReplaceAll(data, []byte{0}, []byte{' '}))
		}
	}
	return found
}

func (r *testHost) logTail() string { return testutil.LogExcerpt(r.t, r.log.Name()) }

// logged reports whether the daemon's log has a line with all of the words.
func (r *testHost) logged(words ...string) bool {
	data, _ := os.ReadFile(r.log.Name())
	for line := range strings.Lines(string(data)) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			return true
		}
	}
	return false
}

type call = fakefreebsd.Call

// pretty returns JSON with indentation.
func pretty(t *testing.T, data []byte) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.Indent(&b, data, "", "  "); err != nil {
		t.Fatal(err)
	}
	return b.String() + "\n"
}

type fault = fakefreebsd.Fault

// makeStray leaves a jail without a record, as a killed `ocijail create` does.
func makeStray(r *testHost, root string) error {
	if err := os.MkdirAll(root, 0o755); err != nil {
		return err
	}
	bundle := filepath.Join(r.dir, "stray")
	if err := os.Mkdir(bundle, 0o755); err != nil {
		return err
	}
	config := fmt.Sprintf(`{"ociVersion":"1.0.2","process":{"args":["/x"],"cwd":"/"},"root":{"path":%q},"annotations":{"org.freebsd.jail.vnet":"new"},
		"mounts":[{"destination":"/tmp","type":"tmpfs","source":"tmpfs"}]}`, root)
	if err := os.WriteFile(filepath.Join(bundle, "config.json"), []byte(config), 0o600); err != nil {
		return err
	}
	r.Add(fault{Match: "stray", Times: 1, Crash: true})
	cmd := exec.Command(filepath.Join(r.Bin, "ocijail"), "--root", filepath.Join(r.state, "jail/runtime"), "--log-format", "json",
		"create", "-b", bundle, "--pid-file", filepath.Join(bundle, "pid"), "stray")
	cmd.Env = r.Env()
	if err := cmd.Run(); err == nil || cmd.ProcessState.ExitCode() != -1 {
		return fmt.Errorf("ocijail create was not killed: %v", err)
	}
	if live, _ := r.Jails(); !slices.Contains(live, "stray") {
		return errors.New("the killed ocijail create left no jail")
	}
	return nil
}
