// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"errors"
	"os"
	"testing"
	"time"

	"satld/test/loadgen"
	"satld/test/testutil"
)

// nginx loses no request in an update, whether it resolves the service's name once or again and
// again. When a task turns unhealthy, no request hangs, and when one crashes, nginx finds another.
func TestBehindNginx(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	archive, err := nginxImage()
	skipWithoutPackages(t, err)
	f := newFrontedSite(s, "--health-interval", "500ms", "--health-timeout", "10s", "--health-start-period", "1m",
		"--update-monitor", "1s", "--update-parallelism", "0", "--restart-delay", "1s")
	f.startNginx(archive)
	f.addPortClients("nginx resolving once", nginxOncePort, nginxOnceKeepAlivePort)
	f.addPortClients("nginx with a resolver", nginxResolverPort, nginxResolverPort)
	load := loadgen.Config{Rate: 20, Timeout: testutil.Scaled(5 * time.Second)}
	awaitServing := func(tasks []task) {
		t.Helper()
		eventually(t, 30*time.Second, "nginx reaches all tasks", func() bool { return f.reachesAll(tasks) })
	}

	var tasks []task
	for i, r := range f.underLoad(load, func() { tasks = f.update(); awaitServing(tasks) }) {
		if len(r.Failures) > 0 || len(r.Bodies) <= webReplicas {
			t.Errorf("update, %s: %s", f.clients[i], r)
		}
	}

	for i, r := range f.underLoad(load, func() {
		f.nodes[0].makeUnhealthy(taskHostname(tasks[0]))
		awaitServing(f.awaitSuccessors(tasks[0]))
	}) {
		t.Logf("unhealthy task, %s: %s", f.clients[i], r)
		for _, failure := range r.Failures {
			if errors.Is(failure.Err, os.ErrDeadlineExceeded) {
				t.Errorf("unhealthy task, %s: a request hangs: %s", f.clients[i], r)
				break
			}
		}
	}

	// A crash fails the requests in progress, and nginx then avoids their addresses for 10 s.
	slow := loadgen.Config{Path: "/slow?for=1s", Rate: load.Rate, Timeout: load.Timeout}
	for i, r := range f.underLoad(slow, func() {
		// When one more request has ended, those of the load are in progress on all tasks.
		if r := f.clients[0].run(t.Context(), loadgen.Config{Path: slow.Path, Rate: load.Rate, Most: 1, Timeout: load.Timeout}); len(r.Failures) > 0 {
			t.Errorf("before the crash: %s", r)
		}
		f.crashTask()
	}) {
		if len(r.Failures) > 0 {
			t.Errorf("crash, %s: %s", f.clients[i], r)
		}
	}
}
