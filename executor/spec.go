// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"strings"

	"satld/jail"
)

// specWriter writes the spec and the files that the runtime needs for a container.
type specWriter struct {
	dir          string
	hostname     string // of this node
	networks     Networks
	networkSetup *networkSetup
	socket       apiSocket
	dns          containerDNS
}

// runtimeSpec returns the container's spec for the runtime. It also writes the files that
// every container gets, such as /etc/hosts.
func (w *specWriter) runtimeSpec(r Record, root, netns string) (jail.Spec, error) {
	s := jailSpec(r, root, netns)
	s.GetsResolver = w.dns.serves(r)
	links, err := w.networkSetup.linkEnv(r)
	if err != nil {
		return s, err
	}
	s.Env = append(links, s.Env...)
	for _, a := range w.networks.Attachments(r.RuntimeID()) {
		s.Address = a.Addr.Addr()
		break
	}
	if err := setLog(&s, r, w.hostname); err != nil {
		return s, err
	}
	files, err := w.writeFiles(r)
	if err != nil {
		return s, err
	}
	s.Mounts = append(files, jailMounts(r)...)
	return w.socket.share(s)
}

// jailParams returns the jail parameters among a container's labels:
// satl.jail.allow.mlock=true sets allow.mlock. Images cannot set any: see fillFrom.
func jailParams(labels map[string]string) map[string]string {
	params := make(map[string]string)
	for label, value := range labels {
		if name, ok := strings.CutPrefix(label, labelJail); ok {
			params[name] = value
		}
	}
	return params
}

func hasEnv(env []string, name string) bool {
	return slices.ContainsFunc(env, func(kv string) bool { return strings.HasPrefix(kv, name+"=") })
}

// SecurityOption splits an entry of HostConfig.SecurityOpt: NAME=VALUE, NAME:VALUE from older
// clients, or NAME.
func SecurityOption(option string) (name, value string) {
	if i := strings.IndexAny(option, "=:"); i >= 0 {
		return option[:i], option[i+1:]
	}
	return option, ""
}

func noNewPrivileges(options []string) bool {
	return slices.ContainsFunc(options, func(o string) bool {
		name, value := SecurityOption(o)
		return name == "no-new-privileges" && (value == "" || value == "true")
	})
}

// seccompProfile returns the last profile among the options, or "".
func seccompProfile(options []string) (profile string) {
	for _, o := range options {
		if name, value := SecurityOption(o); name == "seccomp" {
			profile = value
		}
	}
	return profile
}

// labelJail begins the container labels that set parameters of the jail.
const labelJail = "satl.jail."

// jailSpec returns the part of a spec for the runtime that follows from the record alone, without log and mounts.
func jailSpec(r Record, root, netns string) jail.Spec {
	c, h := r.Config, r.HostConfig
	s := jail.Spec{
		ID: r.RuntimeID(), Log: r.ID, TaskID: r.TaskID, Rootfs: root, ReadOnly: h.ReadonlyRootfs,
		Args: r.Args, Env: setVariables(c.Env), Cwd: c.WorkingDir, User: c.User, Groups: h.GroupAdd,
		TTY: c.Tty, Size: jail.TermSize{Rows: uint16(h.ConsoleSize[0]), Columns: uint16(h.ConsoleSize[1])}, OpenStdin: c.OpenStdin, StdinOnce: c.StdinOnce, Hostname: r.Hostname(), Domainname: c.Domainname,
		NetNS: netns, HostNetwork: r.Host, JoinedNetwork: h.NetworkMode.IsContainer(),
		CapAdd: h.CapAdd, CapDrop: h.CapDrop, Privileged: h.Privileged,
		NoNewPrivileges: noNewPrivileges(h.SecurityOpt), Seccomp: seccompProfile(h.SecurityOpt), Sysctls: h.Sysctls,
		Init: h.Init != nil && *h.Init, Limits: limits(h.Resources), Devices: devices(h.Resources), DeviceRules: h.DeviceCgroupRules,
		CgroupParent: h.CgroupParent, MaskedPaths: h.MaskedPaths, ReadonlyPaths: h.ReadonlyPaths,
		ShmSize: h.ShmSize, OOMScoreAdj: h.OomScoreAdj, Annotations: h.Annotations,
		OS: r.OS, JailParams: jailParams(c.Labels),
	}
	for _, u := range h.Ulimits {
		s.Ulimits = append(s.Ulimits, jail.Ulimit{Name: u.Name, Soft: uint64(u.Soft), Hard: uint64(u.Hard)})
	}
	if !hasEnv(s.Env, "HOSTNAME") {
		s.Env = append(s.Env, "HOSTNAME="+s.Hostname)
	}
	if c.Tty && !hasEnv(s.Env, "TERM") {
		s.Env = append(s.Env, "TERM=xterm")
	}
	return s
}
