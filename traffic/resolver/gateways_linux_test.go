// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"github.com/miekg/dns"

	"satld/network"
	"satld/test/nettest"
	"satld/test/testutil"
	"satld/traffic"
)

type noShims struct{}

func (noShims) DialGuest(context.Context) (*net.UnixConn, error) { return nil, errors.New("no shim") }

func (noShims) DialEarlierGuests(context.Context) ([]*net.UnixConn, error) { return nil, nil }

// Gateways answer, with and without rules: many of them, after the host's rules were flushed, and
// once their port is free.
func TestGateways(t *testing.T) {
	nettest.Require(t)
	for i, noRules := range []bool{false, true} {
		var networks fakeNetworks
		for n := range 500 {
			gateway := netip.AddrFrom4([4]byte{127, byte(10*i + 1 + n>>8), byte(n), 1})
			networks = append(networks, network.Network{Gateway: gateway, Subnet: netip.PrefixFrom(gateway, 24).Masked(), Internal: true})
		}
		last, bound := networks[len(networks)-1].Gateway, divertedPort
		if noRules {
			bound = port
		}
		other, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(last, bound)))
		nettest.Must(t, err)
		r := New(t.Context(), Config{
			Table: traffic.New(traffic.Config{}), Services: new(Services), Networks: networks, Shims: noShims{}, NoHostRules: noRules, Logger: slog.New(slog.DiscardHandler),
		})
		if err := r.UpdateGateways(t.Context()); err == nil {
			t.Errorf("port %d is in use, but there is no error", bound)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- r.Run(ctx) }()
		t.Cleanup(func() { stop(); nettest.Must(t, <-done) })
		nettest.Must(t, other.Close())
		nettest.Must(t, exec.Command("nft", "flush", "ruleset").Run())
		if out, err := exec.Command("sh", "-c", "nft list ruleset | nft -f -").CombinedOutput(); err != nil {
			t.Errorf("a saved ruleset does not load: %v: %.500s", err, out)
		}
		for _, network := range []string{"udp", "tcp"} {
			client := dns.Client{Net: network}
			for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
				reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("absent.", dns.TypeA), netip.AddrPortFrom(last, port).String())
				if err == nil && reply.Rcode == dns.RcodeNameError {
					break
				}
				if testutil.Expired(begun, 20*time.Second) {
					t.Fatalf("bound to %d/%s: %v, %v", bound, network, reply, err)
				}
			}
		}
	}
}
