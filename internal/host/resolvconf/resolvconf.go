// SPDX-License-Identifier: BSD-2-Clause

// Package resolvconf reads resolv.conf(5).
package resolvconf

import (
	"net/netip"
	"slices"
	"strings"
)

// Path is the host's file.
const Path = "/etc/resolv.conf"

// File is the content of a resolv.conf.
type File struct {
	Servers []netip.AddrPort
	Search  []string // of the last line search or domain; "." stands for none
	Options []string
}

// Parse reads a resolv.conf. Like the C library, it skips what it does not understand.
func Parse(text []byte) (f File) {
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if i := slices.IndexFunc(fields, func(s string) bool { return s[0] == '#' || s[0] == ';' }); i >= 0 {
			fields = fields[:i]
		}
		if len(fields) < 2 {
			continue
		}
		switch fields[0] {
		case "nameserver":
			if a, err := netip.ParseAddr(fields[1]); err == nil {
				f.Servers = append(f.Servers, netip.AddrPortFrom(a.Unmap(), 53))
			}
		case "search":
			f.Search = fields[1:]
		case "domain":
			f.Search = fields[1:2]
		case "options":
			f.Options = append(f.Options, fields[1:]...)
		}
	}
	return f
}

// Domains returns the domains of a search list, without ".".
func Domains(search []string) []string {
	return slices.DeleteFunc(slices.Clone(search), func(domain string) bool { return domain == "." })
}
