// SPDX-License-Identifier: BSD-2-Clause

// Package fixedaddr reads the addresses that a service asks for in a network. Docker's spec of a service has no
// fields for them, so they travel as driver options of the network, under the names that a Compose file has for them.
//
// Rules: docs/reference/lan.md.
package fixedaddr

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"

	"github.com/moby/swarmkit/v2/api"
)

// The driver options.
const (
	OptionIPv4 = "ipv4_address"
	OptionIPv6 = "ipv6_address"
	OptionMAC  = "mac_address"
)

// Options has all driver options.
var Options = []string{OptionIPv4, OptionIPv6, OptionMAC}

// Addresses are those of a task in one network. Each can be unset.
type Addresses struct {
	IPv4, IPv6 netip.Addr
	MAC        string
}

// Parse returns the addresses in the driver options of a network.
func Parse(options map[string]string) (a Addresses, err error) {
	if text, set := options[OptionIPv4]; set {
		if a.IPv4, err = netip.ParseAddr(text); err != nil || !a.IPv4.Is4() {
			return Addresses{}, fmt.Errorf("invalid %s %q: must be an address such as 192.0.2.50", OptionIPv4, text)
		}
	}
	if text, set := options[OptionIPv6]; set {
		if a.IPv6, err = netip.ParseAddr(text); err != nil || !a.IPv6.Is6() || a.IPv6.Is4In6() || a.IPv6.Zone() != "" {
			return Addresses{}, fmt.Errorf("invalid %s %q: must be an address such as 2001:db8::50", OptionIPv6, text)
		}
	}
	if text, set := options[OptionMAC]; set {
		mac, err := net.ParseMAC(text)
		if err != nil || len(mac) != 6 || mac[0]&1 != 0 || [6]byte(mac) == [6]byte{} {
			return Addresses{}, fmt.Errorf("invalid %s %q: must be a unicast address such as 02:00:00:00:00:50", OptionMAC, text)
		}
		a.MAC = mac.String()
	}
	return a, nil
}

// Of is Parse for options that the API has admitted. Earlier releases stored any value, and invalid ones have no effect.
func Of(options map[string]string) Addresses {
	a, _ := Parse(options)
	return a
}

// Name returns the address that people know the task by, or "" if none is set.
func (a Addresses) Name() string {
	if ip := cmp.Or(a.IPv4, a.IPv6); ip.IsValid() {
		return ip.String()
	}
	return a.MAC
}

// Shared returns an address that is set in both, or "".
func (a Addresses) Shared(b Addresses) string {
	switch {
	case a.IPv4.IsValid() && a.IPv4 == b.IPv4:
		return a.IPv4.String()
	case a.IPv6.IsValid() && a.IPv6 == b.IPv6:
		return a.IPv6.String()
	case a.MAC == b.MAC:
		return a.MAC
	}
	return ""
}

// First returns the Name of the first fixed address in the networks of a task, or "".
func First(networks []*api.NetworkAttachmentConfig) string {
	for _, n := range networks {
		if name := Of(n.DriverAttachmentOpts).Name(); name != "" {
			return name
		}
	}
	return ""
}

// IsName reports whether a text is the Name of some addresses. That of a volume has no colon, and a
// volume that is named like an IPv4 address only gets the wrong noun in messages.
func IsName(text string) bool {
	_, ipErr := netip.ParseAddr(text)
	mac, macErr := net.ParseMAC(text)
	return ipErr == nil || macErr == nil && mac.String() == text
}
