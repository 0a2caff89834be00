// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

func TestRefusalsHaveTheirLine(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file := filepath.Join(t.TempDir(), "compose.yaml")
	const ofService, ofContainer = "    deploy:\n      labels:\n        ", "    labels:\n      a: b\n      "
	for keys, want := range map[string]string{
		ofService + "satl.health.http: /":                                            "services.web.deploy.labels: label satl.health.http is a container label, not a service label: move it from deploy.labels to",
		ofService + "satl.traffic.drain: soon":                                       "services.web.deploy.labels: label satl.traffic.drain must be a duration",
		ofService + "satl.schedule: '@daily'":                                        "services.web.deploy.labels: label satl.schedule requires mode",
		ofContainer + "satl.traffic.drain: 5s":                                       "move it from labels to deploy.labels",
		ofContainer + "satl.health.htp: /":                                           "did you mean the container label satl.health.http?",
		ofContainer + "satl.health.tcp: eighty":                                      "services.web.labels: label satl.health.tcp",
		ofContainer + "satl.health.http: /":                                          "labels:\n        satl.health.http.port: \"8000\"",
		"    user: a\n    cap_add:\n      - CAP_FLY":                                 "unknown capability",
		"    deploy:\n      restart_policy:\n        condition: always":              "Write any, on-failure or none",
		"    user: a\n    networks:\n      - far\nnetworks: {far: {external: true}}": "satl network create -d overlay --attachable far",
		"    user: a\n    networks:\n      - back":                                   "To declare back",
		"    user: a\n    logging:\n      driver: pigeon":                            "no log driver named 'pigeon'",
		"    user: a\n    init: true\n    stop_signal: SOON":                         "services.web.stop_signal",
	} {
		harness.WriteFile(t, file, "services:\n  web:\n    image: app:1\n"+keys+"\n")
		for _, line := range []string{"compose -p shop -f " + file + " up", "stack deploy -c " + file + " shop"} {
			out, code := d.Satl(strings.Fields(line)...)
			if code != 1 || !strings.Contains(out, "compose.yaml:6: nothing was deployed: ") || !strings.Contains(out, want) {
				t.Errorf("satl %s with\n%s\nexits with %d: %s", line, keys, code, out)
			}
		}
	}
}
