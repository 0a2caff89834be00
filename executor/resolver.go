// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"slices"
	"strings"

	"satld/internal/resolvconf"
	"satld/network"
)

// resolvConf returns the container's resolv.conf, given the host's. It lists the DNS servers of
// the spec, or else this node's own, which forwards queries for other names. Search domains and
// options are those of the spec, or else the host's.
func (r Record) resolvConf(hostFile []byte, at []network.Attachment) string {
	h, host := r.HostConfig, resolvconf.Parse(hostFile)
	search, options := h.DNSSearch, h.DNSOptions
	if len(search) == 0 {
		search = host.Search
	}
	if len(options) == 0 {
		options = host.Options
	}
	text := strings.Join(r.nameservers(at), "\n")
	switch isNdots := func(o string) bool { return strings.HasPrefix(o, "ndots:") }; {
	case len(h.DNS) > 0:
	case r.Host:
		text = string(hostFile)
	case !slices.ContainsFunc(h.DNSOptions, isNdots):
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
func (r Record) nameservers(at []network.Attachment) (lines []string) {
	for _, s := range r.HostConfig.DNS {
		lines = append(lines, "nameserver "+s)
	}
	if len(lines) == 0 && len(at) > 0 { // one is enough: it answers for all networks of the container
		lines = append(lines, "nameserver "+at[0].Gateway.String())
	}
	return lines
}
