// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/host/bsdsys"
	"satld/internal/model/resources"
	"satld/internal/util/fault"
)

// clockStart is when this program started.
var clockStart = time.Now()

// Usage implements oci.Host. rctl(8) has no totals of block I/O.
func (h *freebsdHost) Usage(ctx context.Context, id string, _ int) (container.StatsResponse, error) {
	var s container.StatsResponse
	if !h.limits {
		return s, fault.NotSupported("the usage of resources is not counted, because kern.racct.enable is not 1: " +
			"put kern.racct.enable=1 into /boot/loader.conf and reboot")
	}
	accounts, err := bsdsys.Host.Accounts(ctx, id)
	if err != nil {
		return s, err
	}
	used := parseUsage(accounts)
	clock, err := h.clocks.read(ctx, id, time.Duration(used["cputime"])*time.Second)
	if err != nil {
		return s, err
	}
	s.CPUStats.CPUUsage.TotalUsage = uint64(clock.used)
	s.CPUStats.OnlineCPUs = uint32(runtime.NumCPU())
	s.CPUStats.SystemUsage = uint64(clock.at.Sub(clockStart)) * uint64(s.CPUStats.OnlineCPUs)
	s.MemoryStats.Usage = used["memoryuse"]
	s.PidsStats.Current = used["maxproc"]
	if !resources.WantsNetworks(ctx) {
		return s, nil
	}
	config, err := h.dir.Bundle(id)
	if err != nil || config.Annotations[vnetAnnotation] == "" { // netstat would show the host's counters
		return s, err
	}
	out, err := h.tool(ctx, "netstat", "-j", id, "-ibn", "--libxo", "json")
	if err != nil {
		return s, err
	}
	s.Networks, err = parseInterfaces(out)
	return s, err
}

// parseUsage parses accounts of the form NAME=NUMBER.
func parseUsage(accounts []string) map[string]uint64 {
	out := make(map[string]uint64)
	for _, account := range accounts {
		if name, value, ok := strings.Cut(account, "="); ok {
			if n, err := strconv.ParseUint(value, 10, 64); err == nil {
				out[name] = n
			}
		}
	}
	return out
}

// parseInterfaces parses the output of `netstat -ibn --libxo json`. Only the entries of the link
// layer have complete counters.
func parseInterfaces(out []byte) (map[string]container.NetworkStats, error) {
	var table struct {
		Statistics struct {
			Interface []struct {
				Name, Network   string
				ReceivedBytes   uint64 `json:"received-bytes"`
				ReceivedPackets uint64 `json:"received-packets"`
				ReceivedErrors  uint64 `json:"received-errors"`
				Dropped         uint64 `json:"dropped-packets"`
				SentBytes       uint64 `json:"sent-bytes"`
				SentPackets     uint64 `json:"sent-packets"`
				SendErrors      uint64 `json:"send-errors"`
			}
		}
	}
	if err := json.Unmarshal(out, &table); err != nil {
		return nil, fmt.Errorf("netstat -i: %w", err)
	}
	counters := make(map[string]container.NetworkStats)
	for _, i := range table.Statistics.Interface {
		if !strings.HasPrefix(i.Network, "<Link") || strings.HasPrefix(i.Name, "lo") {
			continue
		}
		counters[i.Name] = container.NetworkStats{
			RxBytes: i.ReceivedBytes, RxPackets: i.ReceivedPackets, RxErrors: i.ReceivedErrors, RxDropped: i.Dropped,
			TxBytes: i.SentBytes, TxPackets: i.SentPackets, TxErrors: i.SendErrors,
		}
	}
	return counters, nil
}

// Update implements oci.Host.
func (h *freebsdHost) Update(ctx context.Context, id string, l resources.Limits) error {
	if err := checkJailLimits(l); err != nil {
		return err
	}
	if h.limits {
		rec, _, err := h.records.read(id)
		if err != nil {
			return err
		}
		rec.Limits = true
		if err := h.records.write(id, rec); err != nil {
			return err
		}
		if err := h.tool.removeLimits(ctx, id); err != nil {
			return err
		}
		if err := h.tool.addLimits(ctx, limitRules(id, l)); err != nil {
			return err
		}
	}
	return h.tool.setCPUs(ctx, id, l.CPUs)
}
