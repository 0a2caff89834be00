// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"path"
	"reflect"

	"github.com/docker/docker/api/types/blkiodev"
	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/fault"
	"satld/internal/platform"
	"satld/jail"
)

// limits translates the limits of a container for the runtime.
func limits(r container.Resources) jail.Limits {
	l := jail.Limits{
		MemoryBytes: r.Memory, MemoryReservation: r.MemoryReservation, MemorySwap: r.MemorySwap,
		OOMKillDisable: r.OomKillDisable != nil && *r.OomKillDisable,
		NanoCPUs:       r.NanoCPUs, CPUShares: uint64(max(0, r.CPUShares)), CPUPeriod: uint64(max(0, r.CPUPeriod)), CPUQuota: r.CPUQuota,
		RealtimePeriod: uint64(max(0, r.CPURealtimePeriod)), RealtimeRuntime: r.CPURealtimeRuntime,
		CPUs: r.CpusetCpus, MemoryNodes: r.CpusetMems,
		BlockIO: jail.BlockIO{
			Weight:    r.BlkioWeight,
			ReadBytes: deviceRates(r.BlkioDeviceReadBps), WriteBytes: deviceRates(r.BlkioDeviceWriteBps),
			ReadOps: deviceRates(r.BlkioDeviceReadIOps), WriteOps: deviceRates(r.BlkioDeviceWriteIOps),
		},
	}
	if s := r.MemorySwappiness; s != nil && *s >= 0 { // clients send -1 for the default
		l.Swappiness = new(uint64(*s))
	}
	for _, w := range r.BlkioWeightDevice {
		l.BlockIO.DeviceWeights = append(l.BlockIO.DeviceWeights, jail.DeviceRate{Path: w.Path, Rate: uint64(w.Weight)})
	}
	if p := r.PidsLimit; p != nil && *p > 0 {
		l.Pids = *p
	} else if p != nil {
		l.Pids = -1 // removes an earlier limit
	}
	return l
}

func deviceRates(list []*blkiodev.ThrottleDevice) (out []jail.DeviceRate) {
	for _, d := range list {
		out = append(out, jail.DeviceRate{Path: d.Path, Rate: d.Rate})
	}
	return out
}

func devices(r container.Resources) (out []jail.Device) {
	for _, d := range r.Devices {
		out = append(out, jail.Device{Host: path.Clean(d.PathOnHost), Inside: d.PathInContainer, Access: d.CgroupPermissions})
	}
	return out
}

// limitSwap sets Docker's default if there is a limit of memory but none of swap space: as much
// swap as memory.
func limitSwap(r *container.Resources) {
	if platform.OS == "linux" && r.Memory > 0 && r.MemorySwap == 0 {
		r.MemorySwap = 2 * r.Memory
	}
}

// updatedResources returns the limits of a container after a change. Zero values in change keep
// what there is. The texts of errors are Docker's.
func updatedResources(r, change container.Resources) (container.Resources, error) {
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
	limitSwap(&r)
	if r.MemorySwap > 0 && r.Memory == 0 {
		return r, fault.Invalid("You should always set the Memory limit when using Memoryswap limit, see usage")
	}
	if r.MemoryReservation > r.Memory && r.Memory > 0 {
		return r, fault.Invalid("Minimum memory limit can not be less than memory reservation limit, see usage")
	}
	return r, nil
}

// UpdateResources changes the limits of a container, at once if it is running. Zero values keep
// what there is.
func (a *containerAPI) UpdateResources(ctx context.Context, ref string, change container.Resources) error {
	c, err := a.acquire(ctx, ref)
	if err != nil {
		return err
	}
	defer c.release()
	rec := c.record()
	host := *rec.HostConfig // snapshots refer to the old one
	if host.Resources, err = updatedResources(host.Resources, change); err != nil {
		return fault.Conflict("Cannot update container %s: %v", c.id, err)
	}
	if l := limits(host.Resources); rec.State.Live() && !reflect.DeepEqual(l, limits(rec.HostConfig.Resources)) {
		if err := a.runtime.Update(ctx, rec.RuntimeID(), l); err != nil {
			return err
		}
	}
	if err := a.records.update(c, func(r *Record) { r.HostConfig = &host }); err != nil {
		return err
	}
	a.events.publish(c.record(), dockerevents.ActionUpdate)
	return nil
}

// Stats returns what a running container uses, in the form of Docker's API. The error is a
// conflict if it is not running.
func (a *containerAPI) Stats(ctx context.Context, ref string) (container.StatsResponse, error) {
	c, err := a.findLive(ref)
	if err != nil {
		return container.StatsResponse{}, err
	}
	rec := c.record()
	s, err := a.runtime.Usage(ctx, rec.RuntimeID())
	if err != nil {
		return s, err
	}
	// Without a limit, the container can use all memory of this machine.
	memory := uint64(max(0, platform.TotalMemory()))
	s.MemoryStats.Limit = cmp.Or(s.MemoryStats.Limit, uint64(max(0, rec.HostConfig.Memory)))
	if limit := s.MemoryStats.Limit; limit == 0 || limit > memory && memory > 0 {
		s.MemoryStats.Limit = memory
	}
	if rec.Host {
		s.Networks = nil // the counters of the host
	}
	return s, nil
}
