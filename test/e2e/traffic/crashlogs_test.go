// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"regexp"
	"strings"
	"time"

	"satld/test/e2e/internal/harness"
)

// checkCrashLoop checks logs and events of tasks on all nodes that run out of memory at once, and are
// deleted as soon as they are replaced. It follows the logs at the manager from.
func checkCrashLoop(s *harness.Site, from *harness.Daemon) {
	const each = 2 // tasks of a node
	limit, crash, want := "0", "exit 1", "create start die destroy "
	if harness.OnLinux(s.T, "a node that is a jail may not set limits") {
		limit, crash, want = "32M", "exec tail /dev/zero", "create start oom die destroy "
	}
	from.Docker("swarm", "update", "--task-history-limit", "1")
	from.Docker("service", "create", "-d", "--no-resolve-image", "--name", "loop", "--mode", "global", "--restart-delay", "0s", "--limit-memory", limit,
		"--env", "N={{.Node.ID}}", "--env", "T={{.Task.ID}}", "app:1", "sh", "-c", "echo $T 1; echo $T 2; printf \"$T 3 $N\"; "+crash)
	logs, stop := from.Background("docker", "service", "logs", "--follow", "--tail", "1", "loop")
	for _, d := range s.Nodes {
		node := d.Docker("info", "--format", "{{.Swarm.NodeID}}")
		harness.Eventually(s.T, 30*time.Second, "logs of each node arrive", func() bool { return strings.Contains(logs.String(), " 3 "+node+"\n") })
	}
	since := time.Now()
	for _, d := range s.Nodes {
		var ended map[string]string // the events of tasks that were created since then
		harness.Eventually(s.T, 60*time.Second, "tasks are replaced", func() bool {
			actions := map[string]string{}
			ended = map[string]string{}
			for _, e := range d.Events(since, `{"label":["com.docker.swarm.service.name=loop"]}`) {
				id := e.Actor.Attributes["com.docker.swarm.task.id"]
				if actions[id] += string(e.Action) + " "; strings.HasPrefix(actions[id], "create ") && e.Action == "destroy" {
					ended[id] = actions[id]
				}
			}
			return len(ended) >= each
		})
		for id, actions := range ended {
			if actions != want {
				s.T.Errorf("events of task %s: %s", id, actions)
			}
			lines := regexp.MustCompile(`(?m)^loop\.\S+ +\| ` + id + ` (\d)( \w+)?$`)
			harness.Eventually(s.T, 30*time.Second, "the lines of task "+id+" arrive once and in order", func() bool {
				got := ""
				for _, m := range lines.FindAllStringSubmatch(logs.String(), -1) {
					got += m[1]
				}
				return got == "123"
			})
		}
	}
	stop()
	from.Docker("service", "rm", "loop")
}
