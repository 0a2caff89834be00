// SPDX-License-Identifier: BSD-2-Clause

package daemontest

import (
	"fmt"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

// Now is far from the client's clock.
var Now = time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)

// Down returns the diagnosis of a service that has been down for 35 seconds.
func Down(name string, p satl.Problem) satl.Diagnosis {
	return satl.Diagnosis{ID: name, Name: name, State: satl.Down, Since: Now.Add(-35 * time.Second), Desired: 1, Summary: p.Cause, Problem: &p}
}

// StatusOf returns the status of one node with the given services and some healthy ones.
func StatusOf(healthy int, services ...satl.Diagnosis) satl.Status {
	for i := range healthy {
		services = append(services, satl.Diagnosis{Name: fmt.Sprint("shop_web", i), State: satl.Healthy, Serving: 2, Desired: 2})
	}
	return satl.Status{At: Now, Services: services, Nodes: []satl.NodeStatus{{State: swarm.NodeStateReady, Availability: swarm.NodeAvailabilityActive}}}
}

// Crash is the problem of a task that keeps exiting.
var Crash = satl.Problem{
	Kind: satl.Exits, Cause: "crashes with exit code 3", Evidence: []string{"restarts in 4s"}, Console: []string{"booting", "no DATABASE_URL", ""}, LastWords: "no DATABASE_URL",
	Advice: "Read its last log lines.", Task: "api.1", TaskID: "t1", Node: "vm", At: Now.Add(-3 * time.Minute),
}
