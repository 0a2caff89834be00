// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: its image is made of Debian's packages.

package traffic

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// nginx loses no request in an update, whether it resolves the service's name once or again and
// again. When a task turns unhealthy, no request hangs, and when one crashes, nginx finds another.
func TestBehindNginx(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	f := newFrontedSite(s, "--health-interval", "500ms", "--health-timeout", "10s", "--health-start-period", "1m",
		"--update-monitor", "1s", "--update-parallelism", "0", "--restart-delay", "1s")
	startNginx(f, archive)
	addPortClients(f, "nginx resolving once", nginxOncePort, nginxOnceKeepAlivePort)
	addPortClients(f, "nginx with a resolver", nginxResolverPort, nginxResolverPort)
	load := loadgen.Config{Rate: 20, Timeout: testutil.Scaled(5 * time.Second)}
	awaitServing := func(tasks []harness.Task) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, "nginx reaches all tasks", func() bool { return reachesAll(f, tasks) })
	}

	var tasks []harness.Task
	for i, r := range f.UnderLoad(load, func() { tasks = update(f); awaitServing(tasks) }) {
		if len(r.Failures) > 0 || len(r.Bodies) <= harness.WebReplicas {
			t.Errorf("update, %s: %s", f.Clients[i], r)
		}
	}

	for i, r := range f.UnderLoad(load, func() {
		f.Nodes[0].MakeUnhealthy(harness.TaskHostname(tasks[0]))
		awaitServing(awaitSuccessors(f, tasks[0]))
	}) {
		t.Logf("unhealthy task, %s: %s", f.Clients[i], r)
		for _, failure := range r.Failures {
			if errors.Is(failure.Err, os.ErrDeadlineExceeded) {
				t.Errorf("unhealthy task, %s: a request hangs: %s", f.Clients[i], r)
				break
			}
		}
	}

	// A crash fails the requests in progress, and nginx then avoids their addresses for 10 s.
	slow := loadgen.Config{Path: "/slow?for=1s", Rate: load.Rate, Timeout: load.Timeout}
	for i, r := range f.UnderLoad(slow, func() {
		// When one more request has ended, those of the load are in progress on all tasks.
		if r := f.Clients[0].Run(t.Context(), loadgen.Config{Path: slow.Path, Rate: load.Rate, Most: 1, Timeout: load.Timeout}); len(r.Failures) > 0 {
			t.Errorf("before the crash: %s", r)
		}
		crashed := awaitTasks(f, harness.WebReplicas)[0]
		locate(f, crashed).signal(syscall.SIGKILL)
		awaitSuccessors(f, crashed)
	}) {
		if len(r.Failures) > 0 {
			t.Errorf("crash, %s: %s", f.Clients[i], r)
		}
	}
}
