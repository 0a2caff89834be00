// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// supervisedImage imitates an image of daemonless. Its URL always gives 404. While /tmp/crash exists, its program
// ends after 5 s, and its supervisor starts it again.
const supervisedImage = `FROM app:1
LABEL io.daemonless.healthcheck-url=http://localhost:8080/moved
ENV V=%d
%s
ENTRYPOINT ["sh", "-c", "trap exit TERM; while :; do /app -addr :8080 -root /etc & while [ ! -e /tmp/crash ]; do sleep 1; done; sleep 5; kill $!; sleep 5; done"]
`

func TestHealthLabelOfImage(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	for version, step := range []string{"", "", "RUN touch /tmp/crash"} {
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), fmt.Sprintf(supervisedImage, version, step))
		d.ExpectSatl(0, "", fmt.Sprintf("build -q -t media:%d %s", version, dir))
	}
	d.ExpectSatl(0, "", "service create --name media --preset production --mount source=config,target=/config media:0")
	d.ExpectSatl(0, "", "service update --image media:1 media")

	d.ExpectSatl(1, "keeps crashing", "service update --image media:2 media")
	d.AwaitUpdate(3*time.Minute, "media", "paused") // the task still runs, and may write to its volume
	d.ExpectSatl(0, "", "service rollback media")

	id := d.OnlyContainer("media").ID
	d.Docker("exec", id, "touch", "/tmp/crash")
	harness.Eventually(t, 3*time.Minute, "the status shows the crashes", func() bool {
		out, code := d.Satl("status", "media")
		return code != 0 && strings.Contains(out, "degraded") && strings.Contains(out, "keeps crashing")
	})
	if now := d.OnlyContainer("media").ID; now != id {
		t.Errorf("container %s has replaced %s", now, id)
	}
}
