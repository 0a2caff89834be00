// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/internal/model/facts"
	"satld/test/e2e/internal/harness"
)

// workerProject has no key restart. Its worker notes each start, and exits with 0 while it has no broker.
const workerProject = `name: shop
services:
  worker:
    image: app:1
    command: [sh, -c, "echo start >>/control/starts; until test -e /control/no-broker; do sleep 1; done"]
    volumes: ["%s:/control"]
    stop_grace_period: 1s
`

type workerRig struct {
	*harness.Daemon
	control, file string
}

func newWorkerRig(t *testing.T) workerRig {
	d := harness.Loaded(t)
	w := workerRig{d, harness.ControlDir(t), filepath.Join(d.Dir, "compose.yaml")}
	w.write("")
	return w
}

// write writes the project, with one more line for the worker.
func (w workerRig) write(line string) {
	harness.WriteFile(w.T, w.file, fmt.Sprintf(workerProject, w.control)+"    "+line+"\n")
}

func (w workerRig) compose(code int, says, args string) {
	w.T.Helper()
	w.ExpectSatl(code, says, "compose -f "+w.file+" "+args)
}

// awaitStatus waits for an exit code and a text of the status, and returns that.
func (w workerRig) awaitStatus(code int, says string) (out string) {
	w.T.Helper()
	harness.Eventually(w.T, time.Minute, "the status says "+says, func() bool {
		var got int
		out, got = w.Satl("status")
		return got == code && strings.Contains(out, says)
	})
	return out
}

func (w workerRig) expectStarts(want int) {
	w.T.Helper()
	starts, err := os.ReadFile(filepath.Join(w.control, "starts"))
	if got := strings.Count(string(starts), "\n"); err != nil || got != want {
		w.T.Fatalf("the worker has started %d times, want %d (%v)", got, want, err)
	}
}

func (w workerRig) startBroker() {
	if err := os.Remove(filepath.Join(w.control, "no-broker")); err != nil {
		w.T.Fatal(err)
	}
}

func TestExitedWorkerStartsAgain(t *testing.T) {
	harness.Parallel(t)
	w := newWorkerRig(t)
	harness.Touch(t, w.control, "no-broker")
	w.compose(0, "completed", "up")
	w.awaitStatus(0, "0 of 1 service healthy, 1 exited")
	w.compose(0, "Would start service shop_worker again", "up --dry-run")
	for i, command := range []string{"up", "start", "restart"} {
		w.startBroker()
		w.compose(0, "serving", command)
		w.expectStarts(i + 2)
		w.compose(0, "no changes", "up")
		harness.Touch(t, w.control, "no-broker")
		w.awaitStatus(0, "exited with code 0")
	}
}

// It may as well be an import, which must not be repeated.
func TestWorkerThatHasLastedFailsTheStatus(t *testing.T) {
	harness.Parallel(t)
	w := newWorkerRig(t)
	w.compose(0, "serving", "up")
	harness.Eventually(t, facts.BriefRun+time.Minute, "the leader knows that it has lasted", func() bool {
		return strings.Contains(w.FullLog(), "service has lasted")
	})
	harness.Touch(t, w.control, "no-broker")
	if out := w.awaitStatus(1, "restart: always"); !strings.Contains(out, `restart: "no"`) {
		t.Errorf("the status lacks the line for a one-time command:\n%s", out)
	}
	w.expectStarts(1)

	w.compose(1, "restart: always", "up")
	w.expectStarts(2)

	w.write(`restart: "no"`)
	w.compose(0, "completed", "up")
	w.awaitStatus(0, "1 of 1 service healthy")
	w.expectStarts(2)

	w.startBroker()
	w.write("restart: always")
	w.compose(0, "serving", "up")
	w.expectStarts(3)
}

func TestReleaseThatExitsWithZeroFails(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for i, order := range []string{"stop-first", "start-first"} {
		file := filepath.Join(d.Dir, order+".yaml")
		write := func(command string) {
			harness.WriteFile(t, file, fmt.Sprintf(`{name: %s, services: {web: {image: "app:1", restart: on-failure, ports: ["%d:80"], %s
				stop_grace_period: 1s, deploy: {update_config: {order: %[1]s}}}}}`, order, d.Port(i), command))
		}
		write(`command: ["true"],`)
		d.ExpectSatl(1, "Keep the application in the foreground", "compose -f "+file+" up")
		write("")
		d.ExpectSatl(0, "serving", "compose -f "+file+" up")
		write(`command: ["true"],`)
		d.ExpectSatl(1, "rolled back", "compose -f "+file+" up")
	}
}
