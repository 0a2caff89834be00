// SPDX-License-Identifier: BSD-2-Clause

// Package portclaims describes the ports that other jails and redirects have on a node. A published port leaves
// these addresses to them. The node's packet filter, the deploy's warnings and the status all use Report.Share.
package portclaims

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Label is the engine label with a node's Report. It is absent if there are no claims.
const Label = "satl.ports.claims"

// Claim is a range of ports on some addresses of a node.
type Claim struct {
	By          string // such as "jail www"
	Proto       string `json:",omitempty"` // "": all
	First, Last uint16
	Addrs       []netip.Addr
	// Partial is set if the owner wants only some of the clients. It then keeps no address, or the others would lose their service.
	Partial bool `json:",omitempty"`
	// Clients are those that a partial claim keeps. It is invalid if they are unknown, as with a table.
	Clients netip.Prefix `json:",omitzero"`
}

// Covers reports whether a port is in the claim's range.
func (c Claim) Covers(proto string, port uint16) bool {
	return (c.Proto == "" || c.Proto == proto) && c.First <= port && port <= c.Last
}

// Equal reports whether both are the same.
func (c Claim) Equal(o Claim) bool {
	samePorts := c.Proto == o.Proto && c.First == o.First && c.Last == o.Last
	sameClients := c.Partial == o.Partial && c.Clients == o.Clients
	return c.By == o.By && samePorts && sameClients && slices.Equal(c.Addrs, o.Addrs)
}

// Report has the addresses of a node, and the claims on them.
type Report struct {
	Addrs  []netip.Addr
	Inner  []netip.Addr `json:",omitempty"` // those of Addrs on loopback interfaces, which other hosts seldom reach
	Claims []Claim
}

// Encode returns the value of Label.
func (r Report) Encode() (string, error) {
	if len(r.Claims) == 0 {
		return "", nil
	}
	text, err := json.Marshal(r)
	return string(text), err
}

// Decode parses the value of Label.
func Decode(label string) (r Report, err error) {
	if label == "" {
		return r, nil
	}
	if err := json.Unmarshal([]byte(label), &r); err != nil {
		return Report{}, fmt.Errorf("label %s: %w", Label, err)
	}
	return r, nil
}

// Share is how the addresses of a node are divided for a published port.
type Share struct {
	Ours   []netip.Addr
	Theirs []Claim // with only the addresses that the port is published on
	// Lost is set if the claims leave no address at which clients would expect the port.
	Lost bool

	port string
}

// Share divides the addresses that a port is published on. Among those, the invalid address stands for all of the
// node's, and an unspecified one for all of its family.
func (r Report) Share(proto string, port uint16, published ...netip.Addr) Share {
	unwanted := func(a netip.Addr) bool {
		return !slices.ContainsFunc(published, func(p netip.Addr) bool { return p == a || !p.IsValid() || p.IsUnspecified() && p.Is6() == a.Is6() })
	}
	wanted := slices.DeleteFunc(slices.Clone(r.Addrs), unwanted)
	s := Share{Ours: slices.Clone(wanted), port: fmt.Sprint(port, "/", proto)}
	for _, c := range r.Claims {
		if !c.Covers(proto, port) {
			continue
		}
		if c.Addrs = slices.DeleteFunc(slices.Clone(c.Addrs), unwanted); len(c.Addrs) == 0 {
			continue
		}
		s.Theirs = append(s.Theirs, c)
		if !c.Partial {
			s.Ours = slices.DeleteFunc(s.Ours, func(a netip.Addr) bool { return slices.Contains(c.Addrs, a) })
		}
	}
	// An address of IPv6 or of a loopback interface is no substitute for the one that most clients use.
	usual := func(a netip.Addr) bool { return a.Is4() && !slices.Contains(r.Inner, a) }
	lostUsual := slices.ContainsFunc(wanted, usual) && !slices.ContainsFunc(s.Ours, usual)
	s.Lost = lostUsual || len(wanted) > 0 && len(s.Ours) == 0
	return s
}

// Yields reports whether others keep an address, or some of its clients.
func (s Share) Yields() bool {
	return slices.ContainsFunc(s.Theirs, func(c Claim) bool { return !c.Partial || c.Clients.IsValid() })
}

// TheirClients returns the clients that others keep on one of our addresses.
func (s Share) TheirClients(a netip.Addr) (clients []netip.Prefix) {
	for _, c := range s.Theirs {
		if c.Clients.IsValid() && slices.Contains(c.Addrs, a) && !slices.Contains(clients, c.Clients) {
			clients = append(clients, c.Clients)
		}
	}
	return clients
}

// Describe says who has the port on which address of a node.
func (s Share) Describe(node string) string {
	var others []string
	for _, c := range s.Theirs {
		verb := "keeps it on"
		if c.Clients.IsValid() {
			verb = fmt.Sprintf("keeps it for %s on", c.Clients)
		} else if c.Partial {
			verb = "competes for it on"
		}
		others = append(others, fmt.Sprintf("%s %s %s", c.By, verb, list(c.Addrs)))
	}
	ours := "no address"
	if len(s.Ours) > 0 {
		ours = list(s.Ours)
	}
	return fmt.Sprintf("port %s is published on %s of node %s: %s", s.port, ours, node, strings.Join(others, "; "))
}

// namedAddrs is how many addresses a text names in one place.
const namedAddrs = 8

func list(addrs []netip.Addr) string {
	var names []string
	for _, a := range addrs[:min(len(addrs), namedAddrs)] {
		names = append(names, a.String())
	}
	if len(addrs) > namedAddrs {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(addrs)-namedAddrs)
	}
	return strings.Join(names, ", ")
}
