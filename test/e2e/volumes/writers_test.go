// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func TestRenameHandsDataOver(t *testing.T) {
	s := newShop(t)
	const project = `volumes: {data: }
services:
  %s:
    <<: *app
    ports: ["8080:80"]
    volumes: ["data:/data"]
    stop_signal: SIGTERM
    command: [sh, -c, "trap 'sleep 2; echo -n ] >>/data/log; exit' TERM; echo -n [ >>/data/log; sleep 1000 & wait"]
`
	const log = "until tail -c1 /data/log | grep -qF [; do sleep 0.1; done; cat /data/log"
	s.write(fmt.Sprintf(project, "db"))
	s.run("up", "")
	s.write(fmt.Sprintf(project, "postgres"))
	s.ExpectSatl(1, "beside service shop_db, which is no longer in the file: to replace that orphan, use --remove-orphans", s.compose+"up")
	s.run("up --remove-orphans", "")
	s.expect("postgres", log, "[][")
	s.run("rollback", "")
	s.expect("db", log, "[][][")

	// A stopped orphan writes nothing, and may not start beside its successor later.
	s.run("stop db", "")
	s.write(strings.Replace(fmt.Sprintf(project, "postgres"), "8080", "8081", 1))
	s.run("up", "")
	s.write(fmt.Sprintf(project, "db"))
	s.ExpectSatl(1, "beside service shop_postgres", s.compose+"up")
}

func TestVolumeGoesToAnotherService(t *testing.T) {
	s := newShop(t)
	const project = `volumes: {one: , two: , three: }
services:
  a: {<<: *app, volumes: ["%s:/data"]}
  b: {<<: *app, volumes: ["%s:/data"]}
`
	s.write(fmt.Sprintf(project, "one", "two"))
	s.run("up", "")
	s.exec("a", "echo rows >/data/file")
	s.write(fmt.Sprintf(project, "three", "one"))
	s.ExpectSatl(1, "beside service shop_a, which gives it up", s.compose+"up b")
	s.run("up", "")
	s.expect("b", "cat /data/file", "rows")
}

func TestSharerDoesNotWaitForAStop(t *testing.T) {
	s := newShop(t)
	const project = `volumes: {uploads: }
services:
  %s: {<<: *app, deploy: *quick, volumes: ["uploads:/uploads"]}
  worker:
    <<: *app
    command: [sh, -c, "trap '' TERM; exec sleep 1000"]
    stop_signal: SIGTERM
    stop_grace_period: 1h
    volumes: ["uploads:/uploads"]
`
	s.write(fmt.Sprintf(project, "web"))
	s.run("up", "")
	worker, node := s.task("worker")
	s.run("restart -d worker", "")
	harness.Eventually(t, time.Minute, "the worker is stopping", func() bool { return len(s.Running("shop_worker")) == 0 })
	s.write(fmt.Sprintf(project, "front"))
	s.run("up --remove-orphans front", "")

	s.Docker("service", "rm", "shop_worker")
	s.crash("front")
	s.run("restart front", "")
	node.Docker("kill", worker) // fails unless it still runs
}
