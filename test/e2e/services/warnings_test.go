// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestUnchangedDeployPrintsNoWarning(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	file := filepath.Join(d.Dir, "compose.yaml")
	const project = `services:
  web: {image: "app:1", stop_grace_period: 1s, ports: ["%d:80"], networks: [shared], deploy: {update_config: {monitor: 100ms}}, %s}
networks:
  shared: {name: shared, external: %t}
`
	d.Docker("network", "create", "-d", "overlay", "shared")
	for i, c := range []struct {
		command, ignored string
		first            []string
	}{
		{"compose -p shop -f " + file + " up", "attach: false", []string{"has no healthcheck", "attach has no effect", "was not created for this project"}},
		{"stack deploy --detach=false -c " + file + " blog", "external_links: [other]", []string{"has no healthcheck", "external_links has no effect"}},
	} {
		warnings := func(keys string) string {
			t.Helper()
			harness.WriteFile(t, file, fmt.Sprintf(project, d.Port(i), c.ignored+keys, i > 0))
			_, stderr, err := d.Client(filepath.Join(harness.Bin, "satl"), nil, strings.Fields(c.command+" --resolve-image never")...)
			if err != nil {
				t.Fatalf("%s: %v\n%s", c.command, err, stderr)
			}
			return stderr
		}
		first := warnings("")
		for _, want := range c.first {
			if strings.Count(first, want) != 1 {
				t.Errorf("the first %s does not say %q once:\n%s", c.command, want, first)
			}
		}
		if again := warnings(""); again != "" {
			t.Errorf("an unchanged %s warns:\n%s", c.command, again)
		}
		if got := warnings(", labels: {satl.heath.tcp: '80'}"); !strings.Contains(got, "satl.heath.tcp") || strings.Contains(got, "services.web.") {
			t.Errorf("a changed %s warns:\n%s", c.command, got)
		}
	}
}
