// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"satld/traffic/redirect"
)

func TestHostPorts(t *testing.T) {
	bind := func(port, hostIP, hostPort string) *container.HostConfig {
		return &container.HostConfig{PortBindings: nat.PortMap{nat.Port(port): {{HostIP: hostIP, HostPort: hostPort}}}}
	}
	taken := []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}, {Proto: "tcp", HostIP: netip.MustParseAddr("127.0.0.1"), Published: 8081, Target: 80}}
	for _, tc := range []struct {
		name string
		host *container.HostConfig
		held map[uint16]error // errors of reserving a port on the host, by port
		want string           // the binding, or a part of the error
	}{
		{"free", bind("80/tcp", "", "9090"), nil, "9090/tcp->80"},
		{"address", bind("53/udp", "127.0.0.1", "53"), nil, "127.0.0.1:53/udp->53"},
		{"any address", bind("80/tcp", "0.0.0.0", "9090"), nil, "9090/tcp->80"},
		{"picked", bind("80/tcp", "", ""), nil, "32768/tcp->80"},
		{"other protocol", bind("80/udp", "", "8080"), nil, "8080/udp->80"},
		{"other address", bind("80/tcp", "127.0.0.2", "8081"), nil, "127.0.0.2:8081/tcp->80"},
		{"taken", bind("80/tcp", "", "8080"), nil, "already allocated"},
		{"taken for an address", bind("80/tcp", "127.0.0.2", "8080"), nil, "already allocated"},
		{"taken at an address", bind("80/tcp", "", "8081"), nil, "already allocated"},
		{"taken, in Docker's words", bind("80/tcp", "", "8080"), nil, "Bind for 0.0.0.0:8080 failed: port is already allocated"},
		{"used by a process", bind("80/tcp", "127.0.0.2", "9090"), map[uint16]error{9090: syscall.EADDRINUSE}, "Bind for 127.0.0.2:9090 failed: port is already allocated"},
		{"not an address of this host", bind("80/tcp", "127.0.0.2", "9090"), map[uint16]error{9090: syscall.EADDRNOTAVAIL}, "does not have the address"},
		{"the first one to pick is used", bind("80/tcp", "", ""), map[uint16]error{32768: syscall.EADDRINUSE}, "32769/tcp->80"},
		{"range (case clients-8)", bind("80/tcp", "", "8080-8083"), map[uint16]error{8082: syscall.EADDRINUSE}, "8083/tcp->80"},
		{"full range", bind("80/tcp", "", "8080-8081"), nil, "Bind for 0.0.0.0:8080-8081 failed: all ports are allocated"},
		{"invalid range", bind("80/tcp", "", "2-1"), nil, "invalid published port"},
		{"any address of both families", &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": {{HostIP: "0.0.0.0", HostPort: "90"}, {HostIP: "::", HostPort: "90"}}}}, nil, "90/tcp->80 [::]:90/tcp->80"},
		{"any IPv6 address", bind("80/tcp", "::", "90"), nil, "[::]:90/tcp->80"},
		{"IPv6", bind("80/tcp", "[::1]", "80"), nil, "[::1]:80/tcp->80"},
		{"taken for an IPv6 address", bind("80/tcp", "::1", "8080"), nil, "Bind for [::1]:8080 failed: port is already allocated"},
		{"taken at an IPv4 address", bind("80/tcp", "::1", "8081"), nil, "[::1]:8081/tcp->80"},
		{"IPv6 with a zone", bind("80/tcp", "fe80::1%eth0", "80"), nil, "link-local"},
	} {
		requested, err := RequestedPorts(&container.Config{}, tc.host)
		var got []redirect.Port
		if err == nil {
			got, err = AllocatePorts(requested, taken, func(p redirect.Port) error { return tc.held[p.Published] })
		}
		if err != nil {
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s: unexpected error %v", tc.name, err)
			}
			continue
		}
		var texts []string
		for _, p := range got {
			texts = append(texts, fmt.Sprintf("%v->%d", p.Key(), p.Target))
		}
		if strings.Join(texts, " ") != tc.want {
			t.Errorf("%s: %v, want %s", tc.name, texts, tc.want)
		}
	}
}
