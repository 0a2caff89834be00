// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"satld/test/fieldcase"
)

// servingRow says which tasks of a service get connections. Tasks are numbered
// from 1.
type servingRow struct {
	// Tasks has each task's state: starting, serving, unhealthy, withdrawn (by an
	// operator, or because it is draining) or ended.
	Tasks    []string `yaml:"tasks"`
	FailOpen bool     `yaml:"fail-open"` // satl.traffic.fail-open
	NotReady bool     `yaml:"not-ready"` // satl.dns.not-ready
	// Pool has the tasks that the published port and the name SERVICE lead to.
	Pool []int `yaml:"pool"`
	// ServiceName has those that the name SERVICE leads to, if it differs.
	ServiceName []int `yaml:"service-name"`
	// TasksName has those that the name tasks.SERVICE leads to, if it differs.
	TasksName []int `yaml:"tasks-name"`
}

func TestServing(t *testing.T) {
	fieldcase.Run(t, "serving", func(t *testing.T, row servingRow) {
		done, cancel := context.WithCancel(t.Context())
		cancel() // without Run, Withdraw would wait
		tab := New(Config{})
		for i, state := range row.Tasks {
			b := task(byte(i + 1))
			b.FailOpen, b.NotReadyNames = row.FailOpen, row.NotReady
			switch state {
			case "starting":
			case "serving", "withdrawn":
				b.Serving = true
			case "unhealthy":
				b.Unhealthy = true
			case "ended":
				b.Serving, b.Process = true, false
			default:
				t.Fatalf("unknown state %q", state)
			}
			must(t, tab.Put(t.Context(), b))
			if state == "withdrawn" {
				_ = tab.Withdraw(done, b.ContainerID)
			}
		}
		serviceName := row.ServiceName
		if serviceName == nil {
			serviceName = row.Pool
		}
		tasksName := row.TasksName
		if tasksName == nil {
			tasksName = row.Pool
		}
		got, exists := inPool(tab.Backends(), "tcp", 8080)
		var want []string
		for _, n := range row.Pool {
			want = append(want, netip.AddrPortFrom(addr(byte(n)), 80).String())
		}
		if !exists || !slices.Equal(got, want) {
			t.Errorf("the pool has %v (exists: %t), want %v", got, exists, want)
		}
		for name, numbers := range map[string][]int{"web": serviceName, "tasks.web": tasksName} {
			var want []netip.Addr
			for _, n := range numbers {
				want = append(want, addr(byte(n)))
			}
			if got, known := tab.Lookup(netip.Addr{}, name); !known || !slices.Equal(got, want) {
				t.Errorf("%s is %v (known: %t), want %v", name, got, known, want)
			}
		}
	})
}
