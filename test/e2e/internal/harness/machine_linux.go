// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"satld/internal/platform"
	"satld/test/nettest"
)

// onMachine runs the tests in their own network and mount namespace. Their
// addresses cannot clash with the host's, and an interrupted run leaves nothing
// on the host.
func onMachine(tests func() int) int {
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

// outside returns the arguments that run a command in the host's network, from
// the root directory.
func outside() []string { return nettest.Outside() }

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
