// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/api/internal/httpx"
	"satld/internal/host/platform"
	"satld/jail/cgroup"
)

// fullSupport is a kernel that can limit everything, on a machine with CPUs 0 and 1.
var fullSupport = cgroup.Support{
	Memory: true, Swap: true, MemoryReservation: true, Swappiness: true, OOMKillDisable: true,
	CPUShares: true, CPUQuota: true, CPURealtime: true, CPUSet: true,
	BlockIOWeight: true, BlockIOWeightDevice: true, BlockIOThrottle: true, Pids: true, CPUs: "0-1", MemoryNodes: "0",
}

func mustJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestAdmitLimits(t *testing.T) {
	if platform.OS != "linux" {
		t.Skip("SKIPPED: limits of Linux")
	}
	for _, c := range []struct {
		limits, err, warning string // parts of Docker's texts
	}{
		{`"Memory":6291456,"MemorySwap":6291456,"MemoryReservation":6291456,"MemorySwappiness":0,"OomKillDisable":true,"PidsLimit":9`, "", ""},
		{`"CpuShares":2,"CpuPeriod":1000,"CpuQuota":1000,"CpusetCpus":"0,1","CpusetMems":"0","CpuRealtimePeriod":1000,"CpuRealtimeRuntime":500`, "", ""},
		{`"NanoCpus":500000000,"BlkioWeight":10,"BlkioWeightDevice":[{"Path":"/dev/sda","Weight":10}],"BlkioDeviceReadBps":[{"Path":"/dev/sda","Rate":1}]`, "", ""},
		{`"MemorySwappiness":-1,"CpuQuota":-1,"MemorySwap":-1`, "", ""},
		{`"Memory":-1`, "Minimum memory limit allowed is 6MB", ""},
		{`"Memory":6291455`, "Minimum memory limit allowed is 6MB", ""},
		{`"Memory":20000000,"MemorySwap":10000000`, "Minimum memoryswap limit should be larger than memory limit, see usage", ""},
		{`"MemorySwap":10000000`, "You should always set the Memory limit when using Memoryswap limit, see usage", ""},
		{`"MemorySwappiness":101`, "Invalid value: 101, valid memory swappiness range is 0-100", ""},
		{`"MemoryReservation":1000`, "Minimum memory reservation allowed is 6MB", ""},
		{`"Memory":20000000,"MemoryReservation":30000000`, "Minimum memory limit can not be less than memory reservation limit, see usage", ""},
		{`"KernelMemory":1000`, "Minimum kernel memory limit allowed is 6MB", ""},
		{`"KernelMemory":20000000`, "", "Your kernel does not support kernel memory limit"},
		{`"OomKillDisable":true`, "", "OOM killer is disabled for the container, but no memory limit is set"},
		{fmt.Sprintf(`"NanoCpus":%d`, int64(runtime.NumCPU())*1e9+1), "range of CPUs is from 0.01 to", ""},
		{`"NanoCpus":1,"CpuPeriod":1000`, "Nano CPUs and CPU Period cannot both be set", ""},
		{`"NanoCpus":1,"CpuQuota":1000`, "Nano CPUs and CPU Quota cannot both be set", ""},
		{`"CpuPeriod":5`, "CPU cfs period can not be less than 1ms", ""},
		{`"CpuQuota":5`, "CPU cfs quota can not be less than 1ms", ""},
		{`"CpuShares":1`, "the minimum allowed cpu-shares is 2", ""},
		{`"CpuPercent":5`, "", "does not support CPU percent"},
		{`"CpuCount":5`, "", "does not support a CPU count"},
		{`"CpusetCpus":"2"`, "Requested CPUs are not available - requested 2, available: 0-1", ""},
		{`"CpusetCpus":"x"`, "Invalid value x for cpuset cpus: invalid format: x", ""},
		{`"CpusetMems":"1"`, "Requested memory nodes are not available - requested 1, available: 0", ""},
		{`"BlkioWeight":5`, "Range of blkio weight is from 10 to 1000", ""},
		{`"BlkioDeviceReadBps":[null]`, "no path", ""},
		{`"IOMaximumIOps":5`, "Invalid QoS settings", ""},
	} {
		var r container.Resources
		if err := json.Unmarshal([]byte("{"+c.limits+"}"), &r); err != nil {
			t.Fatal(c.limits, err)
		}
		warnings, err := admitLimits(&r, fullSupport, false)
		if c.err == "" && err != nil || c.err != "" && (httpx.Status(err) != 400 || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: error %v, want %q", c.limits, err, c.err)
		}
		if all := strings.Join(warnings, "\n"); !strings.Contains(all, c.warning) || (all == "") != (c.warning == "") {
			t.Errorf("%s: warnings %q, want %q", c.limits, all, c.warning)
		}
	}
}

// Limits that the kernel cannot enforce are dropped, with a warning for each.
func TestAdmitLimitsOfOldKernel(t *testing.T) {
	if platform.OS != "linux" {
		t.Skip("SKIPPED: limits of Linux")
	}
	r := container.Resources{Memory: 20e6, MemoryReservation: 10e6, CPUShares: 5, CPUQuota: 5000, CpusetCpus: "0", BlkioWeight: 50}
	yes, pids, swappiness := true, int64(5), int64(7)
	r.OomKillDisable, r.PidsLimit, r.MemorySwappiness = &yes, &pids, &swappiness
	warnings, err := admitLimits(&r, cgroup.Support{}, false)
	if err != nil || len(warnings) != 9 {
		t.Errorf("%q, %v, want 9 warnings", warnings, err)
	}
	if left, _ := json.Marshal(r); string(left) != mustJSON(t, container.Resources{}) {
		t.Errorf("left over: %s", left)
	}
	r = container.Resources{Memory: 20e6}
	if warnings, err = admitLimits(&r, cgroup.Support{Memory: true}, false); err != nil || len(warnings) != 1 || r.MemorySwap != -1 || r.Memory != 20e6 {
		t.Errorf("without swap accounting: %q, %v, %+v", warnings, err, r)
	}
}

// Inspect shows the -1 that clients send for the default swappiness, whatever the kernel supports.
func TestDefaultSwappinessIsKept(t *testing.T) {
	unset, support := int64(-1), fullSupport
	support.Swappiness = false
	r := container.Resources{MemorySwappiness: &unset}
	if warnings, err := admitLimits(&r, support, false); err != nil || len(warnings) > 0 || r.MemorySwappiness == nil {
		t.Errorf("swappiness %v, warnings %q, error %v", r.MemorySwappiness, warnings, err)
	}
}
