// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: its registry needs Site.Serve, which listens in a network namespace.

package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// A deploy that exits with 0 has brought the new image of a reused tag to both nodes, however that image came.
func TestReusedTag(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2, "--insecure-registries", harness.SiteRegistry)
	s.Join(1, "worker")
	var refusal atomic.Int32
	content := testutil.PrivateRegistryHandler()
	s.Serve("tcp", harness.SiteRegistry, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _, loggedIn := r.BasicAuth(); loggedIn && refusal.Load() != 0 {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(int(refusal.Load()))
			return
		}
		content.ServeHTTP(w, r)
	}))
	const image, login = harness.SiteRegistry + "/web:latest", "login -u me -p secret " + harness.SiteRegistry
	manager, worker := s.Nodes[0], s.Nodes[1]
	file := filepath.Join(t.TempDir(), "compose.yaml")
	const text = `services: {web: {image: "` + image + `", stop_grace_period: 1s, deploy: {mode: global, update_config: {monitor: 1ms, parallelism: 2}}}}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	up, update := "compose -p shop -f "+file+" up", "service update -q shop_web --image "+image
	offline := up + " --resolve-image never"

	build := func(d *harness.Daemon, release string) {
		d.Docker("commit", "-c", "ENV RELEASE="+release, d.Docker("create", "app:1"), image)
	}
	push := func(release string) { // as a pipeline does, so that no node has the image
		build(worker, release)
		worker.Docker("push", image)
		worker.Docker("rmi", image)
	}
	expect := func(line string, code int, says, release string) {
		t.Helper()
		manager.ExpectSatl(code, says, line)
		for i, d := range s.Nodes {
			newest := strings.Fields(d.Docker("ps", "-q"))[0]
			if c, _ := d.FindContainer(newest); !slices.Contains(c.Config.Env, "RELEASE="+release) {
				t.Fatalf("after satl %s, node %d runs %v, want the release %s", line, i, c.Config.Env, release)
			}
		}
	}

	build(manager, "built")
	expect(up, 0, "serving", "built")
	build(manager, "rebuilt")
	expect(offline, 0, "serving", "rebuilt")
	expect(up, 0, "unchanged", "rebuilt")
	build(manager, "updated")
	expect(update, 0, "", "updated")

	manager.ExpectSatl(0, "", login)
	worker.ExpectSatl(0, "", login)
	push("pulled")
	expect(up, 0, "pull it first", "updated")
	manager.Docker("pull", image)
	expect(offline, 0, "serving", "pulled")
	push("pushed")
	expect(up+" --dry-run", 0, "restart its tasks", "pulled")
	expect(up, 0, "with your login", "pushed")
	expect(offline, 0, "unchanged", "pushed") // the manager's tag is outdated

	manager.Docker("logout", harness.SiteRegistry)
	expect(up, 1, "unauthorized", "pushed") // so the login was not stored
	manager.ExpectSatl(0, "", login)
	expect(up+" --with-registry-auth", 0, "serving", "pushed")
	manager.Docker("logout", harness.SiteRegistry)
	push("stored")
	expect(update, 0, "", "stored")

	build(manager, "unpushed")
	manager.ExpectSatl(0, "", login)
	expect(up+" --with-registry-auth", 1, "push or remove", "stored")
	manager.Docker("rmi", image)

	refusal.Store(http.StatusForbidden)
	expect(up, 1, "access denied", "stored")
	expect(update, 1, "access denied", "stored")
	refusal.Store(http.StatusTooManyRequests)
	expect(up, 1, "too many requests", "stored")
	expect(up, 1, "has asked to wait", "stored")
}
