// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/internal/model/facts"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// workerProject has no key restart. Its worker exits with 0 while it has no broker.
const workerProject = `name: shop
services:
  worker:
    image: app:1
    command: [sh, -c, "until test -e /control/no-broker; do sleep 1; done"]
    volumes: ["%s:/control:ro"]
    stop_grace_period: 1s
`

func TestWorkerThatHasLastedIsRestarted(t *testing.T) {
	harness.Parallel(t)
	d, control := harness.Loaded(t), harness.ControlDir(t)
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, fmt.Sprintf(workerProject, control))
	d.ExpectSatl(0, "serving", "compose -f "+file+" up")
	harness.Eventually(t, facts.BriefRun+time.Minute, "the leader knows that it is a server", func() bool {
		return strings.Contains(d.FullLog(), "service is a server")
	})
	d.ExpectSatl(0, "", "compose -f "+file+" stop")
	harness.Touch(t, control, "no-broker")
	d.ExpectSatl(1, "it does not keep running", fmt.Sprint("compose -f ", file, " up --wait-timeout ", int(testutil.Scaled(3*time.Minute).Seconds())))
	if out, code := d.Satl("status", "shop_worker"); code == 0 || !strings.Contains(out, "check what it depends on") {
		t.Errorf("the status exits with %d:\n%s", code, out)
	}
}
