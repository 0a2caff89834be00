// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/seccomp"
)

// hostFacts are the properties of the host that bundles depend on.
type hostFacts struct {
	capBounding uint64              // the daemon's capability bounding set
	masked      []string            // paths to mask besides MaskedPaths
	devices     []specs.LinuxDevice // for privileged containers
	netSysctls  map[string]string   // for containers with a network of their own
	swapLimits  bool                // the kernel can limit swap space
	noSeccomp   string              // why system calls cannot be filtered; "" if they can
	readOnlyAll bool                // mounts can be made read-only with those below them
	oomScore    int                 // see oom.TaskScore
	// devicesAt returns the device at a path, or those in a directory. deviceNumber returns
	// the numbers of the device at a path.
	devicesAt    func(path string) ([]specs.LinuxDevice, error)
	deviceNumber func(path string) (specs.LinuxDevice, error)
	// seccomp returns a container's filter; see seccomp.Config.
	seccomp func(profile string, bundle *specs.Spec) (*specs.LinuxSeccomp, error)
}

// cgroupParent is the parent of all containers' cgroups. Several daemons can share it,
// because container IDs are unique.
const cgroupParent = "/satl"

// cgroupOf returns the path of the container's cgroup.
func cgroupOf(s oci.Spec) string { return path.Join("/", cmp.Or(s.CgroupParent, cgroupParent), s.ID) }

// initInside is the path of satl-init in containers with Spec.Init.
const initInside = "/dev/satl-init"

// Config implements oci.Driver. The defaults are Docker's (package oci of docker/docker).
func (r runc) Config(spec oci.Spec, who oci.Identity) (*specs.Spec, error) {
	if spec.OS != "" && spec.OS != "linux" {
		return nil, fault.NotSupported("images for %s are not supported: Linux runs only images for Linux", spec.OS)
	}
	if len(spec.JailParams) > 0 {
		return nil, fault.NotSupported("labels %s*: only supported on FreeBSD, where containers are jails", oci.ParamLabel)
	}
	caps, err := capabilities(spec.CapAdd, spec.CapDrop, spec.Privileged, r.host.capBounding)
	if err != nil {
		return nil, err
	}
	rlimits, err := rlimits(spec.Ulimits)
	if err != nil {
		return nil, err
	}
	if err := CheckSysctls(spec.Sysctls, spec.HostNetwork, spec.IPC.Host, spec.HostUTS); err != nil {
		return nil, err
	}
	if err := r.host.checkMounts(spec.Mounts); err != nil {
		return nil, err
	}
	resources, err := r.resources(spec.Limits)
	if err != nil {
		return nil, err
	}
	devices, rules, err := r.devices(spec)
	if err != nil {
		return nil, err
	}
	resources.Devices = rules
	mounts := r.mounts(spec)
	if spec.Init {
		if r.initPath == "" {
			return nil, fault.NotSupported("cannot run an init process: satl-init is not installed beside satld")
		}
		spec.Args = append([]string{initInside, "--"}, spec.Args...)
		mounts = append(mounts, specs.Mount{
			Destination: initInside, Type: "bind", Source: r.initPath, Options: []string{"bind", "ro", "nosuid", "nodev"},
		})
	}
	c := oci.BaseConfig(spec, who, mounts, nil)
	c.Process.ConsoleSize = box(spec.Size, spec.TTY)
	// Neither inheritable nor ambient capabilities: CVE-2022-24769.
	c.Process.Capabilities = &specs.LinuxCapabilities{Bounding: caps, Effective: caps, Permitted: caps}
	c.Process.Rlimits = rlimits
	c.Process.NoNewPrivileges = spec.NoNewPrivileges
	c.Linux = &specs.Linux{
		CgroupsPath: cgroupOf(spec),
		Namespaces:  namespaces(spec),
		Sysctl:      r.sysctls(spec),
		Resources:   resources,
		Devices:     devices,

		RootfsPropagation: rootPropagation(spec.Mounts),
	}
	if spec.HostUTS {
		c.Hostname = ""
	}
	c.Process.OOMScoreAdj = new(cmp.Or(spec.OOMScoreAdj, r.host.oomScore)) // even 0, or it would inherit the shim's protection
	if !spec.Privileged {
		c.Linux.MaskedPaths, c.Linux.ReadonlyPaths = spec.MaskedPaths, spec.ReadonlyPaths
		if spec.MaskedPaths == nil {
			c.Linux.MaskedPaths = append(slices.Clone(MaskedPaths), r.host.masked...)
		}
		if spec.ReadonlyPaths == nil {
			c.Linux.ReadonlyPaths = ReadonlyPaths
		}
	}
	c.Linux.Seccomp, err = r.seccomp(spec, c)
	return c, err
}

// seccomp returns the container's filter of system calls. If this system cannot filter them,
// it returns an error if the spec names a profile, and nil otherwise.
func (r runc) seccomp(spec oci.Spec, bundle *specs.Spec) (*specs.LinuxSeccomp, error) {
	switch {
	case spec.Seccomp == seccomp.Unconfined, spec.Seccomp == "" && (spec.Privileged || r.host.noSeccomp != ""):
		return nil, nil
	case r.host.noSeccomp != "":
		return nil, fault.NotSupported("cannot apply the seccomp profile: %s", r.host.noSeccomp)
	}
	filter, err := r.host.seccomp(spec.Seccomp, bundle)
	if err != nil {
		return nil, fault.Invalid("%v", err)
	}
	return filter, nil
}

// mounts returns the standard mounts, followed by the spec's.
func (r runc) mounts(spec oci.Spec) []specs.Mount {
	access := "ro"
	if spec.Privileged {
		access = "rw"
	}
	std := []specs.Mount{
		{Destination: "/proc", Type: "proc", Source: "proc", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "strictatime", "mode=755", "size=65536k"}},
		{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
		{Destination: "/sys", Type: "sysfs", Source: "sysfs", Options: []string{"nosuid", "noexec", "nodev", access}},
		{Destination: "/sys/fs/cgroup", Type: "cgroup", Source: "cgroup", Options: []string{access, "nosuid", "noexec", "nodev"}},
		{Destination: "/dev/mqueue", Type: "mqueue", Source: "mqueue", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev/shm", Type: "tmpfs", Source: "shm", Options: []string{"nosuid", "noexec", "nodev", "mode=1777", "size=" + strconv.FormatInt(oci.ShmSize(spec), 10)}},
	}
	out := withoutReplaced(r.shareMounts(spec, std), spec.Mounts)
	for _, m := range spec.Mounts {
		out = append(out, r.host.mount(m))
	}
	return out
}

func rlimits(ulimits []oci.Ulimit) ([]specs.POSIXRlimit, error) {
	var out []specs.POSIXRlimit
	for _, u := range ulimits {
		name := strings.ToLower(u.Name)
		if err := CheckUlimit(name); err != nil {
			return nil, err
		}
		if u.Soft > u.Hard {
			return nil, fault.Invalid("ulimit %s: the soft limit %d is above the hard limit %d", name, u.Soft, u.Hard)
		}
		out = append(out, specs.POSIXRlimit{Type: "RLIMIT_" + strings.ToUpper(name), Soft: u.Soft, Hard: u.Hard})
	}
	return out, nil
}

// CheckUlimit returns an error unless there is a ulimit with this name.
func CheckUlimit(name string) error {
	if _, ok := rlimitNumbers[strings.ToLower(name)]; !ok {
		return fault.Invalid("invalid ulimit type: %s", name)
	}
	return nil
}

// rlimitNumbers has the numbers of Linux's resource limits (asm-generic/resource.h).
var rlimitNumbers = map[string]int{
	"cpu": 0, "fsize": 1, "data": 2, "stack": 3, "core": 4, "rss": 5, "nproc": 6, "nofile": 7, "memlock": 8,
	"as": 9, "locks": 10, "sigpending": 11, "msgqueue": 12, "nice": 13, "rtprio": 14, "rttime": 15,
}

// rlimitNumber returns the number of a limit that is named as in config.json.
func rlimitNumber(name string) (int, bool) {
	n, ok := rlimitNumbers[strings.ToLower(strings.TrimPrefix(name, "RLIMIT_"))]
	return n, ok
}

// MaskedPaths and ReadonlyPaths are the defaults of a container, the same as Docker's.
var (
	MaskedPaths = []string{
		"/proc/asound", "/proc/acpi", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats",
		"/proc/timer_list", "/proc/timer_stats", "/proc/sched_debug", "/proc/scsi", "/sys/firmware",
		"/sys/devices/virtual/powercap",
	}
	ReadonlyPaths = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}
)

// deviceRules are the same as Docker's. They allow null, zero, full, random, urandom, tty,
// console and pseudo-terminals. They also allow creating any device node, which is harmless
// because it cannot be opened.
var deviceRules = func() []specs.LinuxDeviceCgroup {
	rules := []specs.LinuxDeviceCgroup{
		{Allow: false, Access: "rwm"},
		{Allow: true, Type: "c", Access: "m"},
		{Allow: true, Type: "b", Access: "m"},
		{Allow: true, Type: "c", Major: new(int64(136)), Access: "rwm"}, // pts/*
	}
	for _, d := range [][2]int64{{1, 3}, {1, 5}, {1, 7}, {1, 8}, {1, 9}, {5, 0}, {5, 1}, {5, 2}} {
		rules = append(rules, specs.LinuxDeviceCgroup{Allow: true, Type: "c", Major: new(d[0]), Minor: new(d[1]), Access: "rwm"})
	}
	return rules
}()

// checkMounts returns an error for a mount that this system cannot make as requested.
func (h hostFacts) checkMounts(mounts []oci.Mount) error {
	for _, m := range mounts {
		if m.ReadOnly && m.ReadOnlyBelow && !h.readOnlyAll {
			return fault.NotSupported("cannot make the mounts below %s read-only: that requires Linux 5.12", m.Target)
		}
	}
	return nil
}

// mount translates a mount and adds Docker's default options.
func (h hostFacts) mount(m oci.Mount) specs.Mount {
	o := specs.Mount{Destination: m.Target, Type: m.Type, Source: m.Source, Options: slices.Clone(m.Options)}
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(n string) bool { return slices.Contains(o.Options, n) })
	}
	switch m.Type {
	case "bind":
		if !has("bind", "rbind") {
			o.Options = append(o.Options, "rbind")
		}
		if !has("private", "rprivate", "shared", "rshared", "slave", "rslave") {
			o.Options = append(o.Options, "rprivate")
		}
	case "tmpfs":
		o.Source = cmp.Or(o.Source, "tmpfs")
		for _, def := range []string{"nosuid", "noexec", "nodev"} {
			if !has(def, strings.TrimPrefix(def, "no")) {
				o.Options = append(o.Options, def)
			}
		}
	}
	if m.ReadOnly {
		o.Options = append(o.Options, "ro")
		if m.Type == "bind" && h.readOnlyAll && !m.WritableBelow && !isFile(m.Source) {
			o.Options = append(o.Options, "rro")
		}
	}
	return o
}

// isFile reports whether path exists and is no directory. crun 1.8 refuses recursive options for its mount.
func isFile(path string) bool {
	st, err := os.Stat(path)
	return err == nil && !st.IsDir()
}

// rootPropagation returns the propagation of the container's root, which limits that of the
// mounts in it. "" is the runtime's default, which passes nothing on to the host.
func rootPropagation(mounts []oci.Mount) (propagation string) {
	for _, m := range mounts {
		switch {
		case slices.Contains(m.Options, "shared") || slices.Contains(m.Options, "rshared"):
			return "shared"
		case slices.Contains(m.Options, "slave") || slices.Contains(m.Options, "rslave"):
			propagation = "rslave"
		}
	}
	return propagation
}

// box returns the size in the format of a bundle, or nil without a terminal.
func box(s oci.TermSize, tty bool) *specs.Box {
	if !tty {
		return nil
	}
	s = oci.SizeOrDefault(s)
	return &specs.Box{Height: uint(s.Rows), Width: uint(s.Columns)}
}

// withoutReplaced returns the standard mounts without those that the spec's mounts replace.
func withoutReplaced(standard []specs.Mount, mounts []oci.Mount) []specs.Mount {
	return slices.DeleteFunc(standard, func(m specs.Mount) bool {
		return slices.ContainsFunc(mounts, func(n oci.Mount) bool { return filepath.Clean(n.Target) == m.Destination })
	})
}
