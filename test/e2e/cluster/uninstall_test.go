// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A worker's task gets its own stop signal, and time to act on it, however its node is taken out of service.
func TestUninstallStopsTasksGracefully(t *testing.T) {
	harness.Parallel(t)
	for name, steps := range map[string]struct{ leave, cleanup bool }{
		"leave":   {leave: true},
		"cleanup": {cleanup: true},
		"both":    {leave: true, cleanup: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := harness.NewSite(t, 2)
			s.Join(1, "worker")
			manager, worker, dir := s.Nodes[0], s.Nodes[1], t.TempDir()
			await := func(file string) {
				t.Helper()
				harness.Eventually(t, time.Minute, "the task has "+file, func() bool {
					_, err := os.Stat(filepath.Join(dir, file))
					return err == nil
				})
			}
			manager.Docker("service", "create", "-d", "--name", "db", "--no-resolve-image", "--no-healthcheck", "-p", "8080:80",
				"--constraint", "node.role==worker", "--mount", "type=bind,src="+dir+",dst=/data", "--stop-signal", "USR2", "--stop-grace-period", "1m",
				"app:1", "sh", "-c", "trap 'sleep 1; touch /data/saved; exit' USR2; touch /data/started; sleep 1000 & wait")
			await("started")
			harness.Eventually(t, time.Minute, "the task runs", func() bool { return len(manager.Running("db")) == 1 })
			if steps.leave {
				worker.Docker("swarm", "leave")
			}
			if steps.cleanup {
				worker.Term()
				argv := append(worker.InNamespace(worker.Program(), "cleanup"), worker.Flags()...)
				if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
					t.Fatalf("cleanup: %v\n%s", err, out)
				}
			}
			await("saved")
		})
	}
}
