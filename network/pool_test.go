// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"pgregory.net/rapid"
)

func TestCheckPool(t *testing.T) {
	for pool, want := range map[string]string{
		"10.88.0.0/16":  "",
		"10.9.9.0/24":   "",
		"10.9.9.0/30":   "",
		"10.9.9.0/31":   "length",
		"0.0.0.0/0":     "length",
		"10.88.1.0/16":  "did you mean 10.88.0.0/16",
		"fd00::/64":     "IPv4",
		"10.88.0.99/24": "did you mean 10.88.0.0/24",
	} {
		err := checkPool(netip.MustParsePrefix(pool))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("checkPool(%s) = %v, want %q", pool, err, want)
		}
		if want != "" && !errdefs.IsInvalidArgument(err) {
			t.Errorf("checkPool(%s) = %v, which is not an invalid argument", pool, err)
		}
	}
	if checkPool(netip.Prefix{}) == nil {
		t.Error("checkPool accepts the zero prefix")
	}
}

// bridged returns a network with the subnet.
func bridged(subnet netip.Prefix) Network { return Network{Subnet: subnet, Gateway: gatewayOf(subnet)} }

func TestBlocks(t *testing.T) {
	for _, c := range []struct {
		pool, own   string
		count       int
		first, last string
	}{
		{"10.88.0.0/16", "10.88.0.0/20", 240, "10.88.16.0/24", "10.88.255.0/24"},
		{"10.0.0.0/8", "10.0.0.0/12", 61440, "10.16.0.0/24", "10.255.255.0/24"},
		{"10.88.0.0/20", "10.88.0.0/24", 15, "10.88.1.0/24", "10.88.15.0/24"},
		{"10.88.0.0/22", "10.88.0.0/24", 3, "10.88.1.0/24", "10.88.3.0/24"},
		{"10.88.7.0/24", "10.88.7.0/24", 0, "", ""},
		{"10.88.7.128/29", "10.88.7.128/29", 0, "", ""},
	} {
		pool := netip.MustParsePrefix(c.pool)
		b := slices.Collect(blocks(pool))
		if own := ownSubnet(pool).String(); own != c.own || len(b) != c.count || c.count > 0 && (b[0].String() != c.first || b[len(b)-1].String() != c.last) {
			t.Errorf("pool %s: own %s, blocks %v", c.pool, own, b)
		}
	}
}

func TestChooseSubnet(t *testing.T) {
	pool := netip.MustParsePrefix("10.88.0.0/22")
	networks := []Network{{Name: "satl0", Subnet: netip.MustParsePrefix("10.88.0.0/24")}}
	used := []usedPrefix{{netip.MustParsePrefix("10.88.1.128/25"), "interface docker0", false}}
	if s, err := chooseSubnet(netip.Prefix{}, pool, networks, used); err != nil || s.String() != "10.88.2.0/24" {
		t.Errorf("chooseSubnet = %v, %v; want 10.88.2.0/24", s, err)
	}
	if _, err := chooseSubnet(netip.Prefix{}, pool, networks, append(used, usedPrefix{pool, "a route", false})); !errdefs.IsResourceExhausted(err) || !strings.Contains(err.Error(), "all 3 blocks") {
		t.Errorf("full pool: unexpected error %v", err)
	}
	small := netip.MustParsePrefix("10.88.0.0/24")
	if _, err := chooseSubnet(netip.Prefix{}, small, nil, nil); !errdefs.IsResourceExhausted(err) || !strings.Contains(err.Error(), "--network-pool") {
		t.Errorf("pool of a single block: unexpected error %v", err)
	}
	for wanted, by := range map[string]string{"10.88.0.128/25": "network satl0", "10.88.1.0/24": "interface docker0"} {
		if _, err := chooseSubnet(netip.MustParsePrefix(wanted), pool, networks, used); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), by) {
			t.Errorf("chooseSubnet(%s): error %v does not name %s", wanted, err, by)
		}
	}
}

// TestPick takes and releases addresses at random. Each picked address must be
// in the subnet, neither gateway nor broadcast, not taken, and not released too
// recently. pick may wait or refuse only when it has to.
func TestPick(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		subnet := netip.PrefixFrom(netip.MustParseAddr("10.88.0.0"), rapid.IntRange(28, 30).Draw(t, "bits"))
		room := 1<<(32-subnet.Bits()) - 3
		taken, released := map[netip.Addr]bool{}, map[netip.Addr]time.Time{}
		now := time.Unix(1000, 0)
		var cursor netip.Addr
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 4).Draw(t, "seconds")) * time.Second)
			if len(taken) > 0 && rapid.Bool().Draw(t, "give back") {
				for a := range taken {
					delete(taken, a)
					released[a] = now
					break
				}
				continue
			}
			a, wait, err := pick(bridged(subnet), cursor, taken, released, now)
			usable := 0
			for i := range room {
				c := fromUint(toUint(subnet.Addr()) + 2 + uint32(i))
				if at, held := released[c]; !taken[c] && !(held && now.Sub(at) < reuseDelay) {
					usable++
				}
			}
			switch {
			case err != nil:
				if len(taken) != room || !errdefs.IsResourceExhausted(err) {
					t.Fatalf("refused with %d of %d addresses taken: %v", len(taken), room, err)
				}
			case wait > 0:
				if usable > 0 || wait > reuseDelay {
					t.Fatalf("waits %s although %d addresses are usable", wait, usable)
				}
				now = now.Add(wait)
				if _, again, err := pick(bridged(subnet), cursor, taken, released, now); again != 0 || err != nil {
					t.Fatalf("still waits after the wait: %s, %v", again, err)
				}
			default:
				if !subnet.Contains(a) || a == gatewayOf(subnet) || a == lastOf(subnet) || a == subnet.Addr() || taken[a] {
					t.Fatalf("picked %s in %s, which is taken or reserved", a, subnet)
				}
				if at, held := released[a]; held && now.Sub(at) < reuseDelay {
					t.Fatalf("picked %s, which was released only %s ago", a, now.Sub(at))
				}
				taken[a], cursor = true, a
			}
		}
	})
}

func TestPickWrapsAround(t *testing.T) {
	subnet := netip.MustParsePrefix("10.88.0.0/29")
	var cursor netip.Addr
	var got []string
	for range 7 {
		a, _, err := pick(bridged(subnet), cursor, nil, nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		cursor = a
		got = append(got, a.String())
	}
	want := "10.88.0.2 10.88.0.3 10.88.0.4 10.88.0.5 10.88.0.6 10.88.0.2 10.88.0.3"
	if strings.Join(got, " ") != want {
		t.Errorf("picked %v, want %s", got, want)
	}
}

func TestPickClockSetBack(t *testing.T) {
	subnet := netip.MustParsePrefix("10.88.0.0/30")
	released := map[netip.Addr]time.Time{netip.MustParseAddr("10.88.0.2"): time.Unix(9000, 0)}
	_, wait, err := pick(bridged(subnet), netip.Addr{}, nil, released, time.Unix(1000, 0))
	if err != nil || wait != 10*time.Second {
		t.Errorf("waits %s, %v; want 10s, however far the clock was set back", wait, err)
	}
}

// TestReleaseClockSetBack checks that an address whose release time lies in the
// future is free after the normal delay, not when the clock reaches that time.
func TestReleaseClockSetBack(t *testing.T) {
	subnet, addr, now := netip.MustParsePrefix("10.88.0.0/30"), netip.MustParseAddr("10.88.0.2"), time.Unix(1000, 0)
	s := state{Released: map[netip.Addr]time.Time{addr: time.Unix(9000, 0)}}
	for _, c := range []struct{ after, wait time.Duration }{{0, 10 * time.Second}, {4 * time.Second, 6 * time.Second}, {10 * time.Second, 0}} {
		s.expireReleased(now.Add(c.after))
		_, wait, err := pick(bridged(subnet), netip.Addr{}, nil, s.Released, now.Add(c.after))
		if err != nil || wait != c.wait {
			t.Errorf("after %v: waits %v, error %v", c.after, wait, err)
		}
	}
}

func TestNames(t *testing.T) {
	m, other := mark("01234567"), mark("89abcdef")
	if kind, id, ok := m.parse(m.label("c", "abc")); kind != "c" || id != "abc" || !ok {
		t.Error("parse does not return what label was given")
	}
	for _, foreign := range []string{"", "satl", "satl:01234567", "satl:01234567:c", "satl:01234567:c:", other.label("c", "abc"), "my uplink"} {
		if _, _, ok := m.parse(foreign); ok {
			t.Errorf("foreign label %q is accepted as ours", foreign)
		}
	}
	for _, n := range []string{m.veth("abc", "eth0"), m.bridge("n", 0), m.group()} {
		if len(n) > maxIfName {
			t.Errorf("interface name %s is too long", n)
		}
	}
	if m.veth("abc", "eth0") == m.veth("abc", "eth1") || m.veth("abc", "eth0") == other.veth("abc", "eth0") {
		t.Error("two links have the same name")
	}
	for _, bad := range []string{"", "..", "a/b", "-x", "a b", "a\nb", strings.Repeat("a", 129)} {
		if !errors.Is(checkID("container", bad), errdefs.ErrInvalidArgument) {
			t.Errorf("checkID accepts %q", bad)
		}
	}
	if checkIfName("sixteen-letters-") == nil || checkIfName("satl0") != nil {
		t.Error("checkIfName accepts a name of 16 characters or refuses satl0")
	}
}
