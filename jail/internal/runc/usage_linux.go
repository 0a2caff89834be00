// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"

	"satld/internal/command"
	"satld/jail/cgroup"
	"satld/jail/internal/oci"
)

// Update implements oci.Host.
func (h linuxHost) Update(ctx context.Context, id string, l oci.Limits) error {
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
	counters, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/net/dev")
	if err != nil {
		return s, err
	}
	s.Networks = interfaceCounters(string(counters))
	return s, nil
}

// systemCPU returns the time of all CPUs in nanoseconds, idle or not, and their number.
func systemCPU() (total uint64, cpus uint32, err error) {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() && strings.HasPrefix(lines.Text(), "cpu") {
		fields := strings.Fields(lines.Text())
		if fields[0] != "cpu" {
			cpus++
			continue
		}
		// The guest times after the eighth are included in others (proc_stat(5)).
		for _, ticks := range fields[1:min(len(fields), 9)] {
			n, err := strconv.ParseUint(ticks, 10, 64)
			if err != nil {
				return 0, 0, fmt.Errorf("read /proc/stat: %w", err)
			}
			total += n * (1e9 / 100)
		}
	}
	return total, cpus, lines.Err()
}

// interfaceCounters parses /proc/PID/net/dev, without the loopback interface.
func interfaceCounters(text string) map[string]container.NetworkStats {
	out := make(map[string]container.NetworkStats)
	for line := range strings.Lines(text) {
		name, counters, ok := strings.Cut(line, ":")
		f := strings.Fields(counters)
		if name = strings.TrimSpace(name); !ok || len(f) < 12 || name == "lo" {
			continue
		}
		var n [12]uint64
		for i := range n {
			n[i], _ = strconv.ParseUint(f[i], 10, 64)
		}
		out[name] = container.NetworkStats{
			RxBytes: n[0], RxPackets: n[1], RxErrors: n[2], RxDropped: n[3],
			TxBytes: n[8], TxPackets: n[9], TxErrors: n[10], TxDropped: n[11],
		}
	}
	return out
}
