// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/executor"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
	"satld/jail"
	"satld/jail/cgroup"
)

// securityOptions are those that Docker knows.
var securityOptions = []string{"apparmor", "label", "no-new-privileges", "seccomp", "systempaths", "writable-cgroups"}

// admitOptions gives the options in taskopts.Label the checks of `docker run`. It drops those that this system lacks, and
// lists them in taskopts.LabelIgnored: a Compose file that was written for another system must still deploy. It refuses
// them if they would confine the task in Docker.
func admitOptions(spec *swarm.ServiceSpec) (warnings Warnings, err error) {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	if _, set := labels[taskopts.Label]; !set {
		return nil, nil
	}
	asked, err := taskopts.Of(labels)
	if err != nil {
		return nil, under("labels", about(taskopts.Label, fault.Invalid("%v", err)))
	}
	if asked.CgroupParent != "" {
		asked.CgroupParent = path.Join("/", asked.CgroupParent)
	}
	ignore := func(key string, problem error) {
		warnings = append(warnings, ignoreKey(spec, key, problem.Error())...)
	}
	sysctls := spec.TaskTemplate.ContainerSpec.Sysctls
	for _, name := range slices.Sorted(maps.Keys(sysctls)) {
		// In a namespace of the host, it would change the host.
		if problem := jail.CheckSysctls(map[string]string{name: ""}, false, asked.IPC.IsHost(), asked.UTS.IsHost()); problem != nil {
			delete(sysctls, name)
			ignore("sysctls."+name, problem)
		}
	}
	kept := asked.Filter(func(key string, one taskopts.Options) bool {
		problem := checkTaskOptions(spec, one)
		if problem == nil {
			return true
		}
		if errdefs.IsNotImplemented(problem) || dispensable(one) {
			refusal := lostConfinement(one, enforcedModules())
			if refusal == nil {
				ignore(key, problem)
				return false
			}
			problem = refusal
		}
		err = cmp.Or(err, under(key, problem))
		return true
	})
	kept.Put(labels)
	return warnings, cmp.Or(err, checkTaskOptions(spec, kept)) // some contradict each other
}

// dispensable reports whether an option that `docker run` refuses here can be dropped without weakening isolation.
// Files have such values because Podman, or Docker on another kernel, runs them.
func dispensable(one taskopts.Options) bool {
	tunes := one.CPUShares != 0 || one.MemorySwap != 0 || one.MemorySwappiness != nil
	isDefault := one.PID == "private" || one.UTS == "private"
	userNS, _, _ := strings.Cut(string(one.UserNS), ":")
	unmasks := slices.ContainsFunc(one.SecurityOpt, func(option string) bool {
		name, _ := executor.SecurityOption(option)
		return name == "unmask"
	})
	return tunes || isDefault || unmasks || userNS == "keep-id"
}

// checkTaskOptions returns an error if the tasks of a service cannot have some options.
func checkTaskOptions(spec *swarm.ServiceSpec, o taskopts.Options) error {
	c, h := asContainer(spec.TaskTemplate.ContainerSpec)
	o.Apply(c, h)
	if err := cmp.Or(checkOptions(c, h), checkNamespaceModes(c, h), checkHostOptions(h), checkOptionLists(o)); err != nil {
		return err
	}
	if o.NetworkMode.IsNone() && len(publishedPorts(spec)) > 0 {
		return fault.Invalid("a service without a network cannot publish ports")
	}
	own := new(container.HostConfig) // the rest of the spec is for its node to refuse
	o.Apply(c, own)
	lacking := unsupportedOptions(own)
	lacking.refuse(o.PID.IsContainer() || o.IPC.IsContainer(), "sharing a namespace with another container")
	lacking.refuse(o.NetworkMode != "" && !o.NetworkMode.IsNone(), "network mode "+string(o.NetworkMode))
	for _, d := range o.Devices {
		lacking.refuse(!path.IsAbs(d.PathOnHost), "device "+d.PathOnHost+", which is no path")
	}
	if len(lacking) > 0 {
		return lacking.err()
	}
	return checkTaskLimits(spec, own.Resources)
}

// checkOptionLists makes the checks that, for `docker run`, the client or the executor makes.
func checkOptionLists(o taskopts.Options) error {
	for _, option := range o.SecurityOpt {
		if name, _ := executor.SecurityOption(option); !slices.Contains(securityOptions, name) {
			return fault.Invalid("invalid security option %q: must be one of %s", option, strings.Join(securityOptions, ", "))
		}
	}
	for _, link := range o.Links {
		if name, alias := executor.SplitLink(link); name == "" || alias == "" {
			return fault.Invalid("invalid link %q: must be NAME:ALIAS", link)
		}
	}
	for _, item := range o.Tmpfs {
		target, _, _ := strings.Cut(item, ":")
		if err := executor.CheckMount(mount.Mount{Type: mount.TypeTmpfs, Target: target}); err != nil {
			return err
		}
	}
	return nil
}

// checkTaskLimits checks further limits beside those of a service's spec.
func checkTaskLimits(spec *swarm.ServiceSpec, asked container.Resources) error {
	// A task's node may be larger than this one, and enforces the spec's own limits if it can.
	can := cgroup.Supported()
	can.Memory, can.CPUQuota, can.CPUs = true, true, asked.CpusetCpus
	can.Swap = can.Swap || asked.MemorySwap == 0
	if r := spec.TaskTemplate.Resources; r != nil && r.Limits != nil {
		asked.NanoCPUs = min(r.Limits.NanoCPUs, 1e9)
		if r.Limits.MemoryBytes > 0 {
			asked.Memory = max(r.Limits.MemoryBytes, minMemory)
		}
	}
	admitted := asked
	warnings, err := admitLimits(&admitted, can, false)
	if err == nil && !reflect.DeepEqual(admitted, asked) {
		return fault.NotSupported("%s", strings.Join(warnings, " "))
	}
	return err
}
