// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/jailtest"
)

// The image has no shell, so the services mount the host's.
const keysProject = `name: keys
x-app: &app
  image: "app:1"
  command: [/testapp]
  environment: {PATH: "/bin:/sbin"}
  volumes: ["/bin:/bin:ro", "/sbin:/sbin:ro", "/lib:/lib:ro", "/usr/lib:/usr/lib:ro", "/libexec:/libexec:ro"]
services:
  web:
    <<: *app
    networks: [back]
    devices: [/dev/pf]
    tmpfs: ["/own:uid=4321"]
    privileged: true
    security_opt: ["no-new-privileges:true"]
  edge: {<<: *app, network_mode: host, command: [/testapp, -addr, "127.0.0.1:0"]}
  alone: {<<: *app, network_mode: none}
  built: {build: {dockerfile_inline: "FROM app:1\nENV A=1"}, command: [/testapp], volumes: ["data:/data"]}
networks: {back: {driver: bridge}}
volumes: {data: }
`

func TestCompose(t *testing.T) {
	d := newDaemon(t, asChild)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	jailtest.Must(t, os.WriteFile(file, []byte(keysProject), 0o600))
	compose := "compose -f " + file
	for _, step := range []struct{ line, want string }{
		{compose + " up --wait-timeout 5m --resolve-image never", "privileged has no effect"},
		{compose + " exec -T web ls /dev/pf", "/dev/pf"},
		{compose + " exec -T web ls -ldn /own", "4321"},
		{compose + " exec -T edge sysctl security.jail.vnet", "vnet: 0"},
		{compose + " exec -T alone sysctl security.jail.vnet", "vnet: 1"},
		{"status keys_web", "privileged, security_opt"},
		{compose + " stop built", "keys_built"},
		{compose + " start built", "serving"},
		{compose + " restart built", "serving"},
		{compose + " down -v", "Removing volume keys_data"},
	} {
		if out, code := d.satl(step.line); code != 0 || !strings.Contains(out, step.want) {
			t.Fatalf("satl %s: exit code %d, want 0 and %q\n%s", step.line, code, step.want, out)
		}
	}
}
