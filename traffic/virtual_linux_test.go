// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"satld/internal/host/platform"
	"satld/network"
	"satld/test/nettest"
	"satld/test/testutil"
)

// With br_netfilter, which dockerd loads, the packet filter also sees what a bridge forwards.
func TestVirtualAddresses(t *testing.T) {
	nettest.WithoutProtocolNames(t)
	for _, filtered := range []string{"0", "1"} {
		t.Run("bridge-nf-call="+filtered, func(t *testing.T) {
			n := newNode(t)
			for _, family := range []string{"iptables", "ip6tables"} {
				path := "/proc/sys/net/bridge/bridge-nf-call-" + family
				was, err := os.ReadFile(path)
				if errors.Is(err, os.ErrNotExist) {
					continue
				}
				must(t, errors.Join(err, os.WriteFile(path, []byte(filtered), 0o644)))
				t.Cleanup(func() { must(t, os.WriteFile(path, was, 0o644)) })
			}
			// As firewalld does.
			const strict = "table inet strict { chain forward { type filter hook forward priority 0; ct state invalid drop; }; }"
			must(t, exec.CommandContext(t.Context(), "nft", strict).Run())
			t.Cleanup(func() { must(t, exec.CommandContext(context.Background(), "nft", "delete table inet strict").Run()) })
			testVirtual(t, n.Table, n.net, platform.IPv6(), func(i byte, at network.Place) box { return n.box(t, i, at) })
		})
	}
}

func (n *node) box(t *testing.T, i byte, at network.Place) box {
	b := task(i)
	path, _, err := n.net.Attach(t.Context(), b.ContainerID, []network.Place{at})
	must(t, err)
	ns := nettest.Open(t, path)
	hosts := []string{"0.0.0.0"}
	if n.net.Attachments(b.ContainerID)[0].Addr6.IsValid() {
		hosts = append(hosts, "[::]")
	}
	for _, host := range hosts {
		for _, port := range []string{":80", ":53"} {
			ns.Handle(t, host+port, func(c net.Conn) {
				if _, err := fmt.Fprintln(c, i); err == nil {
					_, _ = io.Copy(c, c) // ends with the client
				}
			})
		}
	}
	ns.ServeUDP(t, "0.0.0.0:53", fmt.Sprint(i))
	talk := func(proto, addr string) (hello string, say func(string) (string, error), err error) {
		c, err := ns.Dial(proto, addr)
		if err != nil {
			return "", nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		if proto == "udp" {
			return "", func(string) (string, error) { return nettest.Exchange(c) }, nil
		}
		lines := bufio.NewReader(c)
		hear := func() (string, error) {
			must(t, c.SetReadDeadline(time.Now().Add(testutil.Scaled(3*time.Second))))
			line, err := lines.ReadString('\n')
			return strings.TrimSpace(line), err
		}
		hello, err = hear()
		return hello, func(text string) (string, error) {
			if _, err := fmt.Fprintln(c, text); err != nil {
				return "", err
			}
			return hear()
		}, err
	}
	return box{b, talk, func() { must(t, n.net.Detach(t.Context(), b.ContainerID)) }}
}
