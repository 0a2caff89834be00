// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/model/resources"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// resources returns the limits for the runtime.
func (r runc) resources(l resources.Limits) (*specs.LinuxResources, error) {
	res := &specs.LinuxResources{Memory: memoryLimits(l, r.host.swapLimits), CPU: cpuLimits(l)}
	if l.Pids != 0 {
		res.Pids = &specs.LinuxPids{Limit: &l.Pids}
	}
	var err error
	res.BlockIO, err = r.blockIO(l.BlockIO)
	return res, err
}

func memoryLimits(l resources.Limits, swapLimits bool) *specs.LinuxMemory {
	m := specs.LinuxMemory{Limit: unlessZero(l.MemoryBytes), Reservation: unlessZero(l.MemoryReservation), Swappiness: l.Swappiness}
	if swapLimits {
		m.Swap = unlessZero(l.MemorySwap)
	}
	if l.OOMKillDisable {
		m.DisableOOMKiller = &l.OOMKillDisable
	}
	if m == (specs.LinuxMemory{}) {
		return nil
	}
	return &m
}

// cpuLimits returns the limits of CPU time. NanoCPUs means the kernel's default period, and at least
// its minimum quota of 1 ms.
func cpuLimits(l resources.Limits) *specs.LinuxCPU {
	if l.NanoCPUs > 0 {
		l.CPUPeriod = oci.DefaultPeriod
		l.CPUQuota = max(l.NanoCPUs*int64(l.CPUPeriod)/1e9, 1000)
	}
	c := specs.LinuxCPU{
		Shares: unlessZero(l.CPUShares), Period: unlessZero(l.CPUPeriod), Quota: unlessZero(l.CPUQuota),
		RealtimePeriod: unlessZero(l.RealtimePeriod), RealtimeRuntime: unlessZero(l.RealtimeRuntime),
		Cpus: l.CPUs, Mems: l.MemoryNodes,
	}
	if c == (specs.LinuxCPU{}) {
		return nil
	}
	return &c
}

func unlessZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}

func (r runc) blockIO(b resources.BlockIO) (*specs.LinuxBlockIO, error) {
	if !oci.LimitsBlockIO(b) {
		return nil, nil
	}
	out := specs.LinuxBlockIO{Weight: unlessZero(b.Weight)}
	for _, w := range b.DeviceWeights {
		d, err := r.host.deviceNumber(w.Path)
		if err != nil {
			return nil, fault.Invalid("%v", err)
		}
		item := specs.LinuxWeightDevice{Weight: new(uint16(w.Rate))}
		item.Major, item.Minor = d.Major, d.Minor
		out.WeightDevice = append(out.WeightDevice, item)
	}
	for _, t := range []struct {
		rates []resources.DeviceRate
		to    *[]specs.LinuxThrottleDevice
	}{
		{b.ReadBytes, &out.ThrottleReadBpsDevice}, {b.WriteBytes, &out.ThrottleWriteBpsDevice},
		{b.ReadOps, &out.ThrottleReadIOPSDevice}, {b.WriteOps, &out.ThrottleWriteIOPSDevice},
	} {
		for _, rate := range t.rates {
			d, err := r.host.deviceNumber(rate.Path)
			if err != nil {
				return nil, fault.Invalid("%v", err)
			}
			item := specs.LinuxThrottleDevice{Rate: rate.Rate}
			item.Major, item.Minor = d.Major, d.Minor
			*t.to = append(*t.to, item)
		}
	}
	return &out, nil
}

// devices returns the device nodes that a container gets besides the standard ones, and the
// rules for its devices cgroup.
func (r runc) devices(spec oci.Spec) (nodes []specs.LinuxDevice, rules []specs.LinuxDeviceCgroup, err error) {
	rules = deviceRules
	if spec.Privileged {
		nodes, rules = append(nodes, r.host.devices...), []specs.LinuxDeviceCgroup{{Allow: true, Access: "rwm"}}
	}
	for _, d := range spec.Devices {
		if spec.Privileged && (d.Inside == d.Host || d.Inside == "") {
			continue // it is there already
		}
		found, err := r.host.devicesAt(d.Host)
		if err != nil {
			return nil, nil, fault.Invalid("error gathering device information while adding custom device %q: %v", d.Host, err) // Docker's text
		}
		for _, node := range found {
			if d.Inside != "" {
				node.Path = d.Inside + strings.TrimPrefix(node.Path, d.Host)
			}
			nodes = append(nodes, node)
			access := cmp.Or(d.Access, "rwm")
			if !spec.Privileged {
				rules = append(rules[:len(rules):len(rules)], specs.LinuxDeviceCgroup{Allow: true, Type: node.Type, Major: new(node.Major), Minor: new(node.Minor), Access: access})
			}
		}
	}
	for _, text := range spec.DeviceRules {
		rule, err := ParseDeviceRule(text)
		if err != nil {
			return nil, nil, err
		}
		if !spec.Privileged {
			rules = append(rules[:len(rules):len(rules)], rule)
		}
	}
	return nodes, rules, nil
}

var deviceRulePattern = regexp.MustCompile(`^([acb]) ([0-9]+|\*):([0-9]+|\*) ([rwm]{1,3})$`)

// ParseDeviceRule parses a rule in the form of --device-cgroup-rule.
func ParseDeviceRule(text string) (rule specs.LinuxDeviceCgroup, err error) {
	m := deviceRulePattern.FindStringSubmatch(text)
	if m == nil {
		return rule, fault.Invalid("invalid device cgroup rule format: '%s'", text) // Docker's text
	}
	rule = specs.LinuxDeviceCgroup{Allow: true, Type: m[1], Access: m[4]}
	for i, to := range []**int64{&rule.Major, &rule.Minor} {
		if m[i+2] == "*" {
			continue
		}
		n, err := strconv.ParseInt(m[i+2], 10, 64)
		if err != nil {
			return rule, fault.Invalid("invalid device cgroup rule format: '%s'", text)
		}
		*to = &n
	}
	return rule, nil
}
