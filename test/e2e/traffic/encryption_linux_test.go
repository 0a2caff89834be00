// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: captures the traffic between nodes with a packet socket.

package traffic

import (
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
	"satld/test/e2e/internal/harness"
)

// capture looks for texts in all packets on the wire of a node.
type capture struct {
	mu   sync.Mutex
	seen map[string]bool
}

// startCapture starts to look for texts in what node i sends and receives, until the test ends.
func startCapture(s *harness.Site, i int, texts ...string) *capture {
	s.T.Helper()
	c := &capture{seen: make(map[string]bool)}
	fd := make(chan int, 1)
	fail := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread is in another namespace
		h, err := netns.GetFromPath(harness.NetnsDir + s.HubNS())
		if err == nil {
			err = netns.Set(h)
			h.Close()
		}
		var link *net.Interface
		if err == nil {
			link, err = net.InterfaceByName(s.NodeNS(i))
		}
		if err != nil {
			fail <- err
			return
		}
		all := uint16(unix.ETH_P_ALL>>8 | unix.ETH_P_ALL<<8&0xff00) // in network byte order
		sock, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, int(all))
		if err == nil {
			err = unix.Bind(sock, &unix.SockaddrLinklayer{Protocol: all, Ifindex: link.Index})
		}
		if err == nil {
			err = unix.SetsockoptTimeval(sock, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 100_000})
		}
		if err != nil {
			fail <- err
			return
		}
		fd <- sock
	}()
	select {
	case err := <-fail:
		s.T.Fatalf("capture packets of node %d: %v", i, err)
	case sock := <-fd:
		stop, done := make(chan struct{}), make(chan struct{})
		s.T.Cleanup(func() { close(stop); <-done; unix.Close(sock) })
		go func() {
			defer close(done)
			packet := make([]byte, 1<<16)
			for {
				select {
				case <-stop:
					return
				default:
				}
				n, _, err := unix.Recvfrom(sock, packet, 0)
				if err != nil {
					continue // nothing for a while
				}
				for _, text := range texts {
					if bytes.Contains(packet[:n], []byte(text)) {
						c.mu.Lock()
						c.seen[text] = true
						c.mu.Unlock()
					}
				}
			}
		}()
	}
	return c
}

func (c *capture) has(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen[text]
}

// The traffic of an encrypted network cannot be read between the nodes, that of another one can. While the
// keys are replaced, and both daemons are killed and started again, no datagram is lost, and the data path counts as working.
func TestEncryptedNetwork(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2, "--key-rotation", "5s", "--key-settle", "1s")
	a, b := s.Nodes[0], s.Nodes[1]
	a.Docker("swarm", "init")
	s.Join(1, "worker")
	wire := startCapture(s, 1, "words-in-open", "words-in-secret")
	ipv6 := fmt.Sprint("--ipv6=", platform.IPv6())
	a.Docker("network", "create", "-d", "overlay", "--attachable", ipv6, "open")
	a.Docker("network", "create", "-d", "overlay", "--attachable", ipv6, "--opt", "encrypted", "secret")
	if got := a.Docker("network", "inspect", "-f", "{{json .Options}}", "secret"); !strings.Contains(got, `"encrypted":""`) {
		t.Errorf("inspect shows the options %s", got)
	}
	var at string
	for _, network := range []string{"open", "secret"} {
		b.Docker("run", "-d", "--name", network, "--network", network, "app:1", "/app", "-udp", ":9")
		at, _ = harness.Path(b.Inspect("", network), "NetworkSettings", "Networks", network, "IPAddress").(string)
		harness.Eventually(t, 30*time.Second, "a container reaches one on the other node in network "+network, func() bool {
			_, _, err := a.Try("run", "--rm", "--network", network, "app:1", "/app", "-probe", fmt.Sprintf("http://%s/words-in-%s", at, network))
			return err == nil
		})
		if platform.IPv6() {
			at6 := harness.Path(b.Inspect("", network), "NetworkSettings", "Networks", network, "GlobalIPv6Address")
			harness.Eventually(t, 30*time.Second, "it does so over IPv6 in network "+network, func() bool {
				_, _, err := a.Try("run", "--rm", "--network", network, "app:1", "/app", "-probe", fmt.Sprintf("http://[%s]/words-in-%s", at6, network))
				return err == nil
			})
		}
	}
	a.MustCall("DELETE", "/networks/ingress", nil, nil)
	a.Docker("network", "create", "-d", "overlay", "--ingress", "--opt", "encrypted", "ingress")
	a.CreateChecked("web", "--no-resolve-image", "--publish", "8080:80", "--constraint", "node.role==worker")
	harness.Eventually(t, 30*time.Second, "a published port leads to the other node", func() bool {
		_, err := s.Fetch(s.Addr(0) + ":8080/words-in-secret")
		return err == nil
	})
	a.Docker("service", "rm", "web")
	a.CreateChecked("checked", "--no-resolve-image", "--mode", "global", "--network", "secret")
	harness.Eventually(t, 30*time.Second, "the ingress network can be removed", func() bool {
		status, _ := a.Call("DELETE", "/networks/ingress", nil)
		return status == 204
	})
	harness.Eventually(t, 10*time.Second, "the text in the unencrypted network is found", func() bool { return wire.has("words-in-open") })

	replaced := func(d *harness.Daemon) int { return strings.Count(d.FullLog(), "replaced the keys") }
	awaitNewKeys := func() {
		t.Helper()
		before := []int{replaced(a), replaced(b)}
		harness.Eventually(t, 60*time.Second, "both nodes have new keys", func() bool { return replaced(a) > before[0] && replaced(b) > before[1] })
	}
	c, err := harness.DialIn(t.Context(), s.NodeNS(0), "udp4", at+":9")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	questions := ask(t, c)
	awaitNewKeys()
	for _, d := range s.Nodes {
		d.Kill()
		d.Start()
	}
	awaitNewKeys()
	questions.end(t)
	for i, d := range s.Nodes {
		if log := d.FullLog(); strings.Contains(log, "data path is broken") || strings.Contains(log, "cannot check the data path") {
			t.Errorf("node %d has doubted its data path while the keys changed", i)
		}
	}
	// That would mean nothing if the path were not checked.
	onNode(b, "nft", "table ip faults { chain in { type filter hook input priority 0; meta l4proto udp iifname eth0 drop; }; }") // frequent keys take more than three ports
	harness.Eventually(t, time.Minute, "a broken path is found while the keys change", func() bool { return strings.Contains(a.FullLog(), "data path is broken") })
	onNode(b, "nft", "delete table ip faults")
	harness.Eventually(t, time.Minute, "its repair is found", func() bool { return strings.Contains(a.FullLog(), "data path works again") })
	if wire.has("words-in-secret") {
		t.Error("the text in the encrypted network is found on the wire")
	}

	left := func(n int) func() bool {
		return func() bool {
			found, err := filepath.Glob(harness.NetnsDir + "satlwg-*")
			return err == nil && len(found) == n
		}
	}
	a.Docker("service", "rm", "checked")
	b.Docker("rm", "-f", "open", "secret")
	b.Docker("swarm", "leave")
	harness.Eventually(t, 30*time.Second, "the node that has left the cluster has no keys", left(1))
	harness.Eventually(t, 30*time.Second, "the network can be removed", func() bool { _, _, err := a.Try("network", "rm", "secret"); return err == nil })
	harness.Eventually(t, 30*time.Second, "without encrypted networks there are no keys", left(0))
}

// questions are datagrams to a server that answers each of them.
type questions struct {
	asked, answered atomic.Int64
	stop, stopped   chan struct{}
}

// ask sends datagrams until end is called. At most 16 wait for their answer, so that no buffer overflows.
func ask(t *testing.T, c net.Conn) *questions {
	q := &questions{stop: make(chan struct{}), stopped: make(chan struct{})}
	waiting := make(chan struct{}, 16)
	go func() {
		for buf := make([]byte, 512); ; <-waiting {
			if _, err := c.Read(buf); err != nil {
				return
			}
			q.answered.Add(1)
		}
	}()
	go func() {
		defer close(q.stopped)
		for {
			select {
			case waiting <- struct{}{}:
			case <-q.stop:
				return
			}
			if _, err := c.Write([]byte("?")); err != nil {
				t.Errorf("ask question %d: %v", q.asked.Load(), err)
				return
			}
			q.asked.Add(1)
			time.Sleep(time.Millisecond) // leaves the processors to others
		}
	}()
	return q
}

// end fails the test if a question was not answered.
func (q *questions) end(t *testing.T) {
	t.Helper()
	close(q.stop)
	<-q.stopped
	harness.Eventually(t, 10*time.Second, "every question is answered", func() bool { return q.answered.Load() == q.asked.Load() })
	t.Logf("%d questions were answered", q.answered.Load())
}
