// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
	"satld/test/nettest"
	"satld/test/testutil"
)

type linux struct{}

var local system = linux{}

// nodesDir holds the state of the nodes of sites, in memory: managers that share one busy disk lose
// their leadership. Single daemons use the disk.
const nodesDir = "/dev/shm"

func (linux) tools() []string { return []string{"runc", "nft", "docker", "ip", "busybox"} }

// run runs the tests in their own network and mount namespace. Their
// addresses cannot clash with the host's, and an interrupted run leaves nothing
// on the host.
func (linux) run(tests func() int) int {
	return nettest.Run(func() int {
		if !nettest.Inside() {
			SkipReason = "cannot create a network namespace"
			return tests()
		}
		var err error
		if Scratch, err = os.MkdirTemp("", "satl-e2e-images-"); err == nil {
			defer os.RemoveAll(Scratch)
			err = prepare()
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return tests()
	})
}

// prepare gives the namespace an interface, a resolver, and a nodesDir that is large enough.
func prepare() error {
	for _, args := range []string{
		"link set lo up", "link add eth0 type veth peer name cable", "addr add " + Uplink + "/24 dev eth0", "link set eth0 up", "link set cable up",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", args, err, out)
		}
	}
	if platform.IPv6() {
		if out, err := exec.Command("ip", "addr", "add", Uplink6+"/64", "dev", "eth0", "nodad").CombinedOutput(); err != nil {
			return fmt.Errorf("add address %s: %w: %s", Uplink6, err, out)
		}
	}
	conf := filepath.Join(Scratch, "resolv.conf")
	return errors.Join(
		os.WriteFile(conf, []byte("nameserver "+Uplink+"\n"), 0o644),
		unix.Mount(conf, "/etc/resolv.conf", "", unix.MS_BIND, ""),
		unix.Mount("tmpfs", nodesDir, "tmpfs", 0, ""),
		serveNames(),
	)
}

// serveNames starts the machine's resolver on UDP and TCP. It runs until the
// tests end.
func serveNames() error {
	at := net.JoinHostPort(Uplink, "53")
	udp, err := net.ListenPacket("udp4", at)
	if err != nil {
		return err
	}
	tcp, err := net.Listen("tcp4", at)
	if err != nil {
		return err
	}
	answer := dns.HandlerFunc(func(w dns.ResponseWriter, asked *dns.Msg) {
		m := new(dns.Msg).SetRcode(asked, dns.RcodeNameError)
		if q := asked.Question; len(q) == 1 && q[0].Name == ExternalName+"." {
			m.Rcode = dns.RcodeSuccess
			if q[0].Qtype == dns.TypeA {
				m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.ParseIP(ExternalAddr)}}
			}
		}
		_ = w.WriteMsg(m)
	})
	for _, s := range []*dns.Server{{PacketConn: udp, Handler: answer}, {Listener: tcp, Handler: answer}} {
		go func() { _ = s.ActivateAndServe() }()
	}
	return nil
}

// provide has nothing to add to the namespaces of run.
func (linux) provide(*Daemon) {}

// enter avoids `ip netns exec`, which would also create a mount namespace. A restarted daemon would then
// not see the mounts of its containers.
func (linux) enter(d *Daemon) []string {
	argv := []string{"nsenter", "--net=" + NetnsDir + d.Netns}
	if d.mountsOf != "" {
		argv = append(argv, "--mount="+d.mountsOf+"/ns/mnt")
	}
	return append(argv, "--")
}

// On an overloaded machine a tool may time out.
func (linux) cleanupMayPass(output string, since time.Time) bool {
	return strings.Contains(output, "deadline exceeded") && !testutil.Expired(since, 20*time.Second)
}

func (linux) addCommands(root *imageRoot) error {
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		return err
	}
	root.copy("bin/busybox", busybox)
	applets, err := execute(busybox, "--list")
	for applet := range strings.FieldsSeq(applets) {
		if applet != "busybox" {
			root.add(tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "/bin/busybox", Mode: 0o777}, nil)
		}
	}
	return err
}

func (linux) mounts(d *Daemon) ([]string, error) {
	data, err := os.ReadFile(cmp.Or(d.mountsOf, "/proc/self") + "/mountinfo")
	return strings.Split(string(data), "\n"), err
}

func (linux) interfaces(d *Daemon) (names []string, _ error) {
	argv := d.InNamespace("ip", "-o", "link")
	out, err := exec.Command(argv[0], argv[1:]...).Output()
	for line := range strings.Lines(string(out)) {
		names = append(names, strings.TrimSuffix(strings.Fields(line)[1], ":"))
	}
	return names, err
}

func (linux) rules(d *Daemon) (string, error) {
	return execute(d.InNamespace("nft", "list", "ruleset")...)
}

func (linux) flushRules(d *Daemon) { mustExecute(d.T, d.InNamespace("nft", "flush", "ruleset")...) }

func (linux) writeImage(kind, tag, path string) error {
	script, err := filepath.Abs("../../../scripts/make-" + kind + "-image")
	if err != nil {
		return err
	}
	_, err = execute(append(nettest.Outside(), script, path, tag)...) // apt needs the network
	return err
}
