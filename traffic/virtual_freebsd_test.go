// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package traffic

import (
	"fmt"
	"strings"
	"testing"

	"satld/network"
	"satld/test/jailtest"
)

func TestHostVirtualAddresses(t *testing.T) {
	n := newHost(t)
	forwarding, err := jailtest.Run("sysctl", "-n", "net.inet6.ip6.forwarding")
	ipv6 := err == nil && strings.TrimSpace(forwarding) == "1"
	t.Log("with IPv6:", ipv6)
	testVirtual(t, n.Table, n.net, ipv6, func(i byte, at network.Place) box {
		j := jailtest.New(t, fmt.Sprintf("nthA%d", i))
		n.jails[i] = j
		_, err := jailtest.Run("jexec", j.Name, "sysctl", "-i", "net.inet.tcp.retries=5") // else connections to ended peers keep it dying for minutes
		must(t, err)
		b := task(i)
		b.ContainerID = j.Name
		_, has, err := n.net.Attach(t.Context(), j.Name, []network.Place{at})
		must(t, err)
		for _, port := range []string{":80", ":53"} {
			j.Serve(t, "tcp4", "0.0.0.0"+port, fmt.Sprint(i))
			if has[0].Addr6.IsValid() {
				j.Serve(t, "tcp6", "[::]"+port, fmt.Sprint(i))
			}
		}
		j.Serve(t, "udp4", "0.0.0.0:53", fmt.Sprint(i))
		talk := func(proto, addr string) (string, func(string) (string, error), error) {
			k, err := j.Talk(t, proto, addr)
			if err != nil {
				return "", nil, err
			}
			return k.Hello, k.Say, nil
		}
		return box{b, talk, func() { must(t, j.Remove()) }}
	})
}
