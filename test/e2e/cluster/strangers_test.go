// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"encoding/binary"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/util/checksum"
	"satld/test/e2e/internal/harness"
)

// nftIn runs nft(8) in a node's namespace.
func nftIn(s *harness.Site, i int, commands string) string {
	s.T.Helper()
	out, err := exec.Command("ip", "netns", "exec", s.NodeNS(i), "nft", commands).CombinedOutput()
	if err != nil {
		s.T.Fatalf("nft %s: %v: %s", commands, err, out)
	}
	return string(out)
}

// translate puts a node behind NAT: the packets that match leave it from another address.
func translate(s *harness.Site, i int, match, to string) {
	s.AddAlias(i, to)
	nftIn(s, i, "add table ip site; add chain ip site nat { type nat hook postrouting priority 50; }; insert rule ip site nat oifname eth0 "+match+" snat to "+to)
}

// awaitAnswers waits until a node's port 8080 leads to a number of tasks, and to nothing else.
func awaitAnswers(s *harness.Site, i, tasks int) {
	s.T.Helper()
	harness.Eventually(s.T, time.Minute, fmt.Sprint("the port of ", s.Addr(i), " leads to ", tasks, " tasks"), func() bool {
		seen := s.CountAnswers(s.Addr(i)+":8080", 2*tasks)
		return len(seen) == tasks && !strings.Contains(fmt.Sprint(seen), "error")
	})
}

// frameCounter counts the frames that enter the ingress network of node 0 through its tunnel.
type frameCounter struct {
	*harness.Site
	vni int
}

func countFrames(s *harness.Site) frameCounter {
	s.T.Helper()
	links, err := exec.Command("ip", "-n", s.NodeNS(0), "-d", "link", "show", "type", "vxlan").CombinedOutput()
	_, id, _ := strings.Cut(string(links), "vxlan id ")
	var vni int
	if _, scanErr := fmt.Sscan(id, &vni); err != nil || scanErr != nil {
		s.T.Fatalf("no tunnel: %v: %s", err, links)
	}
	nftIn(s, 0, "add table ip seen; add chain ip seen in { type filter hook prerouting priority -400; }; add rule ip seen in ip protocol 253 counter drop")
	return frameCounter{s, vni}
}

// enters reports whether a frame from a namespace gets in. The links of a site deliver it within the write.
func (c frameCounter) enters(ns string) bool {
	c.T.Helper()
	count := func() string {
		return regexp.MustCompile(`packets \d+`).FindString(nftIn(c.Site, 0, "list table ip seen"))
	}
	before := count()
	// The protocol 253 is reserved for tests (RFC 3692).
	packet := []byte{0: 0x45, 3: 20, 8: 64, 9: 253, 12: 192, 0, 2, 1, 192, 0, 2, 2}
	binary.BigEndian.PutUint16(packet[10:], checksum.Internet(packet))
	header := binary.BigEndian.AppendUint32([]byte{8, 0, 0, 0}, uint32(c.vni<<8)) //nolint:gosec // it has 24 bits
	broadcast := []byte{255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 1, 8, 0}
	conn, err := harness.DialIn(c.T.Context(), ns, "udp", c.Addr(0)+":4789")
	if err == nil {
		defer conn.Close()
		_, err = conn.Write(slices.Concat(header, broadcast, packet))
	}
	if err != nil {
		c.T.Fatal(err)
	}
	return count() != before
}

func (c frameCounter) await(what, ns string, want bool) {
	c.T.Helper()
	harness.Eventually(c.T, time.Minute, fmt.Sprintf("%s gets in: %t", what, want), func() bool { return c.enters(ns) == want })
}

// Only the cluster's nodes can send frames into an overlay network, also those behind NAT.
func TestStrangersStayOutOfOverlays(t *testing.T) {
	harness.LinuxOnly(t, needsDropRules)
	harness.Parallel(t)
	s := harness.NewSite(t, 0)
	a, b, c := s.AddNode("--node-name", "a"), s.AddNode("--node-name", "b"), s.AddNode("--node-name", "c")
	translate(s, 1, "", "10.77.0.52")
	s.Join(1, "worker")
	// Only the tunnels of c pass NAT, so its usual connections show nothing.
	s.AddAlias(2, "10.77.0.63")
	translate(s, 2, "ip saddr 10.77.0.63", "10.77.0.73")
	c.Docker("swarm", "join", "--data-path-addr", "10.77.0.63", "--token", a.Docker("swarm", "join-token", "-q", "worker"), s.Addr(0)+":2377")
	a.CreateChecked("web", "--mode", "global", "-p", "8080:80")
	for i := range s.Nodes {
		awaitAnswers(s, i, 3)
	}
	frames := countFrames(s)
	frames.await("a node", s.NodeNS(1), true)
	task := s.ContainerNS(b.OnlyContainer("web").State.Pid)
	staysClosed := func(when string) {
		t.Helper()
		if stranger, inTask := frames.enters(s.ClientNS()), frames.enters(task); stranger || inTask {
			t.Errorf("%s: a stranger gets in: %t; a task of another node: %t", when, stranger, inTask)
		}
	}
	staysClosed("at first")

	load := s.StartLoad(8080, 10*time.Second)
	a.Kill()
	staysClosed("without a daemon")
	a.Start()
	staysClosed("after a restart")
	harness.Eventually(t, time.Minute, "the status has no problem", func() bool { _, code := a.Satl("status"); return code == 0 })
	if up, down := load.Finish(); len(up)+len(down) > 0 {
		t.Errorf("requests failed in a restart: %v %v", up, down)
	}

	// No connection shows this address, so the status must explain the loss.
	translate(s, 1, "udp dport 4789", "10.77.0.82")
	mustForgetConnections(s, 1)
	harness.Eventually(t, time.Minute, "the status names NAT", func() bool {
		out, code := a.Satl("status")
		return code == 1 && strings.Contains(out, "between node b and a, c") && strings.Contains(out, "Behind NAT, satld drops")
	})

	frames.await("a node with a data path address", s.NodeNS(2), true)
	a.Docker("node", "rm", "--force", "c")
	frames.await("a removed node", s.NodeNS(2), false)
}

// mustForgetConnections makes a node apply its rules for NAT to the tunnel packets of known flows.
func mustForgetConnections(s *harness.Site, i int) {
	s.T.Helper()
	if out, err := exec.Command("ip", "netns", "exec", s.NodeNS(i), "conntrack", "-D", "-p", "udp", "--dport", "4789").CombinedOutput(); err != nil {
		s.T.Fatalf("conntrack: %v: %s", err, out)
	}
}

// A node of the previous release gets in from behind NAT.
func testStrangersWithRelease(t *testing.T, release string) {
	harness.LinuxOnly(t, needsDropRules)
	s := harness.NewSite(t, 1)
	s.Programs = release
	s.AddNode()
	translate(s, 1, "", "10.77.0.52")
	s.Join(1, "worker")
	s.Nodes[0].Docker("service", "create", "-d", "--name", "web", "--mode", "global", "-p", "8080:80", "app:1", "/app")
	awaitAnswers(s, 0, 2)
	awaitAnswers(s, 1, 2)
	frames := countFrames(s)
	frames.await("the release's node", s.NodeNS(1), true)
	frames.await("a stranger", s.ClientNS(), false)
}
