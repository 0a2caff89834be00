// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Images that exist only on a manager run on a worker: each kind, and the build that the service was created
// with, until it is updated.
func TestImagesReachNodes(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager, worker := s.Nodes[0], s.Nodes[1]
	build := func(text string) {
		t.Helper()
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN head -c 20000000 /dev/urandom >/ballast; echo "+text+" >/version\n")
		manager.Docker("build", "-q", "-t", "shop:1", dir)
	}
	// versions returns what the tasks of a service on the worker have in /version.
	versions := func(service string) (found []string) {
		for id := range strings.FieldsSeq(worker.Docker("ps", "-q", "--filter", "label=com.docker.swarm.service.name="+service)) {
			out, _, _ := worker.Try("exec", id, "cat", "/version") // fails if the task has just ended
			found = append(found, strings.TrimSpace(out))
		}
		return found
	}
	await := func(service string, want ...string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, "the worker runs "+strings.Join(want, ", "), func() bool { return slices.Equal(versions(service), want) })
	}
	create := func(name, image string, more ...string) {
		t.Helper()
		args := append([]string{"service", "create", "-d", "-q", "--name", name, "--constraint", "node.role==worker", "--stop-grace-period", "1s"}, more...)
		if out, stderr, err := manager.Try(append(args, image, "/app")...); err != nil || stderr != "" {
			t.Fatalf("%s: %v\n%s%s", name, err, out, stderr)
		}
	}

	build("first")
	create("shop", "shop:1", "--replicas", "3")
	await("shop", "first", "first", "first")
	if n := strings.Count(testutil.LogExcerpt(t, manager.Log.Name()), "copied image"); n > 1 {
		t.Errorf("three tasks of a node caused %d copies", n)
	}
	build("second")
	manager.Docker("service", "scale", "-d", "shop=4")
	await("shop", "first", "first", "first", "first")
	manager.Docker("service", "update", "-d", "-q", "--image", "shop:1", "--update-parallelism", "0", "--update-monitor", "200ms", "shop")
	await("shop", "second", "second", "second", "second")
	manager.Docker("service", "rm", "shop")

	// The same for images that were committed, imported and loaded, and for clients that resolve no image.
	manager.Docker("run", "--name", "changed", "app:1", "sh", "-c", "echo committed >/version")
	manager.Docker("commit", "changed", "committed:1")
	archive := filepath.Join(t.TempDir(), "image.tar")
	manager.Docker("export", "-o", archive, "changed")
	manager.Docker("import", "-c", "ENV PATH=/bin", archive, "imported:1")
	manager.Docker("rm", "changed")
	manager.Docker("save", "-o", archive, "shop:1")
	manager.Docker("rmi", "shop:1")
	manager.Docker("load", "-q", "-i", archive)
	create("committed", "committed:1", "--no-resolve-image") // which saves the wait for a registry
	create("imported", "imported:1", "--no-resolve-image")
	await("committed", "committed")
	await("imported", "committed")
	worker.Docker("system", "prune", "-af")
	create("loaded", "shop:1", "--no-resolve-image")
	await("loaded", "second")

	// The error names the nodes that were asked.
	manager.Docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", "lost", "--constraint", "node.role==worker", "--restart-condition", "none", "--replicas", "0", "imported:1", "/app")
	manager.Docker("service", "rm", "imported")
	harness.Eventually(t, 20*time.Second, "the worker's image is unused", func() bool {
		return worker.Docker("ps", "-aq", "--filter", "label=com.docker.swarm.service.name=imported") == ""
	})
	imported := manager.Docker("images", "-q", "imported:1")
	for _, n := range s.Nodes {
		n.Docker("image", "prune", "-af") // keeps the image of a service without tasks
		n.Docker("rmi", imported)
	}
	manager.Docker("service", "scale", "-d", "lost=1")
	failed := manager.AwaitTask(30*time.Second, "lost", "the task has failed", func(x harness.Task) bool { return x.Status.Err != "" })
	if !strings.Contains(failed.Status.Err, "no other node has the image: asked ") {
		t.Errorf("the error is %q", failed.Status.Err)
	}
}
