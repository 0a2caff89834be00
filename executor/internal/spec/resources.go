// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"path"

	"github.com/docker/docker/api/types/blkiodev"
	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/platform"
	"satld/internal/model/resources"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
	"satld/jail"
)

// Limits translates the limits of a container for the runtime.
func Limits(r container.Resources) resources.Limits {
	l := resources.Limits{
		MemoryBytes: r.Memory, MemoryReservation: r.MemoryReservation, MemorySwap: r.MemorySwap,
		OOMKillDisable: r.OomKillDisable != nil && *r.OomKillDisable,
		NanoCPUs:       r.NanoCPUs, CPUShares: uint64(max(0, r.CPUShares)), CPUPeriod: uint64(max(0, r.CPUPeriod)), CPUQuota: r.CPUQuota,
		RealtimePeriod: uint64(max(0, r.CPURealtimePeriod)), RealtimeRuntime: r.CPURealtimeRuntime,
		CPUs: r.CpusetCpus, MemoryNodes: r.CpusetMems,
		BlockIO: resources.BlockIO{
			Weight:    r.BlkioWeight,
			ReadBytes: deviceRates(r.BlkioDeviceReadBps), WriteBytes: deviceRates(r.BlkioDeviceWriteBps),
			ReadOps: deviceRates(r.BlkioDeviceReadIOps), WriteOps: deviceRates(r.BlkioDeviceWriteIOps),
		},
	}
	if s := r.MemorySwappiness; s != nil && *s >= 0 { // clients send -1 for the default
		l.Swappiness = new(uint64(*s))
	}
	for _, w := range r.BlkioWeightDevice {
		l.BlockIO.DeviceWeights = append(l.BlockIO.DeviceWeights, resources.DeviceRate{Path: w.Path, Rate: uint64(w.Weight)})
	}
	if p := r.PidsLimit; p != nil && *p > 0 {
		l.Pids = *p
	} else if p != nil {
		l.Pids = -1 // removes an earlier limit
	}
	return l
}

func deviceRates(list []*blkiodev.ThrottleDevice) (out []resources.DeviceRate) {
	for _, d := range list {
		out = append(out, resources.DeviceRate{Path: d.Path, Rate: d.Rate})
	}
	return out
}

func devices(r container.Resources) (out []jail.Device) {
	for _, d := range r.Devices {
		out = append(out, jail.Device{Host: path.Clean(d.PathOnHost), Inside: d.PathInContainer, Access: d.CgroupPermissions})
	}
	return out
}

// LimitSwap sets Docker's default if there is a limit of memory but none of swap space: as much
// swap as memory.
func LimitSwap(r *container.Resources) {
	if platform.OS == "linux" && r.Memory > 0 && r.MemorySwap == 0 {
		r.MemorySwap = 2 * r.Memory
	}
}

// UpdatedResources returns the limits of a container after a change. Zero values in change keep
// what there is. The texts of errors are Docker's.
func UpdatedResources(r, change container.Resources) (container.Resources, error) {
	switch {
	case change.NanoCPUs > 0 && r.CPUPeriod > 0:
		return r, fault.Invalid("Conflicting options: Nano CPUs cannot be updated as CPU Period has already been set")
	case change.NanoCPUs > 0 && r.CPUQuota > 0:
		return r, fault.Invalid("Conflicting options: Nano CPUs cannot be updated as CPU Quota has already been set")
	case change.CPUPeriod > 0 && r.NanoCPUs > 0:
		return r, fault.Invalid("Conflicting options: CPU Period cannot be updated as NanoCPUs has already been set")
	case change.CPUQuota > 0 && r.NanoCPUs > 0:
		return r, fault.Invalid("Conflicting options: CPU Quota cannot be updated as NanoCPUs has already been set")
	case change.MemorySwap == 0 && r.MemorySwap > 0 && change.Memory > r.MemorySwap:
		return r, fault.Invalid("Memory limit should be smaller than already set memoryswap limit, update the memoryswap at the same time")
	}
	r.BlkioWeight = cmp.Or(change.BlkioWeight, r.BlkioWeight)
	r.CPUShares = cmp.Or(change.CPUShares, r.CPUShares)
	r.NanoCPUs = cmp.Or(change.NanoCPUs, r.NanoCPUs)
	r.CPUPeriod = cmp.Or(change.CPUPeriod, r.CPUPeriod)
	r.CPUQuota = cmp.Or(change.CPUQuota, r.CPUQuota)
	r.CPURealtimePeriod = cmp.Or(change.CPURealtimePeriod, r.CPURealtimePeriod)
	r.CPURealtimeRuntime = cmp.Or(change.CPURealtimeRuntime, r.CPURealtimeRuntime)
	r.CpusetCpus = cmp.Or(change.CpusetCpus, r.CpusetCpus)
	r.CpusetMems = cmp.Or(change.CpusetMems, r.CpusetMems)
	r.Memory = cmp.Or(change.Memory, r.Memory)
	r.MemorySwap = cmp.Or(change.MemorySwap, r.MemorySwap)
	r.MemoryReservation = cmp.Or(change.MemoryReservation, r.MemoryReservation)
	r.PidsLimit = cmp.Or(change.PidsLimit, r.PidsLimit)
	LimitSwap(&r)
	if r.MemorySwap > 0 && r.Memory == 0 {
		return r, fault.Invalid("You should always set the Memory limit when using Memoryswap limit, see usage")
	}
	if r.MemoryReservation > r.Memory && r.Memory > 0 {
		return r, fault.Invalid("Minimum memory limit can not be less than memory reservation limit, see usage")
	}
	return r, nil
}

// SetTaskLimits sets the limits of a task's spec.
func SetTaskLimits(r *container.Resources, t *api.Task) {
	r.Memory, r.MemorySwap, r.NanoCPUs, r.PidsLimit = 0, 0, 0, nil
	if c := t.Spec.GetContainer(); c != nil {
		options, _ := taskopts.Of(c.Labels) // translateTask reports an error
		r.MemorySwap = options.MemorySwap
		if c.PidsLimit > 0 {
			r.PidsLimit = &c.PidsLimit
		}
	}
	if t.Spec.Resources != nil && t.Spec.Resources.Limits != nil {
		r.Memory, r.NanoCPUs = t.Spec.Resources.Limits.MemoryBytes, t.Spec.Resources.Limits.NanoCPUs
		LimitSwap(r)
	}
}

// ChangedLimits returns the new limits for the runtime. On Linux, zero would leave an old one in place.
func ChangedLimits(from, to container.Resources) resources.Limits {
	l := Limits(to)
	if platform.OS != "linux" {
		return l
	}
	if from.Memory > 0 && to.Memory == 0 {
		l.MemoryBytes, l.MemorySwap = -1, -1
	}
	if from.NanoCPUs > 0 && to.NanoCPUs == 0 {
		l.CPUQuota = -1
	}
	if from.PidsLimit != nil && to.PidsLimit == nil {
		l.Pids = -1
	}
	return l
}
