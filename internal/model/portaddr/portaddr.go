// SPDX-License-Identifier: BSD-2-Clause

// Package portaddr restricts the published ports of a service to addresses of the nodes.
//
// Docker's API has no field for that, so clients send Label. Admission copies the addresses into the
// name of each port. They then travel with the port, so no task has one without its addresses, and
// a change replaces the tasks like any other change of a port.
//
// Ports may have the same number if their addresses differ. Overlap decides that for all checks.
package portaddr

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/go-connections/nat"
)

const (
	// Label is the service label that lists bindings, separated by commas. All earlier releases refuse
	// unknown labels with its prefix.
	Label = "satl.traffic.port-addresses"
	// EngineLabel marks the nodes whose release knows Label. Others would publish on all addresses.
	// Its value has the addresses of the node: see Report.
	EngineLabel = "satl.port-addresses"
	// marker precedes the addresses in the name of a port.
	marker = "@addresses="
)

// Port identifies a port in the spec of a service. Published is 0 if the cluster picks it.
type Port struct {
	Published, Target uint32
	Proto             swarm.PortConfigProtocol
}

// Of returns the identity of a port.
func Of(p swarm.PortConfig) Port {
	return Port{p.PublishedPort, p.TargetPort, cmp.Or(p.Protocol, swarm.PortConfigProtocolTCP)}
}

// String returns the port as in 8080:80/tcp.
func (p Port) String() string {
	published := ""
	if p.Published != 0 {
		published = strconv.FormatUint(uint64(p.Published), 10)
	}
	return fmt.Sprintf("%s:%d/%s", published, p.Target, p.Proto)
}

// Binding is a port on one address, or on all if Addr is invalid.
type Binding struct {
	Port
	Addr netip.Addr
}

// String returns the binding as Parse reads it.
func (b Binding) String() string {
	switch {
	case b.Addr.Is6():
		return fmt.Sprintf("[%s]:%s", b.Addr, b.Port)
	case b.Addr.Is4():
		return fmt.Sprintf("%s:%s", b.Addr, b.Port)
	}
	return b.Port.String()
}

// Parse reads a value of `docker run -p`. As in Docker's services, all ports of a range are published.
func Parse(text string) (bindings []Binding, err error) {
	mappings, err := nat.ParsePortSpec(text)
	if err != nil {
		return nil, err
	}
	for _, m := range mappings {
		var addr netip.Addr
		if m.Binding.HostIP != "" {
			if addr, err = netip.ParseAddr(m.Binding.HostIP); err != nil {
				return nil, err
			}
		}
		first, last, err := nat.ParsePortRangeToInt(m.Binding.HostPort)
		if err != nil {
			return nil, err
		}
		for n := first; n <= last; n++ {
			port := Port{uint32(n), uint32(m.Port.Int()), swarm.PortConfigProtocol(m.Port.Proto())} //nolint:gosec // nat parses 16 bits
			bindings = append(bindings, Binding{port, addr.Unmap()})
		}
	}
	return bindings, nil
}

// FromLabels returns the bindings in the labels of a service.
func FromLabels(labels map[string]string) (all []Binding, err error) {
	value, ok := labels[Label]
	if !ok {
		return nil, nil
	}
	for item := range strings.SplitSeq(value, ",") {
		bindings, err := Parse(strings.TrimSpace(item))
		if err != nil {
			return nil, fmt.Errorf("label %s must list ports such as 127.0.0.1:8080:80, not %q: %w", Label, item, err)
		}
		if a := bindings[0].Addr; !a.IsValid() {
			return nil, fmt.Errorf("label %s: %q has no address", Label, item)
		} else if a.IsMulticast() || a.Is6() && a.IsLinkLocalUnicast() {
			return nil, fmt.Errorf("cannot publish %s: multicast and link-local IPv6 addresses are not supported", item)
		}
		all = append(all, bindings...)
	}
	return all, nil
}

// Format returns the value of Label, or "" if no binding has an address. 0.0.0.0 and :: count as none,
// so such ports answer in both families, and work with every release.
func Format(bindings []Binding) (string, error) {
	var items []string
	bound := make(map[Port]bool)
	for _, b := range bindings {
		if b.Addr.IsUnspecified() {
			b.Addr = netip.Addr{}
		}
		if was, seen := bound[b.Port]; seen && was != b.Addr.IsValid() {
			return "", fmt.Errorf("port %s is published both with and without an address: remove one of them", b.Port)
		}
		if bound[b.Port] = b.Addr.IsValid(); bound[b.Port] {
			items = append(items, b.String())
		}
	}
	slices.Sort(items)
	return strings.Join(slices.Compact(items), ","), nil
}

// Apply replaces the addresses in the names of a service's ports by those of its label.
func Apply(spec *swarm.ServiceSpec) error {
	bindings, err := FromLabels(spec.Labels)
	if err != nil {
		return err
	}
	addrs, published := make(map[Port][]string), make(map[Port]bool)
	for _, b := range bindings {
		addrs[b.Port] = append(addrs[b.Port], b.Addr.String())
	}
	ports := cmp.Or(spec.EndpointSpec, &swarm.EndpointSpec{}).Ports
	for i, p := range ports {
		published[Of(p)] = true
		ports[i].Name, _, _ = strings.Cut(p.Name, marker)
		if own := addrs[Of(p)]; own != nil {
			ports[i].Name += marker + strings.Join(slices.Compact(slices.Sorted(slices.Values(own))), ",")
		}
	}
	for _, b := range bindings {
		if !published[b.Port] { // a typing error must not leave the intended port open
			return fmt.Errorf("label %s has %s, but the service does not publish %s", Label, b, b.Port)
		}
	}
	return nil
}

// Addrs returns the addresses of the port with this name. The invalid address stands for all.
func Addrs(name string) (addrs []netip.Addr) {
	_, list, bound := strings.Cut(name, marker)
	if !bound {
		return []netip.Addr{{}}
	}
	for text := range strings.SplitSeq(list, ",") {
		if a, err := netip.ParseAddr(text); err == nil { // anything else opens nothing
			addrs = append(addrs, a)
		}
	}
	return addrs
}
