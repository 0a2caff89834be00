// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/terminal"
	"satld/test/testutil"
)

var pictures = flag.String("pictures", "", "write deploy.svg and deploy-failed.svg into this absolute `directory`")

// picturedProject has three replicas with the preset. Its third version crashes.
const picturedProject = `name: shop
services:
  db:
    image: db:1
    pull_policy: never
    labels: {satl.health.tcp: "80"}
    deploy:
      labels: {satl.preset: production}
  web:
    image: shop:%d
    pull_policy: never
    command: [sh, -c, "test ! -e /broken || { echo SESSION_KEY is not set >&2; exit 3; }; exec /app -delay 2s"]
    ports: ["%d:80"]
    labels: {satl.health.http: /health}
    depends_on: [db]
    deploy:
      replicas: 3
      labels: {satl.preset: production}
`

func ends(t *testing.T, screen *terminal.Terminal, code int, last string) string {
	t.Helper()
	text, got := screen.Wait()
	if got != code || !strings.HasSuffix(text, last) || strings.Contains(text, "Ctrl-C") {
		t.Fatalf("exit %d, want %d and the end %q:\n%s", got, code, last, text)
	}
	return text
}

func savePicture(t *testing.T, name string, screen *terminal.Terminal, poster terminal.Frame) {
	if *pictures != "" {
		harness.WriteFile(t, filepath.Join(*pictures, name), terminal.SVG("satl compose up", harness.TerminalColumns, screen.Frames(), poster, 5*time.Second))
	}
}

func TestDeployOnATerminal(t *testing.T) {
	harness.Parallel(t)
	d, port := harness.Loaded(t), testutil.FreePort(t)
	d.Docker("tag", "app:1", "db:1")
	d.Docker("tag", "app:1", "shop:1")
	d.Docker("tag", "app:2", "shop:2")
	d.Docker("run", "--name", "third", "app:2", "touch", "/broken")
	d.Docker("commit", "third", "shop:3")
	up := func(version int) *terminal.Terminal {
		harness.WriteFile(t, filepath.Join(d.Dir, "compose.yaml"), fmt.Sprintf(picturedProject, version, port))
		return d.SatlOnTerminal("compose", "up")
	}

	screen := up(1)
	screen.Await(`^shop_web  starting  3/3 serving; 3 tasks healthy, watching \d+ of 15 s$`)
	ends(t, screen, 0, "\nshop_web  serving    revision 1, 3/3 tasks\n")

	screen = up(2)
	const watching = `^shop_web  updating  3/3 serving, 1 new; web\.\d healthy, watching `
	poster := screen.Await(watching + `\d+ of 15 s$`)
	if *pictures != "" {
		poster = screen.Await(watching + `9 of 15 s$`)
	}
	screen.Await(`^Ctrl-C ends the wait, and the deploy continues`)
	text := ends(t, screen, 0, "\nshop_db   serving    revision 1, 1/1 tasks, unchanged\nshop_web  serving    revision 2, 3/3 tasks\n")
	if strings.Contains(text, "Updating service shop_db") || strings.Contains(text, "updating") || strings.Contains(text, "WARNING") || !screen.Last().Shows(terminal.Green, "serving") {
		t.Errorf("after the update:\n%s", text)
	}
	for _, f := range screen.Frames() {
		if text := f.Text(); strings.Contains(text, "0/3") || strings.Contains(text, "4/3") || strings.Contains(text, "cause") {
			t.Fatalf("during a healthy update:\n%s", text)
		}
	}
	savePicture(t, "deploy.svg", screen, poster)

	screen = up(3)
	text = ends(t, screen, 1, "the deploy has failed, see: satl status shop_web\n")
	if strings.Count(text, "exit code 3") != 1 || strings.Count(text, "SESSION_KEY is not set") != 1 || !screen.Last().Shows(terminal.Red, "failed") {
		t.Errorf("the cause is not there once, or does not stand out:\n%s", text)
	}
	savePicture(t, "deploy-failed.svg", screen, screen.Last())

	screen = d.SatlOnTerminal("compose", "rollback", "--to", "1")
	screen.Await(`^shop_web  rollback  3/3 serving, \d restored; .* \(\d+ s\)$`)
	ends(t, screen, 0, "\nStack shop is back at release 1\n")

	screen = up(2)
	screen.Await(watching)
	screen.Interrupt()
	text = ends(t, screen, 130, "\nThe deploy continues in the background. See: satl status shop\n")
	if strings.Count(text, "shop_web  updating") != 1 {
		t.Errorf("after Ctrl-C:\n%s", text)
	}

	screen = d.ShutdownOnTerminal("--shutdown-notice", "8s")
	screen.Await(`^node  shutdown  \d+ running; (load balancers get notice|other nodes take over), waiting \d+ of \d+ s$`)
	if text := ends(t, screen, 0, ""); text != "this node is shut down: the machine can be stopped\n" {
		t.Errorf("after the shutdown:\n%s", text)
	}
}

func TestWarningsOnATerminal(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	taken, err := net.Listen("tcp", ":0") //nolint:gosec // the test has a network of its own
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	const project = `name: shop
services:
  web: {image: "app:%d", pull_policy: never, ports: ["%d:80"], labels: {satl.health.http: /health}, deploy: {update_config: {%s}}}
`
	write := func(version, port int, update string) {
		harness.WriteFile(t, filepath.Join(d.Dir, "compose.yaml"), fmt.Sprintf(project, version, port, update))
	}
	warning := func(args ...string) string {
		screen := d.SatlOnTerminal(args...)
		text := ends(t, screen, 0, "")
		if strings.Contains(text, "WARNING") != screen.Last().Shows(terminal.Yellow, "WARNING:") {
			t.Errorf("a warning does not stand out:\n%s", text)
		}
		_, text, _ = strings.Cut(strings.Join(strings.Fields(text), " "), "WARNING: ")
		return text
	}
	const gap = "any request to it fails"
	free := int(testutil.FreePort(t))
	write(1, free, "")
	if got := warning("compose", "up"); strings.Contains(got, gap) {
		t.Errorf("the first deploy warns: %s", got)
	}
	if got := warning("compose", "up"); strings.Contains(got, gap) {
		t.Errorf("a deploy without a change warns: %s", got)
	}
	write(2, free, "order: stop-first")
	if got := warning("compose", "up", "--dry-run"); strings.Contains(got, gap) {
		t.Errorf("a chosen order gets a warning: %s", got)
	}
	write(2, free, "")
	for _, flag := range []string{"--dry-run", "--wait"} {
		if got := warning("compose", "up", flag); strings.Contains(got, gap) {
			t.Errorf("up %s warns of the default order: %s", flag, got)
		}
	}

	port := taken.Addr().(*net.TCPAddr).Port
	if got := warning("service", "create", "-d", "--no-resolve-image", "--name", "other", "-p", fmt.Sprint(port, ":80"), "--health-http", "/health", "app:1"); !strings.Contains(got, fmt.Sprint(port)) {
		t.Errorf("service create does not warn of the port: %s", got)
	}
	d.Docker("service", "rm", "other")
	write(2, port, "order: stop-first")
	if got := warning("compose", "up", "-d"); !strings.Contains(got, fmt.Sprint("port ", port)) {
		t.Errorf("up does not warn of the port: %s", got)
	}
}
