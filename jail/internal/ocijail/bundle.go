// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/internal/umask"
	"satld/jail/seccomp"
)

// vnetAnnotation gives a jail its own network stack.
const vnetAnnotation = "org.freebsd.jail.vnet"

// Config implements oci.Driver. ocijail reads only ociVersion, process, root, mounts, hostname and
// annotations; the annotations set the jail's parameters. config returns an error for options
// that jails do not support.
func (o ocijail) Config(spec oci.Spec, who oci.Identity) (*specs.Spec, error) {
	if err := checkJailSupports(spec); err != nil {
		return nil, err
	}
	params, err := jailParams(spec)
	if err == nil {
		addPrivateIPC(params, o.ipc)
		params, err = paramAnnotations(params)
	}
	if err != nil {
		return nil, err
	}
	spec.Annotations = maps.Clone(spec.Annotations)
	maps.DeleteFunc(spec.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, paramAnnotation) })
	mounts := jailMounts(spec)
	for _, m := range spec.Mounts {
		mount, err := jailMount(m)
		if err != nil {
			return nil, err
		}
		// A later mount replaces an earlier one: FreeBSD does not stack mounts of files.
		mounts = slices.DeleteFunc(mounts, func(o specs.Mount) bool { return filepath.Clean(o.Destination) == filepath.Clean(m.Target) })
		mounts = append(mounts, mount)
	}
	switch {
	case !spec.HostNetwork:
		params[vnetAnnotation] = "new"
	case spec.Address.IsValid():
		params["org.freebsd.jail.ip4.addr"] = spec.Address.String()
	}
	config := oci.BaseConfig(spec, who, mounts, params)
	config.Process.User.Umask = new(uint32(umask.Value)) // for a release of ocijail that reads it
	return config, nil
}

// checkJailSupports returns an error if the spec has an option that jails do not support.
func checkJailSupports(spec oci.Spec) error {
	asked := map[string]bool{
		"adding capabilities": len(spec.CapAdd) > 0, "dropping capabilities": len(spec.CapDrop) > 0,
		"privileged containers": spec.Privileged, "no-new-privileges": spec.NoNewPrivileges,
		"seccomp profiles": spec.Seccomp != "" && spec.Seccomp != seccomp.Unconfined, "ulimits": len(spec.Ulimits) > 0,
		"sysctls": len(spec.Sysctls) > 0, "an init process": spec.Init,
		"cgroup rules for devices": len(spec.DeviceRules) > 0, "a parent cgroup": spec.CgroupParent != "",
		"sharing namespaces":                spec.Sharing != oci.Sharing{},
		"custom masked and read-only paths": spec.MaskedPaths != nil || spec.ReadonlyPaths != nil,
	}
	if err := cmp.Or(refuseInJails(asked), checkJailLimits(spec.Limits), checkDevices(spec)); err != nil {
		return err
	}
	switch spec.OS {
	case "", "freebsd":
		return nil
	case "linux":
		return refuseSystemd(spec)
	default:
		return fault.NotSupported("images for %s are not supported: FreeBSD runs images for FreeBSD and Linux", spec.OS)
	}
}

// jailMounts returns the standard mounts. Prepare replaces the ruleset of a jail that needs its own.
func jailMounts(spec oci.Spec) []specs.Mount {
	if spec.OS != "linux" {
		return []specs.Mount{
			{Destination: "/dev", Type: "devfs", Source: "devfs", Options: []string{standardRuleset.mountOption()}},
			{Destination: "/dev/fd", Type: "fdescfs", Source: "fdescfs"},
		}
	}
	// These are the mounts of linux(4). The Linuxulator creates the directory /dev/shm
	// in devfs, but ruleset 4 hides it. linrdlnk makes the links in /proc/self/fd look
	// as on Linux (fdescfs(5)).
	return []specs.Mount{
		{Destination: "/proc", Type: "linprocfs", Source: "linprocfs", Options: []string{"nosuid", "noexec"}},
		{Destination: "/sys", Type: "linsysfs", Source: "linsysfs", Options: []string{"nosuid", "noexec"}},
		{Destination: "/dev", Type: "devfs", Source: "devfs", Options: []string{standardRuleset.mountOption(), "rule=path shm unhide"}},
		{Destination: "/dev/fd", Type: "fdescfs", Source: "fdescfs", Options: []string{"linrdlnk"}},
		{Destination: "/dev/shm", Type: "tmpfs", Source: "tmpfs", Options: []string{
			"nosuid", "noexec", "mode=1777", "size=" + strconv.FormatInt(oci.ShmSize(spec), 10),
		}},
	}
}

// jailMount translates a mount with options of Linux.
func jailMount(m oci.Mount) (specs.Mount, error) {
	out := specs.Mount{Destination: m.Target, Type: "nullfs", Source: m.Source}
	tmpfs := m.Type == "tmpfs"
	if tmpfs {
		out.Type, out.Source = "tmpfs", "tmpfs"
	}
	has := make(map[string]bool)
	for _, opt := range m.Options {
		name, value, _ := strings.Cut(opt, "=")
		switch name {
		case "private", "rprivate", "shared", "rshared", "slave", "rslave", "bind", "rbind", "dev", "nodev", "rw", "":
			// FreeBSD has no mount propagation and no devices outside of devfs, and
			// mounts are writable by default. addChildMounts handles bind and rbind.
			continue
		case "ro":
			m.ReadOnly = true
			continue
		case "exec", "noexec", "suid", "nosuid", "noatime", "atime":
		case "size", "mode", "uid", "gid":
			if !tmpfs || name == "size" && strings.HasSuffix(value, "%") {
				return out, fault.NotSupported("mount option %s of %s: not supported on FreeBSD", opt, m.Target)
			}
		case "nr_inodes":
			name, opt = "inodes", "inodes="+value
		default:
			return out, fault.NotSupported("mount option %s of %s: not supported on FreeBSD", opt, m.Target)
		}
		has[name] = true
		// exec and suid are the default on FreeBSD. They only override Docker's
		// defaults below.
		if name != "exec" && name != "suid" {
			out.Options = append(out.Options, opt)
		}
	}
	if tmpfs { // Docker's defaults
		for _, def := range []string{"suid", "exec"} {
			if !has[def] && !has["no"+def] {
				out.Options = append(out.Options, "no"+def)
			}
		}
		if !has["mode"] {
			out.Options = append(out.Options, "mode=1777")
		}
	}
	if m.ReadOnly {
		out.Options = append(out.Options, "ro")
	}
	return out, nil
}

// refuseSystemd returns an error if a jail would boot systemd, which ends there without a message.
func refuseSystemd(spec oci.Spec) error {
	if len(spec.Args) == 0 || slices.ContainsFunc(spec.Args, func(a string) bool { return a == "--version" || a == "--help" || a == "--test" }) {
		return nil
	}
	// /sbin/init is usually a link. The runtime reports one that cannot be followed.
	program, err := resolveIn(spec.Rootfs, "/"+spec.Args[0])
	if err == nil && filepath.Base(program) == "systemd" {
		return fault.NotSupported("cannot run %s: systemd needs cgroups and process ID 1, which jails do not have; make the application the entrypoint", spec.Args[0])
	}
	return nil
}
