// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"testing"
	"time"
)

func TestAvailability(t *testing.T) {
	table := New(Config{Known: func(name string) []Backend {
		return map[string][]Backend{"idle": {{ServiceName: "Idle"}}, "alias": {{ServiceName: "db"}}}[name]
	}})
	check := func(except string, want Availability) {
		t.Helper()
		if got := table.Availability("DB", except); got != want {
			t.Errorf("besides %q: %+v, want %+v", except, got, want)
		}
	}
	here := Backend{ContainerID: "here", ServiceID: "1", ServiceName: "db", Serving: true, Process: true, FailOpen: true, Detection: time.Second}
	if err := table.Put(t.Context(), here); err != nil {
		t.Fatal(err)
	}
	table.Settled()
	check("", Availability{Local: 1, Detection: time.Second})
	there := here
	there.ContainerID, there.Detection = "there", time.Minute
	table.SetRemote([]Backend{there})
	check("here", Availability{Remote: 1, Detection: time.Minute, Complete: true})

	here.Serving, here.Unhealthy = false, true
	if err := table.Put(t.Context(), here); err != nil {
		t.Fatal(err)
	}
	if len(openServices(table)) != 1 {
		t.Error("a task that this node cannot reach keeps its service from failing open")
	}
	silent := there
	silent.LastResort = true
	table.SetRemote([]Backend{silent})
	check("here", Availability{Complete: true})
	table.SetRemote(nil)
	check("here", Availability{Complete: true})
	table.SetRemote([]Backend{there})
	table.takeChanges()
	returned := time.Now()
	if back := table.Availability("db", "").Back; back.IsZero() || back.After(returned) {
		t.Errorf("back at %v, want just before %v", back, returned)
	}
	for name, want := range map[string]bool{"db": true, "idle": true, "alias": false} {
		if table.HasService(name) != want {
			t.Errorf("service %s exists: %t", name, !want)
		}
	}
}
