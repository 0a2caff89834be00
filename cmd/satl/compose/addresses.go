// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/sirupsen/logrus"
)

// CheckFixedAddresses returns an error if a service resolves names through the fixed address of another. Tasks do not
// get fixed addresses, so it would reach the wrong service and still look healthy. Uses that may be harmless get a
// warning. So do those that are deployed already, because a running project must accept updates.
func (p *Project) CheckFixedAddresses(deployed []swarm.Service) error {
	owners := p.fixedAddresses()
	var errs []error
	for _, name := range p.model.ServiceNames() {
		existing := deployedAddresses(deployed, p.Name+"_"+name)
		for _, use := range addressUses(p.model.Services[name]) {
			for _, addr := range addressesIn(use.values) {
				owner, fixed := owners[addr]
				if !fixed {
					continue
				}
				problem := fmt.Errorf("services.%s.%s: %s does not lead to service %s, because services get no fixed addresses: %s", name, use.key, addr, owner, use.advice)
				if use.resolves && owner != name && !slices.Contains(existing, addr) {
					errs = append(errs, problem)
				} else {
					logrus.Warn(problem)
				}
			}
		}
	}
	return errors.Join(errs...)
}

// fixedAddresses returns the services of all profiles by the addresses that they ask for.
func (p *Project) fixedAddresses() map[netip.Addr]string {
	owners := make(map[netip.Addr]string)
	services := p.model.AllServices()
	for _, name := range slices.Sorted(maps.Keys(services)) {
		for _, n := range services[name].Networks {
			if n == nil {
				continue
			}
			for _, addr := range addressesIn([]string{n.Ipv4Address, n.Ipv6Address}) {
				owners[addr] = name
			}
		}
	}
	return owners
}

// addressUse is a key of a service whose values can contain addresses.
type addressUse struct {
	key      string
	values   []string
	resolves bool // the container's resolver uses it, whatever its program does
	advice   string
}

func addressUses(s types.ServiceConfig) []addressUse {
	const byName = "use the service's name"
	return []addressUse{
		{"dns", s.DNS, true, "publish its port 53 and name the node's address, or remove the entry"},
		{"extra_hosts", s.ExtraHosts.AsList(" "), true, "give it that name in the aliases of its network"},
		{"environment", s.Environment.ToMapping().Values(), false, byName},
		{"entrypoint", s.Entrypoint, false, byName},
		{"command", s.Command, false, byName},
	}
}

// deployedAddresses returns the name servers and extra hosts that a service has in the cluster.
func deployedAddresses(deployed []swarm.Service, name string) []netip.Addr {
	i := slices.IndexFunc(deployed, func(s swarm.Service) bool { return s.Spec.Name == name })
	if i < 0 {
		return nil
	}
	c := deployed[i].Spec.TaskTemplate.ContainerSpec
	if c.DNSConfig == nil {
		return addressesIn(c.Hosts)
	}
	return addressesIn(slices.Concat(c.Hosts, c.DNSConfig.Nameservers))
}

// addressLike matches what may be an IPv4 or IPv6 address.
var addressLike = regexp.MustCompile(`\d+(\.\d+){3}|[[:xdigit:]]*(:[[:xdigit:]]*){2,}`)

// addressesIn returns the IP addresses in some texts, each once.
func addressesIn(texts []string) (addrs []netip.Addr) {
	for _, text := range addressLike.FindAllString(strings.Join(texts, " "), -1) {
		if addr, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, addr)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}
