// SPDX-License-Identifier: BSD-2-Clause

package portaddr

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/docker/api/types/swarm"
)

// portRange is consecutive bindings on one address.
type portRange struct {
	Binding
	more uint32 // after the first
}

func (r portRange) String() string {
	host := "*"
	if r.Addr.Is6() {
		host = "[" + r.Addr.String() + "]"
	} else if r.Addr.Is4() {
		host = r.Addr.String()
	}
	switch {
	case r.Published == 0: // in host mode, each node picks one
		return fmt.Sprintf("%s:*->%d/%s", host, r.Target, r.Proto)
	case r.more == 0:
		return fmt.Sprintf("%s:%d->%d/%s", host, r.Published, r.Target, r.Proto)
	}
	return fmt.Sprintf("%s:%d-%d->%d-%d/%s", host, r.Published, r.Published+r.more, r.Target, r.Target+r.more, r.Proto)
}

func (r portRange) precedes(b Binding) bool {
	next := r.Binding
	next.Published += r.more + 1
	next.Target += r.more + 1
	return r.Published != 0 && b == next
}

// Ranges lists ports as `docker service ls` does, but with their addresses: *:8080->80/tcp, 127.0.0.1:53-54->53-54/udp.
func Ranges(ports []swarm.PortConfig) (texts []string) {
	var bindings []Binding
	for _, p := range ports {
		for _, a := range Addrs(p.Name) {
			bindings = append(bindings, Binding{Port: Of(p), Addr: a})
		}
	}
	slices.SortFunc(bindings, func(a, b Binding) int {
		return cmp.Or(netip.Addr.Compare(a.Addr, b.Addr), cmp.Compare(a.Proto, b.Proto), cmp.Compare(a.Published, b.Published))
	})
	var ranges []portRange
	for _, b := range bindings {
		if last := len(ranges) - 1; last >= 0 && ranges[last].precedes(b) {
			ranges[last].more++
		} else {
			ranges = append(ranges, portRange{Binding: b})
		}
	}
	for _, r := range ranges {
		texts = append(texts, r.String())
	}
	return texts
}
