// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"net/netip"
	"strconv"
	"strings"
	"syscall"
)

// ErrNoInterface is the error for an interface that does not exist.
const ErrNoInterface = syscall.ENXIO

// Interface is a network interface.
type Interface struct {
	Name        string
	Description string
	Up          bool
	Running     bool
	Loopback    bool
	MTU         int
	RxChecksums bool     // it offloads those of received packets
	TxChecksums bool     // it offloads those of sent packets
	Groups      []string // without "all"
	Ether       string
	Inet        []netip.Prefix
	Inet6       []netip.Prefix  // without link-local addresses
	NoIPv6      bool            // it has Inet6, but IPv6 is switched off (ifdisabled)
	Ports       map[string]Port // the members of a bridge
	VXLAN       VXLAN           // of a tunnel over IPv4
}

// HasMember reports whether a bridge has a member.
func (i Interface) HasMember(name string) bool {
	_, ok := i.Ports[name]
	return ok
}

// Port has the flags of a bridge's member: see if_bridge(4).
type Port struct{ Learns, Discovers, Private bool }

// VXLAN has the settings of a tunnel that cannot be changed while it is up.
type VXLAN struct {
	VNI           uint32
	Local, Remote netip.AddrPort
}

// BridgeAddr is where a bridge sends frames for a hardware address.
type BridgeAddr struct {
	Port   string
	Static bool
}

// Op is an operation on an interface. Its value is the word that ifconfig(8) has for it.
type Op string

// The operations, with the fields of Setting that they use.
const (
	Create        Op = "create" // fs.ErrExist if the name is taken
	Destroy       Op = "destroy"
	Up            Op = "up"
	Down          Op = "down"
	NoTxChecksums Op = "-txcsum -txcsum6"
	Rename        Op = "name"        // Name
	Describe      Op = "description" // Name
	AddGroup      Op = "group"       // Name
	SetEther      Op = "ether"       // MAC
	SetMTU        Op = "mtu"         // MTU
	ToJail        Op = "vnet"        // Name of the jail
	FromJail      Op = "-vnet"       // Name of the jail
	AddMember     Op = "addm"        // Name of the member
	Private       Op = "private"     // Name of the member
	NoLearning    Op = "-learn"      // Name of the member
	NoDiscovery   Op = "-discover"   // Name of the member
	AddStatic     Op = "static"      // Name of the member, MAC
	DeleteStatic  Op = "deladdr"     // MAC
)

// Setting is an operation with its arguments.
type Setting struct {
	Op        Op
	Name, MAC string
	MTU       int
}

// Change is a sequence of settings for one interface. Rename must be the last one.
type Change struct {
	Interface string
	Settings  []Setting
}

// Set returns a Change.
func Set(name string, settings ...Setting) Change { return Change{name, settings} }

// String returns the arguments with which ifconfig(8) would make the change.
func (c Change) String() string {
	words := []string{c.Interface}
	for _, s := range c.Settings {
		if words = append(words, string(s.Op), s.Name, s.MAC); s.Op == SetMTU {
			words = append(words, strconv.Itoa(s.MTU))
		}
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}
