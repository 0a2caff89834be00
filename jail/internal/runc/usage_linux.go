// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/docker/docker/api/types/container"
	"github.com/prometheus/procfs"

	"satld/internal/host/command"
	"satld/internal/model/resources"
	"satld/jail/cgroup"
	"satld/jail/internal/oci"
)

// Update implements oci.Host.
func (h linuxHost) Update(ctx context.Context, id string, l resources.Limits) error {
	resources, err := h.driver.resources(l)
	if err != nil {
		return err
	}
	b, err := json.Marshal(resources)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(h.driver.root), "update-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(b)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	err = oci.Run(ctx, append(h.driver.base(""), "update", "--resources", f.Name(), id))
	if failed, ok := errors.AsType[*command.Error](err); ok && failed.Stderr != "" {
		return errors.New(failed.Stderr) // such as "unable to set memory limit to N (current usage: M ...)"
	}
	return err
}

// Usage implements oci.Host.
func (h linuxHost) Usage(_ context.Context, id string, pid int) (container.StatsResponse, error) {
	groups, err := cgroup.Named(h.group(id))
	if err != nil {
		return container.StatsResponse{}, err
	}
	s, err := cgroup.Stats(groups)
	if err != nil {
		return s, err
	}
	if s.CPUStats.SystemUsage, s.CPUStats.OnlineCPUs, err = systemCPU(); err != nil {
		return s, err
	}
	s.Networks, err = interfaceCounters(pid)
	return s, err
}

// systemCPU returns the time of all CPUs in nanoseconds, idle or not, and their number.
func systemCPU() (total uint64, cpus uint32, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, 0, err
	}
	stat, err := proc.Stat()
	t := stat.CPUTotal // its guest times are included in others (proc_stat(5))
	seconds := t.User + t.Nice + t.System + t.Idle + t.Iowait + t.IRQ + t.SoftIRQ + t.Steal
	return uint64(seconds * 1e9), uint32(len(stat.CPU)), err
}

// interfaceCounters returns the counters of a process's interfaces, except for the loopback.
func interfaceCounters(pid int) (map[string]container.NetworkStats, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return nil, err
	}
	devices, err := process.NetDev()
	delete(devices, "lo")
	out := make(map[string]container.NetworkStats)
	for name, d := range devices {
		out[name] = container.NetworkStats{
			RxBytes: d.RxBytes, RxPackets: d.RxPackets, RxErrors: d.RxErrors, RxDropped: d.RxDropped,
			TxBytes: d.TxBytes, TxPackets: d.TxPackets, TxErrors: d.TxErrors, TxDropped: d.TxDropped,
		}
	}
	return out, err
}
