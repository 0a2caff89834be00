// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// Each service of notingProject notes its starts.
const notingProject = `name: shop
services:
  db:
    image: app:1
    command: [sh, -c, "echo db >>/data/starts; exec /app"]
    volumes: ["%[2]s:/data"]
    healthcheck: {test: [CMD, "true"], interval: 1s, timeout: 30s}
  migrate:
    image: app:1
    command: [sh, -c, "echo migrate%[1]d >>/data/starts"]
    volumes: ["%[2]s:/data"]
    depends_on: {db: {condition: service_healthy}}
  web:
    image: app:1
    command: [sh, -c, "echo web%[1]d >>/data/starts; exec /app"]
    volumes: ["%[2]s:/data"]
    depends_on: {db: {condition: service_started}, migrate: {condition: service_completed_successfully}}
`

// A project with a migration is deployed before and after an upgrade, which itself runs nothing again. The previous
// release's client and today's one work with both daemons.
func testUpgradeOfAProject(t *testing.T, release string) {
	s, data := harness.NewSite(t, 0), harness.ControlDir(t)
	s.Programs = release
	d := s.AddNode()
	file, starts := filepath.Join(d.Dir, "compose.yaml"), filepath.Join(data, "starts")
	up := func(client string, version int, want string) {
		t.Helper()
		harness.WriteFile(t, file, fmt.Sprintf(notingProject, version, data))
		harness.WriteFile(t, starts, "")
		out, stderr, err := d.Client(filepath.Join(client, "satl"), nil, "compose", "-f", file, "up")
		if err != nil {
			t.Fatalf("%v\n%s%s", err, out, stderr)
		}
		noted, err := os.ReadFile(filepath.Clean(starts))
		if got := strings.Join(strings.Fields(string(noted)), " "); err != nil || got != want {
			t.Errorf("%q have started, want %q: %v\n%s", got, want, err, out)
		}
	}
	up(release, 1, "db migrate1 web1")
	mixes := filepath.Base(release) == previousRelease
	if mixes {
		up(harness.Bin, 2, "migrate2 web2")
	}
	up(release, 3, "migrate3 web3")

	d.Term()
	d.Programs = ""
	d.Start()
	if mixes {
		up(release, 3, "")
	}
	up(harness.Bin, 3, "migrate3")
	up(harness.Bin, 4, "migrate4 web4")
	if mixes {
		up(release, 4, "")
		up(release, 5, "migrate5 web5")
	}
}
