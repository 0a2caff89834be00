// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/model/resources"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// limitRules returns the rctl(8) rules for a container's limits. As in Docker, a process that
// exceeds the memory limit is killed. The action "deny" would only page it out. pcpu is in
// percent of one CPU.
func limitRules(name string, l resources.Limits) (rules []string) {
	add := func(resource, action string, amount int64) {
		rules = append(rules, fmt.Sprintf("jail:%s:%s:%s=%d", name, resource, action, amount))
	}
	if l.MemoryBytes > 0 {
		add("memoryuse", "sigkill", l.MemoryBytes)
		add("memoryuse", "log", l.MemoryBytes) // tells the shim why a process was killed
	}
	switch {
	case l.NanoCPUs > 0:
		add("pcpu", "deny", max(1, l.NanoCPUs/1e7))
	case l.CPUQuota > 0:
		add("pcpu", "deny", max(1, l.CPUQuota*100/int64(cmp.Or(l.CPUPeriod, oci.DefaultPeriod))))
	}
	if l.Pids > 0 {
		add("maxproc", "deny", l.Pids)
	}
	return rules
}

// checkJailLimits returns an error for limits that neither rctl(8) nor cpuset(1) has.
func checkJailLimits(l resources.Limits) error {
	asked := map[string]bool{
		"memory reservations": l.MemoryReservation != 0, "swap limits": l.MemorySwap != 0 && l.MemorySwap != -1,
		"memory swappiness": l.Swappiness != nil, "disabling the out-of-memory killer": l.OOMKillDisable,
		"CPU shares": l.CPUShares != 0, "CPU real-time limits": l.RealtimePeriod != 0 || l.RealtimeRuntime != 0,
		"memory node sets (cpuset-mems)": l.MemoryNodes != "", "block I/O limits": oci.LimitsBlockIO(l.BlockIO),
	}
	return refuseInJails(asked)
}

// refuseInJails returns an error for the first feature that is asked for.
func refuseInJails(asked map[string]bool) error {
	for _, what := range slices.Sorted(maps.Keys(asked)) {
		if asked[what] {
			return fault.NotSupported("%s: not supported for jails", what)
		}
	}
	return nil
}

// setCPUs restricts a jail to a set of CPUs, unless that is empty.
func (t tool) setCPUs(ctx context.Context, name, cpus string) error {
	if cpus == "" {
		return nil
	}
	jid, err := jailID(ctx, name)
	if err != nil {
		return err
	}
	_, err = t(ctx, "cpuset", "-l", cpus, "-j", strconv.Itoa(jid))
	return err
}

// HasLimits reports whether rctl(4) is available and enabled.
func HasLimits(ctx context.Context) bool {
	enabled, err := bsdsys.Host.Number(ctx, "kern.racct.enable")
	return err == nil && enabled == 1
}

func (t tool) addLimits(ctx context.Context, rules []string) error {
	for _, rule := range rules {
		if _, err := t(ctx, "rctl", "-a", rule); err != nil {
			return err
		}
	}
	return nil
}

// errNoRules is a message of rctl(8).
const errNoRules command.Message = "No such process"

// removeLimits removes all rules of a jail. The kernel keeps them after its end.
func (t tool) removeLimits(ctx context.Context, name string) error {
	if _, err := t(ctx, "rctl", "-r", "jail:"+name); !errors.Is(err, errNoRules) {
		return err
	}
	return nil
}
