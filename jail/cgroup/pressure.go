// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"satld/internal/host/cpuwait"
)

// CPUWait samples the cgroups of a container. It needs cgroup v2, if only beside v1, and Linux 5.13 with
// pressure stall information (Documentation/accounting/psi.rst).
func CPUWait(groups []Group) (cpuwait.Sample, error) {
	i := slices.IndexFunc(groups, Group.V2)
	if i < 0 {
		return cpuwait.Sample{}, fmt.Errorf("read CPU pressure without cgroup v2: %w", errors.ErrUnsupported)
	}
	r := reader{dir: groups[i].Dir}
	s := cpuwait.Sample{At: time.Now(), Used: microseconds(r.table("cpu.stat")["usage_usec"])}
	for line := range strings.Lines(r.text("cpu.pressure")) {
		if _, total, ok := strings.Cut(line, " total="); ok && strings.HasPrefix(line, "full ") {
			s.Waited = microseconds(number(strings.TrimSpace(total)))
		}
	}
	return s, r.err
}

func microseconds(n uint64) time.Duration {
	return time.Duration(n) * time.Microsecond //nolint:gosec // only differences count
}
