// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// TestSatLTutorial follows the tutorial of SatL, with its commands: a web application with three replicas, a
// database on a volume, a secret, a rolling update, a change of limits, and a crash.
func TestSatLTutorial(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	archive, err := harness.PostgresImage()
	harness.SkipWithoutPackages(t, err)
	d := s.Nodes[0]
	d.Docker("load", "-q", "-i", archive)
	s.Join(1, "worker")
	const dir = "../../../testdata/compose/guestbook"
	satl := func(args ...string) string {
		t.Helper()
		out, code := d.Satl(args...)
		if code != 0 {
			t.Fatalf("satl %s: exit code %d\n%s", strings.Join(args, " "), code, out)
		}
		return out
	}

	satl("build", "-t", "guestbook-web:latest", "-f", filepath.Join(dir, "web/Satlfile"))
	satl("build", "-t", "guestbook-db:latest", "-f", filepath.Join(dir, "db/Satlfile"))
	if _, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), []byte("s3cret"), "secret", "create", "db_password", "-"); err != nil {
		t.Fatalf("satl secret create: %v, %s", err, stderr)
	}
	compose, err := os.ReadFile(filepath.Join(dir, "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(d.Dir, "guestbook.yaml")
	harness.WriteFile(t, file, strings.ReplaceAll(string(compose), "$DB_NODE", d.Docker("info", "--format", "{{.Name}}")))
	satl("stack", "deploy", "-c", file, "tuto")
	harness.Eventually(t, 3*time.Minute, "the web application runs", func() bool { return len(d.Running("tuto_web")) == 3 })

	// The port works on each node, and leads to all replicas.
	for i, message := range []string{"?one", "?two"} {
		harness.Eventually(t, time.Minute, "node "+s.Addr(i)+" adds a message", func() bool {
			_, err := s.Fetch(s.Addr(i) + ":18090/" + message)
			return err == nil
		})
	}
	replicas := map[string]bool{}
	page := func() string {
		t.Helper()
		text, err := s.Fetch(s.Addr(1) + ":18090/")
		if err != nil {
			t.Errorf("the application does not answer: %v", err)
		}
		replica, messages, _ := strings.Cut(text, "\n")
		replicas[replica] = true
		return messages
	}
	harness.Eventually(t, time.Minute, "three replicas answer", func() bool { return page() == "one\ntwo" && len(replicas) == 3 })

	// A rolling update loses no request.
	satl("build", "-t", "guestbook-web:v2", "-f", filepath.Join(dir, "web/Satlfile"), "--label", "version=2")
	updated := make(chan error, 1)
	go func() {
		_, _, err := d.Client(filepath.Join(harness.Bin, "satl"), nil, "service", "update", "--image", "guestbook-web:v2", "tuto_web")
		updated <- err
	}()
	requests := 0
	for done := false; !done; requests++ {
		page()
		select {
		case err := <-updated:
			if done = true; err != nil {
				t.Errorf("satl service update: %v", err)
			}
		case <-time.After(250 * time.Millisecond): // a request starts several processes
		}
	}
	t.Logf("%d requests during the update", requests)
	if images := satl("service", "ps", "--format", "{{.Image}}", "--filter", "desired-state=running", "tuto_web"); strings.Count(images, "guestbook-web:v2") != 3 {
		t.Errorf("images of the tasks after the update: %s", images)
	}

	// New limits replace no task.
	tasks := func() []string {
		ids := strings.Fields(satl("service", "ps", "--no-trunc", "-q", "--filter", "desired-state=running", "tuto_web"))
		slices.Sort(ids)
		return ids
	}
	before := tasks()
	satl("service", "update", "--limit-memory", "256m", "tuto_web")
	if after := tasks(); !slices.Equal(after, before) {
		t.Errorf("tasks %v after a change of limits, want %v", after, before)
	}

	// The database keeps its rows when it crashes.
	crashed := d.Running("tuto_db")[0]
	if err := syscall.Kill(crashed.Status.ContainerStatus.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 2*time.Minute, "another task of the database runs", func() bool {
		now := d.Running("tuto_db")
		return len(now) == 1 && now[0].ID != crashed.ID
	})
	harness.Eventually(t, time.Minute, "all messages are still there", func() bool {
		text, err := s.Fetch(s.Addr(0) + ":18090/")
		return err == nil && strings.HasSuffix(text, "\none\ntwo")
	})
}
