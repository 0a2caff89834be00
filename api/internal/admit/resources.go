// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/jail"
	"satld/jail/cgroup"
)

// minMemory is Docker's minimum memory limit in bytes: runc needs that much to start.
const minMemory = 6 << 20

// admitLimits checks the limits of a container, for its creation or for an update. It drops
// those that the kernel cannot enforce, with a warning. Errors and warnings have Docker's texts.
func admitLimits(r *container.Resources, can cgroup.Support, update bool) (warnings []string, err error) {
	if platform.OS != "linux" {
		can = cgroup.Support{Memory: true, CPUQuota: true, Pids: true, CPUs: fmt.Sprintf("0-%d", runtime.NumCPU()-1), CPUSet: true}
		if out := jailResources(r); len(out) > 0 {
			return nil, out.err()
		}
	}
	a := resourceAdmission{r: r, can: can, update: update}
	for _, check := range []func() error{a.memory, a.cpu, a.cpuset, a.blockIO} {
		if err := check(); err != nil {
			return a.warnings, err
		}
	}
	return a.warnings, nil
}

type resourceAdmission struct {
	r        *container.Resources
	can      cgroup.Support
	update   bool
	warnings []string
}

// drop sets an option to its zero value, with a warning, if it is in use and the kernel does not
// support it.
func drop[T any](a *resourceAdmission, option *T, used, supported bool, warning string) {
	if used && !supported {
		a.warnings = append(a.warnings, warning)
		*option = *new(T)
	}
}

func (a *resourceAdmission) memory() error {
	r := a.r
	const discarded = " capabilities or the cgroup is not mounted. Limitation discarded."
	if r.Memory != 0 && r.Memory < minMemory {
		return fault.Invalid("Minimum memory limit allowed is 6MB")
	}
	drop(a, &r.Memory, r.Memory > 0, a.can.Memory, "Your kernel does not support memory limit"+discarded)
	if r.Memory > 0 && r.MemorySwap != -1 && !a.can.Swap && platform.OS == "linux" {
		a.warnings = append(a.warnings, "Your kernel does not support swap limit capabilities or the cgroup is not mounted. Memory limited without swap.")
		r.MemorySwap = -1
	}
	switch {
	case r.Memory > 0 && r.MemorySwap > 0 && r.MemorySwap < r.Memory:
		return fault.Invalid("Minimum memoryswap limit should be larger than memory limit, see usage")
	case r.Memory == 0 && r.MemorySwap > 0 && !a.update:
		return fault.Invalid("You should always set the Memory limit when using Memoryswap limit, see usage")
	case r.MemorySwap < -1:
		return fault.Invalid("Invalid memoryswap limit %d: only -1 means unlimited", r.MemorySwap)
	}
	swappiness := r.MemorySwappiness != nil && *r.MemorySwappiness != -1 // clients send -1 for the default
	drop(a, &r.MemorySwappiness, swappiness, a.can.Swappiness,
		"Your kernel does not support memory swappiness capabilities or the cgroup is not mounted. Memory swappiness discarded.")
	if s := r.MemorySwappiness; s != nil && (*s < -1 || *s > 100) {
		return fault.Invalid("Invalid value: %d, valid memory swappiness range is 0-100", *s)
	}
	drop(a, &r.MemoryReservation, r.MemoryReservation > 0, a.can.MemoryReservation, "Your kernel does not support memory soft limit"+discarded)
	if r.MemoryReservation != 0 && r.MemoryReservation < minMemory {
		return fault.Invalid("Minimum memory reservation allowed is 6MB")
	}
	if r.Memory > 0 && r.Memory < r.MemoryReservation {
		return fault.Invalid("Minimum memory limit can not be less than memory reservation limit, see usage")
	}
	if r.KernelMemory != 0 && r.KernelMemory < minMemory {
		return fault.Invalid("Minimum kernel memory limit allowed is 6MB")
	}
	// Kernels and runc ignore these limits.
	drop(a, &r.KernelMemory, r.KernelMemory > 0, false, "Your kernel does not support kernel memory limit"+discarded)
	drop(a, &r.KernelMemoryTCP, r.KernelMemoryTCP > 0, false, "Your kernel does not support kernel memory TCP limit"+discarded)
	if disabled := r.OomKillDisable != nil && *r.OomKillDisable; disabled {
		drop(a, &r.OomKillDisable, true, a.can.OOMKillDisable, "Your kernel does not support OomKillDisable. OomKillDisable discarded.")
		if r.OomKillDisable != nil && r.Memory == 0 {
			a.warnings = append(a.warnings, "OOM killer is disabled for the container, but no memory limit is set, this can result in the system running out of resources.")
		}
	}
	drop(a, &r.PidsLimit, r.PidsLimit != nil && *r.PidsLimit > 0, a.can.Pids,
		"Your kernel does not support PIDs limit capabilities or the cgroup is not mounted. PIDs limit discarded.")
	return nil
}

func (a *resourceAdmission) cpu() error {
	r := a.r
	cpus := runtime.NumCPU()
	switch {
	case r.NanoCPUs > 0 && r.CPUPeriod > 0:
		return fault.Invalid("Conflicting options: Nano CPUs and CPU Period cannot both be set")
	case r.NanoCPUs > 0 && r.CPUQuota > 0:
		return fault.Invalid("Conflicting options: Nano CPUs and CPU Quota cannot both be set")
	case r.NanoCPUs > 0 && !a.can.CPUQuota:
		return fault.Invalid("NanoCPUs can not be set, as your kernel does not support CPU CFS scheduler or the cgroup is not mounted")
	case r.NanoCPUs < 0 || r.NanoCPUs > int64(cpus)*1e9:
		return fault.Invalid("range of CPUs is from 0.01 to %[1]d.00, as there are only %[1]d CPUs available", cpus)
	case r.CPUShares < 0:
		return fault.Invalid("invalid CPU shares (%d): value must be a positive integer", r.CPUShares)
	case r.CPUShares == 1:
		return fault.Invalid("the minimum allowed cpu-shares is 2")
	case r.CPUShares > 262144:
		return fault.Invalid("the maximum allowed cpu-shares is 262144")
	}
	drop(a, &r.CPUShares, r.CPUShares > 0, a.can.CPUShares, "Your kernel does not support CPU shares or the cgroup is not mounted. Shares discarded.")
	if (r.CPUPeriod != 0 || r.CPUQuota != 0) && !a.can.CPUQuota {
		a.warnings = append(a.warnings, "Your kernel does not support CPU CFS scheduler. CPU period/quota discarded.")
		r.CPUPeriod, r.CPUQuota = 0, 0
	}
	switch {
	case r.CPUPeriod != 0 && (r.CPUPeriod < 1000 || r.CPUPeriod > 1000000):
		return fault.Invalid("CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)")
	case r.CPUQuota > 0 && r.CPUQuota < 1000:
		return fault.Invalid("CPU cfs quota can not be less than 1ms (i.e. 1000)")
	case (r.CPURealtimePeriod != 0 || r.CPURealtimeRuntime != 0) && !a.can.CPURealtime:
		return fault.Invalid("Your kernel does not support CPU real-time scheduler")
	case r.CPURealtimePeriod < 0 || r.CPURealtimeRuntime < 0 || r.CPURealtimePeriod != 0 && r.CPURealtimeRuntime > r.CPURealtimePeriod:
		return fault.Invalid("cpu real-time runtime cannot be higher than cpu real-time period")
	}
	drop(a, &r.CPUPercent, r.CPUPercent > 0, false, runtime.GOOS+" does not support CPU percent. Percent discarded.")
	drop(a, &r.CPUCount, r.CPUCount > 0, false, runtime.GOOS+" does not support a CPU count (use --cpus). Count discarded.")
	return nil
}

func (a *resourceAdmission) cpuset() error {
	r := a.r
	if (r.CpusetCpus != "" || r.CpusetMems != "") && !a.can.CPUSet {
		a.warnings = append(a.warnings, "Your kernel does not support cpuset or the cgroup is not mounted. Cpuset discarded.")
		r.CpusetCpus, r.CpusetMems = "", ""
	}
	for _, set := range []struct{ asked, available, option, what string }{
		{r.CpusetCpus, a.can.CPUs, "cpuset cpus", "CPUs"}, {r.CpusetMems, a.can.MemoryNodes, "cpuset mems", "memory nodes"},
	} {
		ok, err := cgroup.InSet(set.asked, set.available)
		if err != nil {
			return fault.Invalid("Invalid value %s for %s: %v", set.asked, set.option, err)
		}
		if !ok {
			return fault.Invalid("Requested %s are not available - requested %s, available: %s", set.what, set.asked, set.available)
		}
	}
	return nil
}

func (a *resourceAdmission) blockIO() error {
	r := a.r
	const missing = " or the cgroup is not mounted. "
	drop(a, &r.BlkioWeight, r.BlkioWeight > 0, a.can.BlockIOWeight, "Your kernel does not support Block I/O weight"+missing+"Weight discarded.")
	if r.BlkioWeight > 0 && (r.BlkioWeight < 10 || r.BlkioWeight > 1000) {
		return fault.Invalid("Range of blkio weight is from 10 to 1000")
	}
	if r.IOMaximumBandwidth != 0 || r.IOMaximumIOps != 0 {
		return fault.Invalid("Invalid QoS settings: %s does not support Maximum IO Bandwidth or Maximum IO IOps", runtime.GOOS)
	}
	drop(a, &r.BlkioWeightDevice, len(r.BlkioWeightDevice) > 0, a.can.BlockIOWeightDevice, "Your kernel does not support Block I/O weight_device"+missing+"Weight-device discarded.")
	for _, w := range r.BlkioWeightDevice {
		if w == nil || w.Path == "" || w.Weight < 10 || w.Weight > 1000 {
			return fault.Invalid("Range of blkio weight is from 10 to 1000")
		}
	}
	drop(a, &r.BlkioDeviceReadBps, len(r.BlkioDeviceReadBps) > 0, a.can.BlockIOThrottle, "Your kernel does not support BPS Block I/O read limit"+missing+"Block I/O BPS read limit discarded.")
	drop(a, &r.BlkioDeviceWriteBps, len(r.BlkioDeviceWriteBps) > 0, a.can.BlockIOThrottle, "Your kernel does not support BPS Block I/O write limit"+missing+"Block I/O BPS write limit discarded.")
	drop(a, &r.BlkioDeviceReadIOps, len(r.BlkioDeviceReadIOps) > 0, a.can.BlockIOThrottle, "Your kernel does not support IOPS Block read limit"+missing+"Block I/O IOPS read limit discarded.")
	drop(a, &r.BlkioDeviceWriteIOps, len(r.BlkioDeviceWriteIOps) > 0, a.can.BlockIOThrottle, "Your kernel does not support IOPS Block write limit"+missing+"Block I/O IOPS write limit discarded.")
	for _, t := range slices.Concat(r.BlkioDeviceReadBps, r.BlkioDeviceWriteBps, r.BlkioDeviceReadIOps, r.BlkioDeviceWriteIOps) {
		if t == nil || t.Path == "" {
			return fault.Invalid("invalid device of a block I/O limit: no path")
		}
	}
	return nil
}

// checkDevices refuses invalid devices.
func checkDevices(r *container.Resources) error {
	for _, d := range r.Devices {
		if d.PathOnHost == "" || strings.Trim(d.CgroupPermissions, "rwm") != "" {
			return fault.Invalid("bad mode specified: %s", d.CgroupPermissions)
		}
	}
	for _, rule := range r.DeviceCgroupRules {
		if err := jail.CheckDeviceRule(rule); err != nil {
			return err
		}
	}
	return nil
}

// unsupportedDevices lists unsupported devices.
func unsupportedDevices(out *reasons, h *container.HostConfig) {
	out.refuse(len(h.DeviceRequests) > 0, "GPUs and other devices by driver (--gpus): pass the device nodes with --device")
	if platform.OS != "linux" {
		out.refuse(len(h.DeviceCgroupRules) > 0, "cgroup rules for devices (--device-cgroup-rule): name the devices with --device")
		out.refuse(h.MaskedPaths != nil || h.ReadonlyPaths != nil, "custom masked and read-only paths")
	}
}

// jailResources lists limits that neither rctl(8) nor cpuset(1) has.
func jailResources(r *container.Resources) (out reasons) {
	out.refuse(r.CPUShares != 0, "CPU shares")
	out.refuse(r.CPURealtimePeriod != 0 || r.CPURealtimeRuntime != 0, "CPU real-time limits")
	out.refuse(r.CpusetMems != "", "memory node sets (cpuset-mems)")
	out.refuse(r.BlkioWeight != 0 || len(r.BlkioWeightDevice) > 0 || len(r.BlkioDeviceReadBps) > 0 || len(r.BlkioDeviceWriteBps) > 0 ||
		len(r.BlkioDeviceReadIOps) > 0 || len(r.BlkioDeviceWriteIOps) > 0, "block I/O limits")
	out.refuse(r.MemoryReservation != 0, "memory reservations")
	out.refuse(r.MemorySwap != 0 && r.MemorySwap != -1, "swap limits")
	out.refuse(r.MemorySwappiness != nil && *r.MemorySwappiness != -1, "memory swappiness")
	out.refuse(r.OomKillDisable != nil && *r.OomKillDisable, "disabling the out-of-memory killer")
	return out
}

// Update checks new limits of a container; zero values keep what there is. It refuses resources that
// are fixed when a container is created.
func Update(r *container.Resources) (warnings []string, err error) {
	var out reasons
	out.refuse(len(r.Devices)+len(r.DeviceCgroupRules)+len(r.DeviceRequests) > 0, "changing the devices of a container")
	out.refuse(len(r.Ulimits) > 0, "changing the ulimits of a container")
	out.refuse(r.CgroupParent != "", "changing the parent cgroup of a container")
	out.refuse(r.MemorySwappiness != nil && *r.MemorySwappiness != -1, "changing the memory swappiness of a container")
	out.refuse(r.OomKillDisable != nil && *r.OomKillDisable, "disabling the out-of-memory killer of an existing container")
	out.refuse(len(r.BlkioWeightDevice)+len(r.BlkioDeviceReadBps)+len(r.BlkioDeviceWriteBps)+len(r.BlkioDeviceReadIOps)+len(r.BlkioDeviceWriteIOps) > 0,
		"changing the block I/O limits of a container")
	if len(out) > 0 {
		return nil, out.err()
	}
	if p := r.PidsLimit; p != nil && *p <= 0 {
		r.PidsLimit = new(int64) // unlimited
	}
	return admitLimits(r, cgroup.Supported(), true)
}
