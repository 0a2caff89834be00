// SPDX-License-Identifier: BSD-2-Clause

// Package files has what satld writes for a container or shares with it: hosts, hostname, resolv.conf with the
// DNS server behind it, and the API socket.
package files

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"satld/executor/internal/record"
	"satld/internal/host/fstree"
	"satld/internal/host/resolvconf"
	"satld/jail"
	"satld/network"
)

// Write writes the container's resolv.conf, hosts and hostname in its directory under dir.
func Write(dir string, dns DNS, r record.Record, at []network.Attachment) error {
	hostResolver, err := os.ReadFile(resolvconf.Path)
	if err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("read resolv.conf of the host: %w", err)
	}
	hosts, err := hostsFile(r, at)
	if err != nil {
		return err
	}
	files := []struct{ name, text string }{
		{"resolv.conf", dns.resolvConf(r, hostResolver, at)},
		{"hosts", hosts},
		{"hostname", r.Hostname() + "\n"},
	}
	for _, f := range files {
		path := filepath.Join(dir, r.ID, f.name)
		err := fstree.ClearFlags(path) // of the last run
		if err == nil {
			err = os.WriteFile(path, []byte(f.text), 0o644)
		}
		if err != nil {
			return fmt.Errorf("write %s of container %s: %w", f.name, r.Name, err)
		}
	}
	return nil
}

// Mounts returns the mounts of the files that were written for a container.
func Mounts(dir string, r record.Record, of string) (mounts []jail.Mount) {
	for _, name := range []string{"resolv.conf", "hosts", "hostname"} {
		mounts = append(mounts, jail.Mount{
			Type: "bind", Source: filepath.Join(dir, of, name), Target: "/etc/" + name, Options: []string{"rprivate"},
			ReadOnly: r.HostConfig.ReadonlyRootfs, // as in Docker
		})
	}
	return mounts
}

// Update changes the hosts file and resolv.conf of a running container whose networks
// were as in before. It keeps what the container itself has written there.
func Update(dir string, dns DNS, r record.Record, before, now []network.Attachment) error {
	for name, update := range map[string]func(text string) string{
		"hosts":       func(text string) string { return replaceLines(text, hostsLines(r, before), hostsLines(r, now)) },
		"resolv.conf": func(text string) string { return dns.updateResolvConf(text, r, before, now) },
	} {
		path := filepath.Join(dir, r.ID, name)
		text, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("update %s of container %s: %w", name, r.Name, err)
		}
		changed := update(string(text))
		if changed == string(text) {
			continue
		}
		// Not with a new file, because this one is mounted.
		if err := os.WriteFile(path, []byte(changed), 0o644); err != nil {
			return fmt.Errorf("update %s of container %s: %w", name, r.Name, err)
		}
	}
	return nil
}

// replaceLines removes the lines of old from a text and appends those of now. Lines in both
// stay where they are.
func replaceLines(text string, old, now []string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		l := strings.TrimSuffix(line, "\n")
		if !slices.Contains(old, l) || slices.Contains(now, l) {
			b.WriteString(l + "\n")
		}
	}
	for _, l := range now {
		if !slices.Contains(old, l) {
			b.WriteString(l + "\n")
		}
	}
	return b.String()
}

// hostsFile returns the container's /etc/hosts. In the host's network it begins with the host's
// file.
func hostsFile(r record.Record, at []network.Attachment) (string, error) {
	var b strings.Builder
	if r.Host {
		data, err := os.ReadFile("/etc/hosts")
		if err != nil && !os.IsNotExist(err) {
			return "", fmt.Errorf("read hosts file of the host: %w", err)
		}
		b.Write(data)
		if len(data) > 0 && data[len(data)-1] != '\n' {
			b.WriteByte('\n')
		}
	}
	if b.Len() == 0 {
		b.WriteString("127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n")
	}
	for _, line := range hostsLines(r, at) {
		b.WriteString(line + "\n")
	}
	return b.String(), nil
}

// HostGateway stands in an extra host for the address at which a container reaches its node.
const HostGateway = "host-gateway"

// hostsLines returns the lines of /etc/hosts that are the container's own: extra hosts, and its
// names for each of its addresses.
func hostsLines(r record.Record, at []network.Attachment) (lines []string) {
	for _, h := range r.HostConfig.ExtraHosts {
		name, ip, ok := strings.Cut(h, ":")
		if !ok {
			continue
		}
		switch {
		case ip != HostGateway:
		case network.NodeAddr(at).IsValid():
			ip = network.NodeAddr(at).String()
		case r.Host:
			ip = "127.0.0.1"
		default:
			continue // without a network of its node, no address leads to the host
		}
		lines = append(lines, strings.Trim(ip, "[]")+"\t"+name)
	}
	for _, a := range at {
		lines = append(lines, a.Addr.Addr().String()+"\t"+hostNames(r))
		if a.Addr6.IsValid() {
			lines = append(lines, a.Addr6.Addr().String()+"\t"+hostNames(r))
		}
	}
	return lines
}

// hostNames returns the container's full name and, if that has a domain, its short one.
func hostNames(r record.Record) string {
	full := r.Hostname()
	if domain := r.Config.Domainname; domain != "" {
		full += "." + domain
	}
	if short, _, qualified := strings.Cut(full, "."); qualified {
		return full + " " + short
	}
	return full
}
