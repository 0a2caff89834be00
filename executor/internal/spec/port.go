// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/fault"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// taskPorts returns the published ports that the cluster has allocated to a task.
func taskPorts(t *api.Task) []redirect.Port {
	if t.Endpoint == nil {
		return nil
	}
	var out []redirect.Port
	for _, p := range t.Endpoint.Ports {
		if p.PublishedPort == 0 {
			continue
		}
		out = append(out, swarmspec.Ports(p)...)
	}
	return out
}

// `run -P` and `run -p 80` pick ports above those that services get (30000-32767), and below
// Linux's usual ephemeral ports.
const (
	firstPickedPort uint16 = 32768
	lastPickedPort  uint16 = 60999
)

// portRequest is a port binding that `run` asks for. Published is 0 where any free port will
// do.
type portRequest struct {
	redirect.Port
	last uint16 // of a range that starts with Published, from which one port is taken; or 0
}

// RequestedPorts returns the port bindings that `run` asks for.
func RequestedPorts(cfg *container.Config, host *container.HostConfig) ([]portRequest, error) {
	requested := nat.PortMap{}
	maps.Copy(requested, host.PortBindings)
	if host.PublishAllPorts {
		for port := range cfg.ExposedPorts {
			if _, ok := requested[port]; !ok {
				requested[port] = []nat.PortBinding{{}}
			}
		}
	}
	var out []portRequest
	for _, port := range slices.SortedFunc(maps.Keys(requested), func(a, b nat.Port) int { return cmp.Or(a.Int()-b.Int(), strings.Compare(a.Proto(), b.Proto())) }) {
		for _, b := range requested[port] {
			binding := portRequest{Port: redirect.Port{Proto: port.Proto(), Target: uint16(port.Int())}}
			ip, err := hostIP(b.HostIP)
			if err != nil {
				return nil, fault.Invalid("invalid host address %q of published port %s: %v", b.HostIP, port, err)
			}
			binding.HostIP = ip
			if b.HostPort != "" {
				first, last, err := nat.ParsePortRangeToInt(b.HostPort)
				if err != nil || first > 65535 || last > 65535 {
					return nil, fault.Invalid("invalid published port %q", b.HostPort)
				}
				binding.Published = uint16(first)
				if last > first {
					binding.last = uint16(last)
				}
			}
			out = append(out, binding)
		}
	}
	return out, nil
}

// hostIP parses the host address of a port binding. It is invalid for "", which means all
// addresses.
func hostIP(text string) (netip.Addr, error) {
	if text == "" {
		return netip.Addr{}, nil
	}
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err == nil && ip.Zone() != "" {
		err = errors.New("link-local addresses are not supported")
	}
	return ip.Unmap(), err
}

// AllocatePorts returns the requested bindings, with a free port picked for each that names
// none or a range. taken holds the bindings of other containers. check returns an error if the host
// itself uses a port, as CheckHostPort does.
func AllocatePorts(requested []portRequest, taken []redirect.Port, check func(redirect.Port) error) ([]redirect.Port, error) {
	var out []redirect.Port
	for _, r := range requested {
		p, taken := r.Port, append(slices.Clip(taken), out...)
		if p.Published == 0 || r.last != 0 {
			first, last := cmp.Or(p.Published, firstPickedPort), cmp.Or(r.last, lastPickedPort)
			picked, ok := pickPort(p, first, last, taken, check)
			if !ok && r.last != 0 {
				return nil, fmt.Errorf("Bind for %s-%d failed: all ports are allocated", hostAddr(p, first), last) //nolint:staticcheck // Docker's wording
			}
			if !ok {
				return nil, fmt.Errorf("no free port to publish %d/%s on: %w", p.Target, p.Proto, cerrdefs.ErrResourceExhausted)
			}
			out = append(out, picked)
			continue
		}
		err := check(p)
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			return nil, fault.Invalid("Bind for %s failed: this host does not have the address", hostAddr(p, p.Published))
		}
		if err != nil || conflicts(p, taken) {
			return nil, fmt.Errorf("Bind for %s failed: port is already allocated", hostAddr(p, p.Published)) //nolint:staticcheck // Docker's wording
		}
		out = append(out, p)
	}
	return out, nil
}

// hostAddr returns where a port is published, as in 0.0.0.0:80.
func hostAddr(p redirect.Port, published uint16) string {
	return netip.AddrPortFrom(p.Key().HostIP, published).String()
}

// conflicts reports whether a binding claims the same traffic as one of those taken.
func conflicts(p redirect.Port, taken []redirect.Port) bool {
	return slices.ContainsFunc(taken, func(o redirect.Port) bool {
		return slices.ContainsFunc(p.Keys(), func(k redirect.Key) bool { return slices.ContainsFunc(o.Keys(), k.Overlaps) })
	})
}

// pickPort publishes p on the first free port of a range.
func pickPort(p redirect.Port, first, last uint16, taken []redirect.Port, check func(redirect.Port) error) (redirect.Port, bool) {
	for port := int(first); port <= int(last); port++ {
		p.Published = uint16(port)
		if !conflicts(p, taken) && check(p) == nil {
			return p, true
		}
	}
	return p, false
}
