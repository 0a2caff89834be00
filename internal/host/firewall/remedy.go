// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"fmt"
	"strings"
)

// owner is the program that writes a table, with the commands that change it.
type owner struct {
	name   string
	caveat string // appended to a finding if the commands do not last
	commit string // appended to the commands of passPort
	// passBridges returns one command for all bridges. chains has the chain that drops at each hook, if any.
	passBridges func(bridges []string, chains map[hook]string) string
	passPort    func(p Port, f family, from, chain string) string
}

func ownerOf(t table) owner {
	switch {
	case len(t.chains["ufw-before-input"])+len(t.chains["ufw6-before-input"]) > 0: // a disabled ufw leaves empty chains
		return ufw
	case t.name == "firewalld", len(t.chains["INPUT_ZONES"]) > 0:
		return firewalld
	case t.tool != "":
		return iptables(t)
	}
	return nftables(t)
}

// forEach returns a loop that runs commands with each bridge in $b. wildcard is the firewall's for *.
func forEach(bridges []string, wildcard string, commands ...string) string {
	return "for b in " + strings.ReplaceAll(strings.Join(bridges, " "), "*", wildcard) + "; do " + strings.Join(commands, " && ") + "; done"
}

var ufw = owner{
	name: "ufw",
	passBridges: func(bridges []string, _ map[hook]string) string {
		return forEach(bridges, "+", "ufw allow in on $b to any port 53", "ufw route allow in on $b", "ufw route allow out on $b")
	},
	passPort: func(p Port, _ family, from, _ string) string {
		return fmt.Sprintf("ufw allow from %s to any port %s proto %s", from, p.span(":"), p.Proto)
	},
}

const reloadFirewalld = " && firewall-cmd --reload"

var firewalld = owner{
	name: "firewalld", commit: reloadFirewalld,
	passBridges: func(bridges []string, _ map[hook]string) string {
		return forEach(bridges, "+", "firewall-cmd --permanent --zone=trusted --change-interface=$b") + reloadFirewalld
	},
	passPort: func(p Port, f family, from, _ string) string {
		return fmt.Sprintf(`firewall-cmd --permanent --add-rich-rule="rule family=%s source address=%s port port=%s protocol=%s accept"`,
			f.protocol(), from, p.span("-"), p.Proto)
	},
}

func iptables(t table) owner {
	return owner{
		name: t.tool, caveat: " (the command lasts until a reboot: add it to what loads the rules at boot)",
		passBridges: func(bridges []string, chains map[hook]string) string {
			var commands []string
			if chain, ok := chains[forward]; ok {
				for _, r := range t.chains[chain] {
					if r.target == "DOCKER-USER" { // which dockerd keeps first, and leaves to the operator
						chain = r.target
					}
				}
				commands = append(commands, t.tool+" -I "+chain+" -i $b -j ACCEPT", t.tool+" -I "+chain+" -o $b -j ACCEPT")
			}
			if chain, ok := chains[input]; ok {
				for _, proto := range []string{"udp", "tcp"} {
					commands = append(commands, t.tool+" -I "+chain+" -i $b -p "+proto+" --dport 53 -j ACCEPT")
				}
			}
			return forEach(bridges, "+", commands...)
		},
		passPort: func(p Port, _ family, from, chain string) string {
			return fmt.Sprintf("%s -I %s -s %s -p %s --dport %s -j ACCEPT", t.tool, chain, from, p.Proto, p.span(":"))
		},
	}
}

func nftables(t table) owner {
	insert := fmt.Sprintf("nft insert rule %s %s ", t.family, t.name)
	return owner{
		name:   fmt.Sprintf("the nftables table %s %s", t.family, t.name),
		caveat: " (the command lasts until the table is loaded again: add its rules to /etc/nftables.conf)",
		passBridges: func(bridges []string, chains map[hook]string) string {
			var commands []string
			if chain, ok := chains[forward]; ok {
				commands = append(commands, insert+chain+` iifname "$b" accept`, insert+chain+` oifname "$b" accept`)
			}
			if chain, ok := chains[input]; ok {
				commands = append(commands, insert+chain+` iifname "$b" th dport 53 accept`)
			}
			return forEach(bridges, `\*`, commands...)
		},
		passPort: func(p Port, f family, from, chain string) string {
			return fmt.Sprintf("%s%s %s saddr %s %s dport %s accept", insert, chain, f, from, p.Proto, p.span("-"))
		},
	}
}
