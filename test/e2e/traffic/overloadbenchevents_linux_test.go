// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"syscall"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
)

// overloadEvent is what happens to each contender. It begins together with the load.
type overloadEvent func(*overloadRun)

func after(wait time.Duration, event overloadEvent) overloadEvent {
	return func(r *overloadRun) {
		time.Sleep(wait)
		event(r)
	}
}

// inTasks runs a line of shell in n of the first tasks. Their successors are not affected.
func inTasks(n int, line string) overloadEvent {
	return func(r *overloadRun) {
		for _, id := range r.containers[:n] {
			r.node.Docker("exec", id, "sh", "-c", line)
		}
	}
}

func killTask(r *overloadRun) {
	harness.Signal(r.site.T, r.node.PidOf(r.containers[0]), syscall.SIGKILL)
}

// release updates the service. The servers read the version from the variable RELEASE.
func release(version string) overloadEvent {
	return func(r *overloadRun) {
		if r.contender == inCompose {
			r.project.web.Environment["RELEASE"] = version
			r.up()
			return
		}
		for _, name := range r.services {
			r.node.Docker("service", "update", "-q", "-d", "--no-resolve-image", "--env-add=RELEASE="+version, name)
			if r.contender == behindHAProxy {
				r.await("the update of "+name+" has completed", func() bool {
					update := r.node.Service(name).UpdateStatus
					return update != nil && update.State == swarm.UpdateStateCompleted
				})
			}
		}
	}
}

// starve leaves the daemon and its tasks so much CPU time in each second. It needs ownNodes.
func starve(quota, lasts time.Duration) overloadEvent {
	return func(r *overloadRun) {
		lift := r.node.cpu.Limit(r.site.T, quota)
		time.Sleep(lasts)
		lift()
	}
}
