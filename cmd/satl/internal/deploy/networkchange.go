// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/network"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
)

const optionEncrypted = "encrypted" // whatever its value is

// Driver options that stand for keys which docker's stacks cannot send. The daemon moves them to their places.
const (
	optionIPv6    = "com.docker.network.enable_ipv6"
	optionGateway = "gateway"
	optionRange   = "ip_range"
	optionAux     = "aux_addresses"
)

// checkOwnNetwork returns an error if a file declares a network differently from the one that exists. Networks cannot be changed.
func (p *Plan) checkOwnNetwork(key string, have network.Summary, wanted network.CreateOptions) error {
	if changed := changedSettings(have, wanted, p.compose); len(changed) > 0 {
		return refusal.Refusal{Key: "networks." + key + "." + changed[0]}.Errorf("network %s exists with other settings (%s), and a network cannot be changed\n%s",
			have.Name, strings.Join(changed, ", "), p.replaceNetwork(have, wanted))
	}
	if lacksAuxAddresses(have, wanted) {
		p.daemon.warn("network %s keeps its old aux_addresses, so tasks can get the new ones. %s", have.Name, p.replaceNetwork(have, wanted))
	}
	for _, label := range slices.Sorted(maps.Keys(wanted.Labels)) {
		if label != dockerlabel.Stack && have.Labels[label] != wanted.Labels[label] {
			p.daemon.warn("network %s keeps its old labels, so its label %s has no effect. %s", have.Name, label, p.replaceNetwork(have, wanted))
			break
		}
	}
	return nil
}

// checkSharedNetwork returns an error if a network that the stack has not created lacks a protection that the file asks for.
func checkSharedNetwork(key string, have network.Summary, wanted network.CreateOptions) error {
	lacks := func(path, what string) error {
		return refusal.Refusal{Key: "networks." + key + "." + path}.Errorf("network %s is not %s, and this project has not created it\n"+
			"Use a network that is %[2]s, or remove that setting from the file", have.Name, what)
	}
	if wanted.Internal && !have.Internal {
		return lacks("internal", "internal")
	}
	leavesNode := have.Driver != network.NetworkBridge
	if isEncrypted(wanted.Options) && !isEncrypted(have.Options) && leavesNode {
		return lacks("driver_opts."+optionEncrypted, "encrypted")
	}
	return nil
}

// replaceNetwork returns how to get a network with the wanted settings. A new name needs no removal of the services,
// but two networks cannot have the same addresses.
func (p *Plan) replaceNetwork(have network.Summary, wanted network.CreateOptions) string {
	if !sharesAddresses(have, wanted) {
		return fmt.Sprintf("To move the services to a new network with the file's settings, write 'name: %s-2' under the network.", have.Name)
	}
	remove := remedy.Command("stack", "rm", p.name)
	if p.compose {
		remove = remedy.Command("compose", "-p", p.name, "down")
	}
	return "To create it again, run " + remove + ", and then deploy. That keeps named volumes and bind mounts: first move any other data into these."
}

func sharesAddresses(have network.Summary, wanted network.CreateOptions) bool {
	for _, text := range subnetsOf(wanted.IPAM) {
		subnet, _ := netip.ParsePrefix(text) // an invalid one overlaps nothing
		for _, old := range have.IPAM.Config {
			if other, _ := netip.ParsePrefix(old.Subnet); other.Overlaps(subnet) {
				return true
			}
		}
	}
	return false
}

// changedSettings returns the keys that a file declares differently from the network that exists.
func changedSettings(have network.Summary, wanted network.CreateOptions, compose bool) (changed []string) {
	differs := func(when bool, key string) {
		if when {
			changed = append(changed, key)
		}
	}
	// A project's 'driver: bridge' stands for an attachable overlay network. `stack deploy` creates a real bridge from the same file.
	realBridge := compose && have.Driver == network.NetworkBridge && wanted.Driver == "overlay" && wanted.Attachable
	if wanted.Driver != have.Driver && !realBridge {
		return []string{"driver"}
	}
	differs(have.Internal != wanted.Internal, "internal")
	if have.Driver == "overlay" {
		// In Docker Compose, containers can join any network of a project.
		differs(have.Attachable != wanted.Attachable && (wanted.Attachable || !compose), "attachable")
	}
	differs(have.EnableIPv6 != wantsIPv6(wanted), "enable_ipv6")
	for _, option := range changedOptions(have.Options, wanted.Options) {
		_, declared := wanted.Options[option]
		differs(declared || !realBridge, "driver_opts."+option) // a project leaves out the options of a bridge
	}
	differs(wanted.IPAM != nil && cmp.Or(wanted.IPAM.Driver, "default") != "default", "ipam.driver")
	if len(have.IPAM.Config) == 0 { // another deploy has just created it
		return changed
	}
	differs(!inPools(have, subnetsOf(wanted.IPAM), func(c network.IPAMConfig) string { return c.Subnet }), "ipam.config.*.subnet")
	differs(!inPools(have, listOf(wanted, optionGateway), func(c network.IPAMConfig) string { return c.Gateway }), "ipam.config.*.gateway")
	differs(!inPools(have, listOf(wanted, optionRange), func(c network.IPAMConfig) string { return c.IPRange }), "ipam.config.*.ip_range")
	// On a LAN, they are those of other machines.
	differs(have.Driver == "macvlan" && lacksAuxAddresses(have, wanted), "ipam.config.*.aux_addresses")
	return changed
}

// changedOptions returns the driver options that were added, changed or removed.
func changedOptions(have, wanted map[string]string) (changed []string) {
	all := map[string]string{}
	maps.Copy(all, have)
	maps.Copy(all, wanted)
	for _, option := range slices.Sorted(maps.Keys(all)) {
		same := have[option] == wanted[option]
		switch option {
		case optionIPv6, optionGateway, optionRange, optionAux, "macvlan_mode": // the last has only one valid value
			continue
		case optionEncrypted:
			same = isEncrypted(have) == isEncrypted(wanted)
		}
		if !same {
			changed = append(changed, option)
		}
	}
	return changed
}

func isEncrypted(options map[string]string) bool {
	_, set := options[optionEncrypted]
	return set
}

// wantsIPv6 reports whether the daemon would give a new network IPv6.
func wantsIPv6(wanted network.CreateOptions) bool {
	if enabled, err := strconv.ParseBool(wanted.Options[optionIPv6]); err == nil {
		return enabled
	}
	return slices.ContainsFunc(subnetsOf(wanted.IPAM), func(subnet string) bool { return strings.Contains(subnet, ":") })
}

// lacksAuxAddresses reports whether a network has not set aside an address that the file names under aux_addresses.
func lacksAuxAddresses(have network.Summary, wanted network.CreateOptions) bool {
	var reserved []string
	for _, c := range have.IPAM.Config {
		reserved = slices.AppendSeq(reserved, maps.Values(c.AuxAddress))
	}
	for _, item := range listOf(wanted, optionAux) {
		name, addr, _ := strings.Cut(item, "=")
		isFixed := strings.HasPrefix(name, "services.") // the daemon checks whether a service can have its address
		if !isFixed && !slices.Contains(reserved, addr) {
			return true
		}
	}
	return false
}

// inPools reports whether each value is in a field of one of a network's pools.
func inPools(have network.Summary, values []string, field func(network.IPAMConfig) string) bool {
	for _, v := range values {
		if !slices.ContainsFunc(have.IPAM.Config, func(c network.IPAMConfig) bool { return canonical(field(c)) == canonical(v) }) {
			return false
		}
	}
	return true
}

func listOf(wanted network.CreateOptions, option string) []string {
	return strings.FieldsFunc(wanted.Options[option], func(r rune) bool { return r == ',' })
}

func subnetsOf(ipam *network.IPAM) (subnets []string) {
	if ipam == nil {
		return nil
	}
	for _, c := range ipam.Config {
		if c.Subnet != "" {
			subnets = append(subnets, c.Subnet)
		}
	}
	return subnets
}

// canonical returns an address or a subnet in the form that the daemon reports.
func canonical(text string) string {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Masked().String()
	}
	if a, err := netip.ParseAddr(text); err == nil {
		return a.String()
	}
	return text
}
