// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/executor"
	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/jail/seccomp"
	"satld/volume"
)

// Never is healthcheck's value for a time limit that does not exist.
const Never = time.Duration(1<<63 - 1)

// admitContainer checks the container part of a spec and refuses what the executor
// does not support.
func admitContainer(spec *swarm.ServiceSpec) error {
	c := spec.TaskTemplate.ContainerSpec
	switch {
	case c.Image == "":
		return under("image", fault.Invalid("ContainerSpec: image reference must be provided"))
	case c.Isolation != "" && !c.Isolation.IsDefault() && !c.Isolation.IsProcess():
		return under("isolation", fault.NotSupported("isolation %q is not supported", c.Isolation))
	}
	if _, err := reference.ParseNormalizedNamed(c.Image); err != nil {
		return under("image", fault.Invalid("ContainerSpec: %q is not a valid repository/tag", c.Image))
	}
	for _, h := range c.Hosts {
		if len(strings.Fields(h)) < 2 {
			return under("extra_hosts", fault.Invalid("invalid extra host %q: must be an address and a name", h))
		}
	}
	return cmp.Or(
		checkOptions(asContainer(c)),
		under("security_opt", admitPrivileges(c.Privileges, platform.OS)),
		under("secrets or configs", admitFiles(c)),
	)
}

// asContainer returns the options that checkOptions checks, as the container of a task gets them.
func asContainer(c *swarm.ContainerSpec) (*container.Config, *container.HostConfig) {
	h := &container.HostConfig{
		ExtraHosts: executor.HostsEntries(c.Hosts), OomScoreAdj: int(c.OomScoreAdj), Sysctls: c.Sysctls,
		CapAdd: c.CapabilityAdd, CapDrop: c.CapabilityDrop, Resources: container.Resources{Ulimits: c.Ulimits},
	}
	if d := c.DNSConfig; d != nil {
		h.DNS, h.DNSSearch, h.DNSOptions = d.Nameservers, d.Search, d.Options
	}
	config := &container.Config{Env: c.Env, WorkingDir: c.Dir, StopSignal: c.StopSignal, Hostname: c.Hostname, Labels: c.Labels}
	if c.StopGracePeriod != nil {
		config.StopTimeout = executor.StopTimeout(*c.StopGracePeriod)
	}
	return config, h
}

// StopGrace returns the grace period of a service's tasks. A negative one never ends.
func StopGrace(spec *swarm.ServiceSpec) time.Duration {
	switch grace := spec.TaskTemplate.ContainerSpec.StopGracePeriod; {
	case grace == nil:
		return executor.DefaultGrace
	case *grace < 0:
		return Never
	default:
		return *grace
	}
}

// admitPrivileges refuses all profiles but seccomp's. system is the operating system
// that services run on.
func admitPrivileges(p *swarm.Privileges, system string) error {
	switch {
	case p == nil:
	case p.CredentialSpec != nil:
		return fault.NotSupported("credential specs are not supported")
	case p.SELinuxContext != nil && *p.SELinuxContext != (swarm.SELinuxContext{Disable: true}): // satld never labels containers
		return fault.NotSupported("SELinux contexts are not supported")
	case p.AppArmor != nil && p.AppArmor.Mode == swarm.AppArmorModeDisabled: // no container has a profile
		return admitSeccomp(p, system)
	case p.AppArmor != nil && p.AppArmor.Mode != "" && p.AppArmor.Mode != swarm.AppArmorModeDefault:
		return fault.NotSupported("AppArmor profiles are not supported")
	default:
		p.AppArmor = nil // older nodes refuse any value, and this one means the default
		return admitSeccomp(p, system)
	}
	return nil
}

func admitSeccomp(p *swarm.Privileges, system string) error {
	if p.Seccomp == nil {
		return nil
	}
	switch mode := p.Seccomp.Mode; {
	case mode != swarm.SeccompModeCustom && len(p.Seccomp.Profile) > 0:
		return fault.Invalid("invalid seccomp mode %q: a profile requires mode custom", mode)
	case mode == "" || mode == swarm.SeccompModeDefault:
		p.Seccomp = nil
	case mode == swarm.SeccompModeUnconfined:
	case mode != swarm.SeccompModeCustom:
		return fault.Invalid("invalid seccomp mode %q: must be default, unconfined or custom", mode)
	default:
		if err := seccomp.Check(string(p.Seccomp.Profile)); err != nil {
			return fault.Invalid("%v", err)
		}
		if system == "freebsd" {
			return fault.NotSupported("not supported: %s", noSeccomp)
		}
	}
	return nil
}

// noSeccomp explains why jails cannot have a seccomp profile. Mode unconfined is
// accepted.
const noSeccomp = "seccomp profiles (FreeBSD has no system call filter; a jail is confined by its parameters)"

// admitMounts checks the mounts. The names of volumes can contain templates, which the node
// expands.
func admitMounts(spec *swarm.ServiceSpec) error {
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		if err := executor.CheckMount(m); err != nil {
			return about(m.Target, err)
		}
		if m.Type != mount.TypeVolume {
			continue
		}
		if m.Source != "" && !isTemplate(m.Source) {
			if err := volume.CheckName(m.Source); err != nil {
				return about(m.Target, err)
			}
		}
		if err := admitVolumeOptions(m.VolumeOptions); err != nil {
			return about(m.Target, err)
		}
	}
	return nil
}

// isTemplate reports whether the node expands a value.
func isTemplate(value string) bool { return strings.Contains(value, "{{") }

// admitVolumeOptions checks the driver and the labels of a volume that the tasks create.
func admitVolumeOptions(o *mount.VolumeOptions) error {
	if o == nil {
		return nil
	}
	labels, options := maps.Clone(o.Labels), map[string]string(nil)
	maps.DeleteFunc(labels, func(_, value string) bool { return isTemplate(value) })
	if d := o.DriverConfig; d != nil {
		if d.Name != "" && d.Name != volume.Driver {
			return fault.NotSupported("volume driver %q is not supported: use the driver %s, which can also mount NFS and other file servers", d.Name, volume.Driver)
		}
		options = d.Options
	}
	return volume.CheckLabels(labels, options)
}

// admitResources checks limits and reservations.
func admitResources(spec *swarm.ServiceSpec) error {
	r := spec.TaskTemplate.Resources
	if r == nil {
		return nil
	}
	if l := r.Limits; l != nil {
		if l.NanoCPUs < 0 || l.MemoryBytes < 0 {
			return fault.Invalid("invalid resource limits: cannot be negative")
		}
		if err := admitMemory("limits", l.MemoryBytes); err != nil {
			return err
		}
	}
	if res := r.Reservations; res != nil {
		if err := admitMemory("reservations", res.MemoryBytes); err != nil {
			return err
		}
		if res.NanoCPUs < 0 || res.MemoryBytes < 0 {
			return fault.Invalid("invalid resource reservations: cannot be negative")
		}
		for _, g := range res.GenericResources {
			if (g.NamedResourceSpec == nil) == (g.DiscreteResourceSpec == nil) {
				return fault.Invalid("invalid generic resource: must be either named or discrete")
			}
		}
	}
	return nil
}

// admitMemory refuses what the leader would, in its words, but before a deploy has created anything.
func admitMemory(kind string, bytes int64) error {
	if bytes > 0 && bytes < 4<<20 {
		return under("deploy.resources."+kind+".memory", fault.Invalid("invalid memory value %d: Must be at least 4MiB", bytes))
	}
	return nil
}

// admitLogDriver checks the log driver and its options.
func admitLogDriver(spec *swarm.ServiceSpec) error {
	d := spec.TaskTemplate.LogDriver
	if d == nil {
		return nil
	}
	err := executor.CheckLogConfig(container.LogConfig{Type: d.Name, Config: d.Options})
	if err == nil {
		return nil
	}
	if executor.CheckLogConfig(container.LogConfig{Type: d.Name}) != nil {
		return about(d.Name, err)
	}
	for _, option := range slices.Sorted(maps.Keys(d.Options)) {
		if executor.CheckLogConfig(container.LogConfig{Type: d.Name, Config: map[string]string{option: d.Options[option]}}) != nil {
			return about(option, err)
		}
	}
	return err
}

// admitFiles checks the targets of secrets and configs; the store checks that they
// exist. It also sorts them: clients send them in any order, and a changed order
// would replace every task.
func admitFiles(c *swarm.ContainerSpec) error {
	targets := make(map[string]string) // names by target
	take := func(what, name, target, uid, gid string) error {
		if path.Clean(target) == "/" {
			return fault.Invalid("malformed file %s reference, invalid target file name provided", what)
		}
		if other, taken := targets[target]; taken {
			return fault.Invalid("%s references '%s' and '%s' have a conflicting target: '%s'", what, other, name, target)
		}
		targets[target] = name
		for _, id := range []string{uid, gid} {
			if _, err := executor.FileOwner(id); err != nil {
				return fault.Invalid("invalid owner of %s '%s': %v", what, name, err)
			}
		}
		return nil
	}
	for _, r := range c.Secrets {
		switch {
		case r == nil:
			return fault.Invalid("malformed secret reference")
		case r.File == nil:
			return fault.Invalid("malformed secret reference, no target provided")
		case r.File.Name == "":
			return fault.Invalid("malformed file secret reference, invalid target file name provided")
		}
		if err := take("secret", r.SecretName, executor.SecretPath(r.File.Name), r.File.UID, r.File.GID); err != nil {
			return err
		}
	}
	for _, r := range c.Configs {
		switch {
		case r == nil:
			return fault.Invalid("malformed config reference")
		case r.Runtime != nil:
			return fault.NotSupported("configs as credential specs are not supported")
		case r.File == nil:
			return fault.Invalid("malformed config reference, no target provided")
		case r.File.Name == "":
			return fault.Invalid("malformed file config reference, invalid target file name provided")
		}
		if err := take("config", r.ConfigName, executor.ConfigPath(r.File.Name), r.File.UID, r.File.GID); err != nil {
			return err
		}
	}
	slices.SortFunc(c.Secrets, func(a, b *swarm.SecretReference) int { return cmp.Compare(a.File.Name, b.File.Name) })
	slices.SortFunc(c.Configs, func(a, b *swarm.ConfigReference) int { return cmp.Compare(a.File.Name, b.File.Name) })
	return nil
}
