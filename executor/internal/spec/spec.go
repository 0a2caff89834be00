// SPDX-License-Identifier: BSD-2-Clause

// Package spec translates and checks what a container asks for: a task's spec and an image to a record, and a
// record to a jail.Spec, with its limits, ports and log driver.
package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/go-connections/nat"

	"satld/executor/internal/record"
	"satld/jail"
)

// Jail returns the part of a spec for the runtime that follows from the record alone, without log and mounts.
func Jail(r record.Record, root, netns string) jail.Spec {
	c, h := r.Config, r.HostConfig
	s := jail.Spec{
		ID: r.RuntimeID(), Log: r.ID, TaskID: r.TaskID, Rootfs: root, ReadOnly: h.ReadonlyRootfs,
		Args: r.Args, Env: setVariables(c.Env), Cwd: c.WorkingDir, User: c.User, Groups: h.GroupAdd,
		TTY: c.Tty, Size: jail.TermSize{Rows: uint16(h.ConsoleSize[0]), Columns: uint16(h.ConsoleSize[1])}, OpenStdin: c.OpenStdin, StdinOnce: c.StdinOnce, Hostname: r.Hostname(), Domainname: c.Domainname,
		NetNS: netns, HostNetwork: r.Host, JoinedNetwork: h.NetworkMode.IsContainer(),
		CapAdd: h.CapAdd, CapDrop: h.CapDrop, Privileged: h.Privileged,
		NoNewPrivileges: noNewPrivileges(h.SecurityOpt), Seccomp: seccompProfile(h.SecurityOpt), Sysctls: h.Sysctls,
		Init: h.Init != nil && *h.Init, Limits: Limits(h.Resources), Devices: devices(h.Resources), DeviceRules: h.DeviceCgroupRules,
		CgroupParent: h.CgroupParent, MaskedPaths: h.MaskedPaths, ReadonlyPaths: h.ReadonlyPaths,
		ShmSize: h.ShmSize, OOMScoreAdj: h.OomScoreAdj, Annotations: h.Annotations,
		OS: r.OS, JailParams: jailParams(c.Labels), StdinWhole: r.OneOff,
	}
	for _, u := range h.Ulimits {
		s.Ulimits = append(s.Ulimits, jail.Ulimit{Name: u.Name, Soft: uint64(u.Soft), Hard: uint64(u.Hard)})
	}
	if !HasEnv(s.Env, "HOSTNAME") {
		s.Env = append(s.Env, "HOSTNAME="+s.Hostname)
	}
	if c.Tty && !HasEnv(s.Env, "TERM") {
		s.Env = append(s.Env, "TERM=xterm")
	}
	return s
}

// labelJail begins the container labels that set parameters of the jail.
const labelJail = "satl.jail."

// jailParams returns the jail parameters among a container's labels:
// satl.jail.allow.mlock=true sets allow.mlock. Images cannot set any: see FillFrom.
func jailParams(labels map[string]string) map[string]string {
	params := make(map[string]string)
	for label, value := range labels {
		if name, ok := strings.CutPrefix(label, labelJail); ok {
			params[name] = value
		}
	}
	return params
}

// HasEnv reports whether env sets a variable.
func HasEnv(env []string, name string) bool {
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

// Mounts returns the container's mounts for the runtime, parents first.
func Mounts(r record.Record) []jail.Mount {
	var out []jail.Mount
	for _, m := range r.Mounts {
		out = append(out, m.JailMount())
	}
	for target, options := range r.HostConfig.Tmpfs {
		m := jail.Mount{Type: "tmpfs", Source: "tmpfs", Target: target}
		if options != "" {
			m.Options = strings.Split(options, ",")
		}
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(a, b jail.Mount) int { return strings.Count(a.Target, "/") - strings.Count(b.Target, "/") })
	return out
}

// LinkVariables returns the variables for one link, as Docker names them.
func LinkVariables(name, alias, addr string, to record.Record) []string {
	prefix := strings.ToUpper(strings.ReplaceAll(alias, "-", "_"))
	ports := nat.PortSet{}
	maps.Copy(ports, to.Config.ExposedPorts)
	for p := range to.HostConfig.PortBindings {
		ports[p] = struct{}{}
	}
	sorted := slices.SortedFunc(maps.Keys(ports), func(a, b nat.Port) int { return cmp.Or(a.Int()-b.Int(), strings.Compare(b.Proto(), a.Proto())) })
	var env []string
	if len(sorted) > 0 {
		env = append(env, fmt.Sprintf("%s_PORT=%s://%s:%s", prefix, sorted[0].Proto(), addr, sorted[0].Port()))
	}
	for _, p := range sorted {
		of := fmt.Sprintf("%s_PORT_%s_%s", prefix, p.Port(), strings.ToUpper(p.Proto()))
		env = append(env, fmt.Sprintf("%s=%s://%s:%s", of, p.Proto(), addr, p.Port()), of+"_ADDR="+addr, of+"_PORT="+p.Port(), of+"_PROTO="+p.Proto())
	}
	env = append(env, prefix+"_NAME="+name)
	for _, kv := range to.Config.Env {
		if key, _, ok := strings.Cut(kv, "="); ok && key != "HOME" && key != "PATH" {
			env = append(env, prefix+"_ENV_"+kv)
		}
	}
	return env
}
