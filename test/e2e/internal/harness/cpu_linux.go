// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"satld/test/nettest"
)

// CPU is a cgroup that stands for the processors of a machine.
type CPU struct {
	nodeGroup
	quotaFile string
	unlimited string // the content of that file without a limit
}

// NewCPU returns a CPU without a limit. Call it before the daemon is created, so that it is removed afterwards.
func NewCPU(t *testing.T) CPU {
	t.Helper()
	RequireTools(t)
	root, c := "/sys/fs/cgroup/cpu", CPU{quotaFile: "cpu.cfs_quota_us", unlimited: "-1"}
	periodFile, second := "cpu.cfs_period_us", "1000000"
	if _, err := os.Stat(filepath.Join(root, c.quotaFile)); err != nil { // cgroup v2
		root, c = "/sys/fs/cgroup", CPU{quotaFile: "cpu.max", unlimited: "max"}
		periodFile, second = "cpu.max", "max 1000000"
	}
	c.nodeGroup = newNodeGroup(t, root)
	WriteFile(t, filepath.Join(c.dir, periodFile), second)
	nettest.Must(t, os.Mkdir(c.daemonDir(), 0o755))
	return c
}

// Limit gives all processes together so much CPU time in each second, until lift is called.
func (c CPU) Limit(t *testing.T, quota time.Duration) (lift func()) {
	t.Helper()
	file := filepath.Join(c.dir, c.quotaFile)
	WriteFile(t, file, fmt.Sprint(quota.Microseconds()))
	return func() { WriteFile(t, file, c.unlimited) }
}
