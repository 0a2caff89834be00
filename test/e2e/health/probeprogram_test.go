// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// TestMissingProbeProgramWarns checks that each way to deploy shows the warning, and goes on.
func TestMissingProbeProgramWarns(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	const warning = "its healthcheck cannot run unless the entrypoint provides for it: ture is not in the image"
	expect := func(want, program, line string) {
		t.Helper()
		out, stderr, err := d.Client(program, nil, strings.Fields(line)...)
		if out += stderr; err != nil || !strings.Contains(out, want) || want == "" && strings.Contains(out, "cannot run") {
			t.Errorf("%s %s: error %v, want %q in:\n%s", program, line, err, want, out)
		}
	}
	satl := filepath.Join(harness.Bin, "satl")
	expect(warning, "docker", "service create -d --no-resolve-image --name db --replicas 0 --health-cmd ture app:1")
	expect("", "docker", "service update -d --health-cmd cat db")
	expect(warning, "docker", "service update -d --health-cmd ture db")
	expect("", satl, "service update -d --health-cmd cat db")
	expect(warning, satl, "service update -d --health-cmd ture db")
	d.CreateFromText("config", "check", "#!/bin/sh\n")
	expect("", satl, "service update -d --config-add source=check,target=/bin/ture,mode=0755 db")
	expect("its readiness probe cannot run", satl, "service update -d --ready-cmd flase db")

	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, "services: {db: {image: 'app:1', stop_grace_period: 1s, healthcheck: {test: [CMD, ture]}}}\n")
	expect(warning, satl, "compose -p shop -f "+file+" up --dry-run")
	expect(warning, satl, "compose -p shop -f "+file+" up -d")
}
