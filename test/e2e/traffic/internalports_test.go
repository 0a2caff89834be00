// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const internalProject = `
name: shop
x-app: &app
  image: app:1
  command: [/app]
  deploy: {update_config: {monitor: 100ms}}
services:
  db: {<<: *app, networks: [back], ports: ["8080:80", "5432:5432"]}
  web: {<<: *app, networks: [back, default], ports: ["8081:80"]}
networks:
  back: {internal: true}
`

// Ports of a service that is only in internal networks answer where they do in Docker, and the deploy says what happens.
func TestPortsInInternalNetworks(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d, file := s.Nodes[0], filepath.Join(t.TempDir(), "compose.yaml")
	answers := func(port string) bool { _, err := s.Fetch(s.Addr(0) + ":" + port); return err == nil }
	awaitAnswer := func(port string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "port "+port+" answers", func() bool { return answers(port) })
	}
	up := func(text, want string) {
		t.Helper()
		harness.WriteFile(t, file, text)
		d.ExpectSatl(0, want, "compose -f "+file+" up")
	}
	up(internalProject, "db: ports has no effect: all its networks are internal")
	awaitAnswer("8081")
	d.Docker("exec", d.OnlyContainer("shop_web").ID, "/app", "-probe", "http://db/")
	db := d.OnlyContainer("shop_db").ID
	if up(internalProject, ""); d.OnlyContainer("shop_db").ID != db {
		t.Error("an unchanged file has replaced the task")
	}

	d.Docker("network", "create", "-d", "overlay", "--attachable", "--internal", "inner")
	const create = "service create --update-monitor 100ms --network inner "
	d.ExpectSatl(0, "all its networks are internal, so no port is published", create+"--name closed -p mode=host,published=8082,target=80 app:1 /app")
	d.ExpectSatl(0, "its published ports answer other hosts", create+"--name open -p 8083:80 app:1 /app")
	if _, warning, err := d.Try("run", "-d", "--network", "inner", "-p", "8084:80", "app:1", "/app"); err != nil || !strings.Contains(warning, "Published ports do not answer") {
		t.Errorf("run: %v: %s", err, warning)
	}
	awaitAnswer("8083")
	for _, port := range []string{"8080", "8082", "8084"} {
		if answers(port) {
			t.Errorf("port %s answers another host", port)
		}
	}
	d.ExpectSatl(0, "", "status")

	up(strings.Replace(internalProject, `[back], ports: ["8080:80", "5432:5432"]`, `[back, default], ports: ["8080:80"]`, 1), "")
	awaitAnswer("8080")
}
