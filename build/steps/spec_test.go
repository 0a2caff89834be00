// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"net"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/solver/pb"
	kitnetwork "github.com/moby/buildkit/util/network"

	"satld/internal/model/resources"
	"satld/jail"
	"satld/network"
)

func TestFill(t *testing.T) {
	s := jail.Spec{Rootfs: t.TempDir()}
	err := fill(&s, executor.ProcessInfo{Meta: executor.Meta{
		Args: []string{"x"}, User: "me", Cwd: "/d", Ulimit: []*pb.Ulimit{{Name: "nofile", Soft: 1, Hard: 2}}, CgroupParent: "/p",
	}})
	if err != nil {
		t.Fatal(err)
	}
	if s.Args[0] != "x" || s.User != "me" || s.Cwd != "/d" || s.Hostname != hostname || s.CgroupParent != "/p" || s.OpenStdin || s.Privileged ||
		!reflect.DeepEqual(s.Ulimits, []jail.Ulimit{{Name: "nofile", Soft: 1, Hard: 2}}) {
		t.Errorf("spec %+v", s)
	}
	if err := fill(&s, executor.ProcessInfo{Meta: executor.Meta{CDIDevices: []*pb.CDIDevice{{}}}}); err == nil {
		t.Error("devices are accepted")
	}
	if err := fill(&s, executor.ProcessInfo{Meta: executor.Meta{Proxy: &kitnetwork.ProxyConfig{}}}); err == nil {
		t.Error("a proxy is accepted")
	}
	err = fill(&s, executor.ProcessInfo{Meta: executor.Meta{LinuxResources: &pb.LinuxResources{
		Memory: 1, MemorySwap: 2, CpuShares: 3, CpuPeriod: 4, CpuQuota: 5, CpusetCpus: "6", CpusetMems: "7",
	}}})
	want := resources.Limits{MemoryBytes: 1, MemorySwap: 2, CPUShares: 3, CPUPeriod: 4, CPUQuota: 5, CPUs: "6", MemoryNodes: "7"}
	if err != nil || !reflect.DeepEqual(s.Limits, want) {
		t.Errorf("limits %+v, %v", s.Limits, err)
	}
}

func TestHosts(t *testing.T) {
	at := []network.Attachment{{Addr: netip.MustParsePrefix("10.1.0.5/16")}}
	got := hosts(jail.Spec{Hostname: "h"}, []executor.HostIP{{Host: "x", IP: net.IPv4(1, 2, 3, 4)}}, at)
	if !strings.HasSuffix(got, "\n1.2.3.4\tx\n10.1.0.5\th\n") {
		t.Errorf("hosts file %q", got)
	}
}

func TestExitError(t *testing.T) {
	for _, c := range []struct {
		code   int
		valid  []int
		failed bool
	}{{0, nil, false}, {1, nil, true}, {1, []int{1, 2}, false}, {0, []int{1}, true}} {
		if err := exitError(c.code, c.valid); (err != nil) != c.failed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
