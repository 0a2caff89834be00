// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"satld/internal/fstree"
	"satld/internal/resolvconf"
	"satld/jail"
	"satld/network"
)

// writeFiles writes the container's resolv.conf, hosts and hostname, and returns the mounts
// for them.
func (w *specWriter) writeFiles(r Record) ([]jail.Mount, error) {
	owner, err := w.networkSetup.networkOwner(r)
	if err != nil {
		return nil, err
	}
	if owner != nil { // its files change when it is connected to other networks
		return w.fileMounts(r, owner.id), nil
	}
	hostResolver, err := os.ReadFile(resolvconf.Path)
	if err != nil && !os.IsNotExist(err) {
		return nil, fmt.Errorf("read resolv.conf of the host: %w", err)
	}
	hosts, err := w.hosts(r)
	if err != nil {
		return nil, err
	}
	files := []struct{ name, text string }{
		{"resolv.conf", w.dns.resolvConf(r, hostResolver, w.networks.Attachments(r.RuntimeID()))},
		{"hosts", hosts},
		{"hostname", r.Hostname() + "\n"},
	}
	for _, f := range files {
		path := filepath.Join(w.dir, r.ID, f.name)
		err := fstree.ClearFlags(path) // of the last run
		if err == nil {
			err = os.WriteFile(path, []byte(f.text), 0o644)
		}
		if err != nil {
			return nil, fmt.Errorf("write %s of container %s: %w", f.name, r.Name, err)
		}
	}
	return w.fileMounts(r, r.ID), nil
}

// fileMounts returns the mounts of the files that were written for a container.
func (w *specWriter) fileMounts(r Record, of string) (mounts []jail.Mount) {
	for _, name := range []string{"resolv.conf", "hosts", "hostname"} {
		mounts = append(mounts, jail.Mount{
			Type: "bind", Source: filepath.Join(w.dir, of, name), Target: "/etc/" + name, Options: []string{"rprivate"},
			ReadOnly: r.HostConfig.ReadonlyRootfs, // as in Docker
		})
	}
	return mounts
}

// updateFiles changes the hosts file and resolv.conf of a running container whose networks
// were as in before. It keeps what the container itself has written there.
func (w *specWriter) updateFiles(r Record, before []network.Attachment) error {
	now := w.networks.Attachments(r.RuntimeID())
	for name, update := range map[string]func(text string) string{
		"hosts":       func(text string) string { return replaceLines(text, hostsLines(r, before), hostsLines(r, now)) },
		"resolv.conf": func(text string) string { return w.dns.updateResolvConf(text, r, before, now) },
	} {
		path := filepath.Join(w.dir, r.ID, name)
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

// setHostname gives a container in the host's network or UTS namespace the host's name, as Docker
// does, unless it has one of its own.
func (w *specWriter) setHostname(r *Record) {
	if (r.Host || r.HostConfig.UTSMode.IsHost()) && r.Config.Hostname == "" {
		r.Config.Hostname = w.hostname
	}
}

// hosts returns the container's /etc/hosts. In the host's network it begins with the host's
// file.
func (w *specWriter) hosts(r Record) (string, error) {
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
	for _, line := range hostsLines(r, w.networks.Attachments(r.RuntimeID())) {
		b.WriteString(line + "\n")
	}
	return b.String(), nil
}

// HostGateway stands in an extra host for the address at which a container reaches its node.
const HostGateway = "host-gateway"

// hostsLines returns the lines of /etc/hosts that are the container's own: extra hosts, and its
// names for each of its addresses.
func hostsLines(r Record, at []network.Attachment) (lines []string) {
	for _, h := range r.HostConfig.ExtraHosts {
		name, ip, ok := strings.Cut(h, ":")
		if !ok {
			continue
		}
		switch {
		case ip != HostGateway:
		case len(at) > 0:
			ip = at[0].Gateway.String()
		case r.Host:
			ip = "127.0.0.1"
		default:
			continue // without a network, no address leads to the host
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
func hostNames(r Record) string {
	full := r.Hostname()
	if domain := r.Config.Domainname; domain != "" {
		full += "." + domain
	}
	if short, _, qualified := strings.Cut(full, "."); qualified {
		return full + " " + short
	}
	return full
}
