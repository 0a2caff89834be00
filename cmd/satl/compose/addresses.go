// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"satld/internal/model/fixedaddr"
)

const lanDriver = "macvlan"

// reserveAddresses makes the fixed addresses of all profiles auxiliary addresses of their networks. Nodes and other
// services get their addresses first, and would otherwise take them.
func (p *Project) reserveAddresses() {
	for service, s := range p.model.AllServices() {
		for name, attachment := range s.Networks {
			if attachment == nil {
				continue
			}
			addr, err := netip.ParseAddr(attachment.Ipv4Address)
			if err != nil {
				continue // there is none, or the daemon refuses it
			}
			for _, pool := range p.model.Networks[name].Ipam.Config {
				reserve(pool, service, addr)
			}
		}
	}
}

func reserve(pool *types.IPAMPool, service string, addr netip.Addr) {
	if subnet, err := netip.ParsePrefix(pool.Subnet); err != nil || !subnet.Contains(addr) {
		return
	}
	if pool.AuxiliaryAddresses == nil {
		pool.AuxiliaryAddresses = types.Mapping{}
	}
	pool.AuxiliaryAddresses["services."+service] = addr.String()
}

// addressesAsOptions turns the addresses that a stack file cannot express into driver options, which the daemon reads.
func addressesAsOptions(file mapping) {
	networks, _ := file["networks"].(mapping)
	each(file, "services.*."+fixedaddr.OptionMAC, func(service mapping, key, _ string) {
		if name := networkForMAC(service, networks); name != "" {
			section(section(service, "networks"), name)[key] = service[key]
			delete(service, key)
		}
	})
	for _, key := range fixedaddr.Options {
		each(file, "services.*.networks.*."+key, func(attachment mapping, key, _ string) {
			section(attachment, "driver_opts")[key] = attachment[key]
			delete(attachment, key)
		})
	}
	for name := range networks {
		network, _ := networks[name].(mapping)
		keys := []string{"aux_addresses"}
		if network["driver"] == lanDriver {
			keys = append(keys, "gateway", "ip_range")
		}
		for _, key := range keys {
			each(network, "ipam.config.*."+key, func(pool mapping, key, _ string) { moveToOption(network, pool, key) })
		}
	}
}

// networkForMAC returns the network to which the key mac_address of a service applies: the first that may be on a LAN, or "".
func networkForMAC(service, networks mapping) string {
	own, _ := service["networks"].(mapping)
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if n, _ := networks[name].(mapping); n["driver"] == lanDriver || n["external"] == true && n["name"] != "host" && n["name"] != "bridge" {
			return name
		}
	}
	return ""
}

// moveToOption adds the value of a key of an address pool to the network's driver option of that name.
func moveToOption(network, pool mapping, key string) {
	values := []string{fmt.Sprint(pool[key])}
	if named, ok := pool[key].(mapping); ok {
		if strings.Contains(fmt.Sprint(pool["subnet"]), ":") {
			return // IPv6 addresses follow from IPv4 addresses, so dropUnused warns about these
		}
		values = nil
		for _, name := range slices.Sorted(maps.Keys(named)) {
			values = append(values, fmt.Sprintf("%s=%v", name, named[name]))
		}
	}
	options := section(network, "driver_opts")
	before, _ := options[key].(string)
	options[key] = strings.Join(append(list(before), values...), ",")
	delete(pool, key)
}
