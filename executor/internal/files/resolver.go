// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/executor/internal/record"
	"satld/internal/host/dnssockets"
	"satld/internal/host/resolvconf"
	"satld/network"
	"satld/traffic/resolver"
)

// Resolver serves DNS inside containers. *resolver.Resolver implements it.
type Resolver interface {
	Open(ctx context.Context, c resolver.Container) error
	Close(id string)
}

// DNS connects containers to this node's DNS server.
type DNS struct {
	Resolver Resolver // may be nil
	Jails    bool
}

// Open serves DNS in a container that has a network stack of its own. netns may be "".
func (d DNS) Open(ctx context.Context, r record.Record, pid int, netns string) error {
	if !d.Serves(r) {
		return nil
	}
	c := resolver.Container{ID: r.RuntimeID(), Pid: pid, NetNS: netns, Upstreams: ownResolvers(r)}
	if err := d.Resolver.Open(ctx, c); err != nil {
		return fmt.Errorf("container %s: %w", r.Name, err)
	}
	return nil
}

// Serves reports whether the container has a DNS server on its own loopback.
func (d DNS) Serves(r record.Record) bool {
	_, none := r.Endpoint(network.NoneID)
	return d.Resolver != nil && !r.Host && !none && r.HostConfig != nil && !r.HostConfig.NetworkMode.IsContainer()
}

// Close ends DNS in a run. A jail cannot die before that.
func (d DNS) Close(id string) {
	if d.Resolver != nil {
		d.Resolver.Close(id)
	}
}

// ownResolvers returns the DNS servers of the spec.
func ownResolvers(r record.Record) (servers []netip.Addr) {
	for _, s := range r.HostConfig.DNS {
		if a, err := netip.ParseAddr(s); err == nil { // the API admits no others, and C libraries skip them
			servers = append(servers, a.Unmap())
		}
	}
	return servers
}

// asksNode reports whether a container's queries go to this node's server. With servers of its
// own they do so only in a user's network, as in Docker. The node cannot reach a jail's loopback.
func (d DNS) asksNode(r record.Record, at []network.Attachment) bool {
	if len(r.HostConfig.DNS) == 0 {
		return !r.Host
	}
	return d.Serves(r) && !(d.Jails && slices.ContainsFunc(ownResolvers(r), netip.Addr.IsLoopback)) &&
		slices.ContainsFunc(at, func(a network.Attachment) bool { return a.NetworkID != network.DefaultID })
}

// resolvConf returns the container's resolv.conf, given the host's. Search domains and options are
// those of the spec, or else the host's.
func (d DNS) resolvConf(r record.Record, hostFile []byte, at []network.Attachment) string {
	h, host := r.HostConfig, resolvconf.Parse(hostFile)
	search, options := h.DNSSearch, h.DNSOptions
	if len(search) == 0 {
		search = host.Search
	}
	if len(options) == 0 {
		options = host.Options
	}
	text := strings.Join(d.nameservers(r, at), "\n")
	switch isNdots := func(o string) bool { return strings.HasPrefix(o, "ndots:") }; {
	case r.Host && len(h.DNS) == 0:
		text = string(hostFile)
	case d.asksNode(r, at) && !slices.ContainsFunc(h.DNSOptions, isNdots):
		// The name of a service is asked for before any search domain can hide it.
		options = append(slices.DeleteFunc(slices.Clone(options), isNdots), "ndots:0")
	}
	text = setResolver(setResolver(text, "domain", nil), "search", resolvconf.Domains(search))
	return setResolver(text, "options", options)
}

// setResolver replaces the lines of resolv.conf that begin with a keyword. Without values it
// only removes them.
func setResolver(text, keyword string, values []string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) == 0 || fields[0] != keyword {
			b.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	if len(values) > 0 {
		fmt.Fprintf(&b, "%s %s\n", keyword, strings.Join(values, " "))
	}
	return b.String()
}

// nameservers returns the lines of resolv.conf with DNS servers.
func (d DNS) nameservers(r record.Record, at []network.Attachment) []string {
	switch {
	case !d.asksNode(r, at):
		return nameserverLines(r.HostConfig.DNS...)
	case d.Serves(r):
		return nameserverLines(dnssockets.Addr.String())
	case len(at) > 0: // one is enough: it answers for all networks of the container
		return nameserverLines(cmp.Or(network.NodeAddr(at), at[0].Gateway).String())
	}
	return nil
}

// updateResolvConf returns the resolv.conf of a container whose networks have changed. Earlier
// releases have written the servers of the spec there, or else a gateway.
func (d DNS) updateResolvConf(text string, r record.Record, before, now []network.Attachment) string {
	old := d.nameservers(r, before)
	if earlier := (DNS{}).nameservers(r, before); len(earlier) > 0 && slices.Contains(strings.Split(text, "\n"), earlier[0]) {
		old = earlier
	}
	return replaceLines(text, old, d.nameservers(r, now))
}

func nameserverLines(servers ...string) (lines []string) {
	for _, s := range servers {
		lines = append(lines, "nameserver "+s)
	}
	return lines
}
