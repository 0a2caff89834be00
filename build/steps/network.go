// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/solver/pb"

	"satld/build/request"
	"satld/internal/host/platform"
	"satld/internal/host/resolvconf"
	"satld/jail"
	"satld/network"
)

func (e *Executor) tryCreate(ctx context.Context, spec jail.Spec, dir string, m executor.Meta, chosen network.Network) error {
	var at []network.Attachment
	var err error
	jailFirst := platform.OS == "freebsd"
	networks := network.Anywhere(cmp.Or(chosen.ID, network.DefaultID))
	switch m.NetMode {
	case pb.NetMode_HOST:
		spec.HostNetwork = true
	case pb.NetMode_NONE:
		networks = nil // only a network stack of its own
		fallthrough
	default:
		if jailFirst {
			at, err = e.Networks.Lease(ctx, spec.ID, networks)
		} else {
			spec.NetNS, at, err = e.Networks.Attach(ctx, spec.ID, networks)
		}
	}
	if err != nil {
		return fmt.Errorf("connecting build step: %w", err)
	}
	files, err := writeFiles(dir, spec, m.ExtraHosts, at, chosen.Name)
	if err != nil {
		return fmt.Errorf("creating files of build step: %w", err)
	}
	spec.Mounts = append(files, spec.Mounts...)
	if _, err := e.Runtime.Create(ctx, spec); err != nil {
		return err
	}
	if jailFirst && !spec.HostNetwork {
		if _, _, err := e.Networks.Attach(ctx, spec.ID, networks); err != nil {
			return fmt.Errorf("connecting build step: %w", err)
		}
	}
	return nil
}

// chosenNetwork returns the user's network that a step joins, or the zero value.
func (e *Executor) chosenNetwork(m executor.Meta) (network.Network, error) {
	cgroup, err := request.DecodeCgroup(m.CgroupParent)
	if cgroup.Network == "" || err != nil {
		return network.Network{}, err
	}
	if n, ok := e.Networks.Get(cgroup.Network); ok {
		return n, nil
	}
	return network.Network{}, fmt.Errorf("connecting build step: network %s not found", cgroup.Network)
}

// writeFiles writes the files that depend on the network, and returns their mounts.
func writeFiles(dir string, spec jail.Spec, extra []executor.HostIP, at []network.Attachment, networkName string) (mounts []jail.Mount, err error) {
	resolv, err := os.ReadFile(resolvconf.Path)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	if !spec.HostNetwork {
		resolv = []byte(resolvConf(resolvconf.Parse(resolv), at, networkName))
	}
	for name, text := range map[string]string{
		"resolv.conf": string(resolv), "hosts": hosts(spec, extra, at), "hostname": spec.Hostname + "\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return nil, err
		}
		if err := os.Chmod(path, fs.FileMode(0o644)); err != nil { // whatever the umask
			return nil, err
		}
		mounts = append(mounts, jail.Mount{Type: "bind", Source: path, Target: "/etc/" + name, Options: []string{"rprivate"}})
	}
	return mounts, nil
}

// resolvConf returns the resolv.conf of a step with a network stack of its own. It has the host's
// search domains and options.
func resolvConf(host resolvconf.File, at []network.Attachment, networkName string) string {
	search := resolvconf.Domains(host.Search)
	options := slices.DeleteFunc(host.Options, func(o string) bool { return strings.HasPrefix(o, "ndots:") })
	if networkName != "" && len(at) > 0 { // a step sees the names of all networks, and NAME.NETWORK selects its own
		search = slices.Insert(search, 0, networkName)
	} else {
		options = append(options, "ndots:0")
	}
	var b strings.Builder
	if len(at) > 0 {
		fmt.Fprintln(&b, "nameserver", at[0].Gateway)
	}
	if len(search) > 0 {
		fmt.Fprintln(&b, "search", strings.Join(search, " "))
	}
	if len(options) > 0 {
		fmt.Fprintln(&b, "options", strings.Join(options, " "))
	}
	return b.String()
}

// hosts returns the step's /etc/hosts.
func hosts(spec jail.Spec, extra []executor.HostIP, at []network.Attachment) string {
	var b strings.Builder
	b.WriteString("127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n")
	for _, h := range extra {
		fmt.Fprintf(&b, "%s\t%s\n", h.IP, h.Host)
	}
	for _, a := range at {
		fmt.Fprintf(&b, "%s\t%s\n", a.Addr.Addr(), spec.Hostname)
	}
	return b.String()
}
