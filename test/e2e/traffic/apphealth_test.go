// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// An application whose status file is unhealthy on one of two nodes is reported, and with a label loses its traffic there.
func TestTrafficFollowsTheApplication(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, dirs := s.Nodes[0], []string{harness.ControlDir(t), harness.ControlDir(t)}
	says := func(node int, state string) {
		harness.WriteFile(t, filepath.Join(dirs[node], "state"), fmt.Sprintf("%s\n%d\n", state, time.Now().Unix()))
	}
	states := []string{"healthy", "healthy"}
	await := func(what string, ok func() bool) {
		t.Helper()
		harness.Eventually(t, time.Minute, what, func() bool {
			for node, state := range states {
				says(node, state)
			}
			return ok()
		})
	}
	text := "services:\n  web: {image: 'app:1', ports: ['8080:80'], stop_grace_period: 1s, deploy: {mode: global}}\n"
	for i, dir := range dirs {
		says(i, "healthy")
		text += fmt.Sprintf("  batch%d: {image: 'app:1', stop_grace_period: 1s, volumes: ['%s:/ctl:ro'], labels: {satl.app.health.file: /ctl/state},"+
			" deploy: {placement: {constraints: [node.id==%s]}}}\n", i, dir, harness.Node(t, s.Nodes[i]))
	}
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, text)
	manager.ExpectSatl(0, "serving", "stack deploy --detach=false -c "+file+" shop")
	web := []string{manager.Docker("ps", "-q", "--filter", "name=shop_web"), s.Nodes[1].Docker("ps", "-q", "--filter", "name=shop_web")}
	answer := func(tasks ...string) func() bool {
		return func() bool {
			for node := range s.Nodes {
				seen := s.CountAnswers(s.Addr(node)+":8080", 12)
				for _, task := range tasks {
					if seen[task] == 0 || len(seen) != len(tasks) {
						return false
					}
				}
			}
			return true
		}
	}
	prints := func(code int, text string, args ...string) func() bool {
		return func() bool {
			out, got := manager.Satl(args...)
			return got == code && strings.Contains(out, text)
		}
	}
	await("the worker has read its file", func() bool {
		out, _ := s.Nodes[1].Satl("apps")
		return strings.Contains(out, "the status file says healthy")
	})

	states[1] = "unhealthy"
	await("the status reports the file", prints(1, "line 1 says unhealthy", "status"))
	await("without the label, both tasks answer", answer(web...))

	manager.Docker("service", "update", "-d", "--label-add", "satl.traffic.app-health=true", "shop_web")
	await("both nodes avoid the worker", answer(web[0]))
	await("satl health says why", prints(1, "application is unhealthy on its node", "health", "shop_web"))
	await("the service has a note", prints(0, "traffic prefers other nodes", "status", "shop_web"))

	states[0] = "unhealthy"
	await("the port fails open", answer(web...))
	states[1] = "healthy"
	await("both nodes avoid the manager", answer(web[1]))
	states[0] = "healthy"
	await("both tasks answer again", answer(web...))
	await("the status is green", prints(0, "", "status"))

	manager.Refused("needs a published port", "service", "update", "-d", "--label-add", "satl.traffic.app-health=true", "shop_batch0")
}
