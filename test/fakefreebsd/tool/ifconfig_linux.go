// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/vishvananda/netlink"

	"satld/test/fakefreebsd/world"
)

// link returns the interface that the command is about.
func (c *call) link() (*world.Link, error) {
	inside := ""
	if name := c.arg["JAIL"]; name != "" {
		j, err := c.liveJail(name)
		if err != nil {
			return nil, err
		}
		if j.VNET { // else it shares the host's network
			inside = name
		}
	}
	l := c.w.Link(inside, c.arg["IF"])
	if l == nil {
		return nil, fmt.Errorf("interface %s does not exist", c.arg["IF"])
	}
	return l, nil
}

func ifconfigAll(c *call) error {
	for _, l := range c.w.Links {
		if l.Jail == "" {
			c.show(l)
		}
	}
	return nil
}

func ifconfigShow(c *call) error {
	l, err := c.link()
	if err == nil {
		c.show(l)
	}
	return err
}

// show prints an interface as ifconfig(8) does, without what satld ignores.
func (c *call) show(l *world.Link) {
	flags := "MULTICAST"
	if l.Kind == "lo" {
		flags = "LOOPBACK,MULTICAST"
	}
	if l.Kind == "epair" || l.Up && c.running(l) { // an epair runs even while it is down
		flags = "RUNNING," + flags
	}
	if l.Up {
		flags = "UP," + flags
	}
	c.printf("%s: flags=1008843<%s> metric 0 mtu %d\n", l.Name, flags, l.MTU)
	if l.Description != "" {
		c.printf("\tdescription: %s\n", l.Description)
	}
	if len(l.Options) > 0 {
		c.printf("\toptions=60000b<%s>\n", strings.Join(l.Options, ","))
	}
	if l.MAC != "" {
		c.printf("\tether %s\n", l.MAC)
	}
	for _, text := range l.Inet {
		p := netip.MustParsePrefix(text)
		if p.Addr().Is6() {
			c.printf("\tinet6 %s prefixlen %d\n", p.Addr(), p.Bits())
			continue
		}
		c.printf("\tinet %s netmask 0x%s\n", p.Addr(), net.CIDRMask(p.Bits(), 32))
	}
	for _, name := range slices.Sorted(maps.Keys(l.Members)) {
		p, flags := l.Members[name], "AUTOEDGE,AUTOPTP"
		if p.Private {
			flags = "PRIVATE," + flags
		}
		if !p.NoDiscover {
			flags = "DISCOVER," + flags
		}
		if !p.NoLearn {
			flags = "LEARNING," + flags
		}
		c.printf("\tmember: %s flags=143<%s>\n\t        port 5 priority 128 path cost 2000 vlan protocol 802.1q\n", name, flags)
	}
	if len(l.Groups) > 0 {
		c.printf("\tgroups: %s\n", strings.Join(l.Groups, " "))
	}
	if v := l.VXLAN; l.Kind == "vxlan" {
		c.printf("\tvxlan vni %d local %s:4789 remote %s:4789\n", v.VNI, v.Local, v.Remote)
	}
}

// running reports whether the kernel opens a tunnel's socket, for which the host
// must have the local address. Other interfaces always run.
func (c *call) running(l *world.Link) bool {
	return l.Kind != "vxlan" || slices.ContainsFunc(c.w.Links, func(o *world.Link) bool {
		return o.Jail == "" && slices.ContainsFunc(o.Inet, func(p string) bool { return strings.HasPrefix(p, l.VXLAN.Local+"/") })
	})
}

func ifconfigCreate(c *call) error {
	name := c.arg["IF"]
	kind := strings.TrimRight(name, "0123456789")
	unit, err := strconv.Atoi(name[len(kind):])
	switch {
	case unit > 32767:
		return fmt.Errorf("SIOCIFCREATE2 (%s): No space left on device", name)
	case err != nil || (kind == "vxlan") != (c.arg["VNI"] != ""):
		return fmt.Errorf("SIOCIFCREATE2 (%s): Invalid argument", name)
	case slices.ContainsFunc(c.w.Links, func(l *world.Link) bool { return l.Kind == kind && l.Unit == unit }):
		return fmt.Errorf("interface %s already exists", name)
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	made := []*world.Link{{Name: name, Kind: kind, Unit: unit, MTU: 1500, Groups: []string{kind}}}
	var link netlink.Link
	switch kind {
	case "bridge":
		link = &netlink.Bridge{LinkAttrs: attrs}
	case "epair":
		made[0].Options = []string{"VLAN_MTU"}
		if c.w.Knobs.Release >= 15 {
			made[0].Options = []string{"RXCSUM", "TXCSUM", "VLAN_MTU", "VLAN_HWTAGGING", "RXCSUM_IPV6", "TXCSUM_IPV6"}
		}
		other := *made[0]
		made[0].Name, other.Name, attrs.Name = name+"a", name+"b", name+"a"
		made = append(made, &other)
		link = &netlink.Veth{LinkAttrs: attrs, PeerName: other.Name}
	case "vxlan":
		vni, err := strconv.Atoi(c.arg["VNI"])
		if err != nil {
			return err
		}
		made[0].MTU, made[0].VXLAN = 1450, world.VXLAN{VNI: vni, Local: c.arg["LOCAL"], Remote: c.arg["REMOTE"]}
		attrs.MTU = 1450
		// Linux needs no default destination, and answers ARP requests on the tunnel
		// for the neighbours it knows there.
		link = &netlink.Vxlan{LinkAttrs: attrs, VxlanId: vni, SrcAddr: net.ParseIP(c.arg["LOCAL"]), Port: 4789, Proxy: true}
	default:
		return fmt.Errorf("SIOCIFCREATE2 (%s): Invalid argument", name)
	}
	c.w.Links = append(c.w.Links, made...)
	if err := errors.Join(c.w.Save(), netlink.LinkAdd(link)); err != nil {
		return opError("ioctl SIOCIFCREATE2", err)
	}
	for _, l := range made {
		err := onLink(c.w, l, func(_ *netlink.Handle, link netlink.Link) error {
			l.MAC = link.Attrs().HardwareAddr.String()
			return nil
		})
		if err != nil {
			return err
		}
	}
	if made[0].Name != name {
		c.printf("%s\n", made[0].Name)
	}
	return nil
}

// ifconfigDestroy removes an interface, for an epair both ends. Old kernels can
// panic if the other end is in a VNET, or is just being returned from one.
func ifconfigDestroy(c *call) error {
	l, err := c.link()
	if err != nil {
		return err
	}
	for _, o := range slices.Clone(c.w.Links) {
		if o != l && (l.Kind != "epair" || o.Kind != "epair" || o.Unit != l.Unit) {
			continue
		}
		if o.Jail != "" {
			c.w.Wrong("%s destroyed while its other end %s is in the VNET of jail %s", l.Name, o.Name, o.Jail)
		}
		c.forgetLink(o)
	}
	err = onLink(c.w, l, func(h *netlink.Handle, link netlink.Link) error { return h.LinkDel(link) })
	if errors.As(err, new(netlink.LinkNotFoundError)) { // a killed tool recorded it, but did not create it
		return nil
	}
	return err
}

func (c *call) forgetLink(l *world.Link) {
	c.leaveBridge(l)
	c.w.Links = slices.DeleteFunc(c.w.Links, func(o *world.Link) bool { return o == l })
}

func (c *call) bridgeOf(l *world.Link) *world.Link {
	for _, b := range c.w.Links {
		if _, ok := b.Members[l.Name]; ok && b.Jail == l.Jail {
			return b
		}
	}
	return nil
}

// leaveBridge removes an interface from its bridge, with its static addresses.
func (c *call) leaveBridge(l *world.Link) {
	if b := c.bridgeOf(l); b != nil {
		delete(b.Members, l.Name)
		maps.DeleteFunc(b.Static, func(_, at string) bool { return at == l.Name })
	}
}

// ifconfigInet6 adds an IPv6 address that is usable at once.
func ifconfigInet6(c *call) error {
	l, err := c.link()
	if err != nil {
		return err
	}
	return addAddress(c, l, c.arg["ADDR"])
}

// clearOption disables a capability, for an epair at both ends.
func (c *call) clearOption(l *world.Link, option string) {
	for _, o := range c.w.Links {
		if o == l || l.Kind == "epair" && o.Kind == "epair" && o.Unit == l.Unit {
			o.Options = slices.DeleteFunc(o.Options, func(s string) bool { return s == option })
		}
	}
}

// ifconfigSet runs any number of commands on an interface.
func ifconfigSet(c *call) error {
	l, err := c.link()
	for err == nil && len(c.rest) > 0 {
		word := c.rest[0]
		if c.rest = c.rest[1:]; word == "up" || word == "down" {
			l.Up = word == "up"
			err = setState(c.w, l)
			continue
		}
		if word == "alias" { // addAddress never replaces another address
			continue
		}
		if option := map[string]string{"-txcsum": "TXCSUM", "-txcsum6": "TXCSUM_IPV6"}[word]; option != "" {
			c.clearOption(l, option)
			continue
		}
		set := settings[word]
		if set == nil || len(c.rest) == 0 {
			c.w.Wrong("the fake does not support this command: %s", c)
			return fmt.Errorf("%s: bad value", word)
		}
		value := c.rest[0]
		c.rest = c.rest[1:]
		if err = set(c, l, value); errors.As(err, new(syscall.Errno)) {
			err = opError(operation(word, value), err)
		}
	}
	return err
}

// operation returns how ifconfig names a command that the kernel has refused.
func operation(word, value string) string {
	switch word {
	case "name":
		return "ioctl SIOCSIFNAME (set name)"
	case "addm":
		return "BRDGADD " + value
	case "deladdr":
		return "BRDGDADDR " + value
	}
	return word + " " + value
}
