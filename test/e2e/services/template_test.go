// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const templateProject = `name: shop
services:
  base: {image: "app:1", command: ["true"]}
  worker: {image: "app:1", depends_on: [base], deploy: {update_config: {monitor: 100ms}}}
`

func TestServiceWithoutRestartCompletes(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	up := "compose -f " + file + " up --resolve-image never"
	expectOneTask := func(service string) {
		t.Helper()
		if tasks := d.Tasks(service); len(tasks) != 1 {
			t.Errorf("%s has the tasks %+v", service, tasks)
		}
	}

	// Earlier releases gave a service without restart the same spec.
	harness.WriteFile(t, file, strings.ReplaceAll(templateProject, "{image", "{restart: always, image"))
	d.ExpectSatl(0, "", up+" -d")
	harness.Eventually(t, time.Minute, "the template keeps restarting", func() bool { return len(d.Tasks("shop_base")) > 2 })
	harness.WriteFile(t, file, templateProject)
	d.ExpectSatl(0, "now counts as its completion", up)
	expectOneTask("shop_worker")

	upFresh := "compose -p fresh -f " + file + " up --resolve-image never --preset production"
	d.ExpectSatl(0, "completed", upFresh)
	expectOneTask("fresh_base")
	d.ExpectSatl(0, "it has exited, and starts again", upFresh)
	expectOneTask("fresh_worker")
	d.ExpectSatl(0, "", "status fresh")
}
