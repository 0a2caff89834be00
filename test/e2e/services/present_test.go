// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const everydayProject = `name: shop
services:
  web:
    image: app:1
    command: [sh, -c, "echo started $$VERSION; trap exit TERM; until [ -e /tmp/crash ]; do sleep 0.1; done; echo crashed; exit 3"]
    environment: {VERSION: one}
    restart: always
    ports: ["30080:80"]
    deploy:
      update_config: {monitor: 100ms}
      restart_policy: {delay: 100ms}
`

func TestPresentFirstOnATerminal(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	for _, version := range []string{"one", "two"} {
		harness.WriteFile(t, file, strings.Replace(everydayProject, "one}", version+"}", 1))
		d.ExpectSatl(0, "", "compose -f "+file+" up --resolve-image never")
	}
	d.AwaitTask(time.Minute, "shop_web", "stopped", func(task harness.Task) bool { return task.Status.State == "shutdown" })
	follower := d.SatlOnTerminal("compose", "logs", "--follow", "--tail", "1")
	follower.Await(`^web\.1 \| started two$`)
	crashed := d.Running("shop_web")[0]
	_, _, _ = d.Try("exec", crashed.Status.ContainerStatus.ContainerID, "touch", "/tmp/crash") // the crash can end it
	d.AwaitTask(time.Minute, "shop_web", "the successor", func(task harness.Task) bool { return task.ID != crashed.ID && !harness.NotRunning(task) })
	d.AwaitTask(time.Minute, "shop_web", "failed", func(task harness.Task) bool { return task.Status.State == "failed" })
	follower.Await(`^web\.1 \| started two\n(.*\n)*web\.1 \| started two$`)
	follower.Interrupt()

	const (
		table = `^ID +NAME +IMAGE +STATE +PORTS\n\w{12}  WEB +app:1 +running \w+ +30080->80\n\nEarlier tasks.*\n` +
			`\w{12}  WEB  failed \w+ ago +task: non-zero exit \(3\)\n\w{12}  WEB  stopped \w+ ago\n$`
		tail = `^Not shown with --tail: 1 earlier task\..*\nWEB \(failed \w{6}\) \| crashed\nWEB \| started two\n$`
		all  = `^WEB \(stopped \w{6}\) \| started one\n(WEB \(failed \w{6}\) \| .*\n){2}WEB \| started two\n$`
	)
	for line, pattern := range map[string]string{
		"compose ps": table, "compose ps web": table, "service ps web": table, "stack ps shop": table,
		"compose logs --tail 1 web": tail, "service logs --tail 1 web": tail,
		"compose logs": all, "service logs web": all,
		"compose logs --tail 1 --since 1h":  `^WEB \(stopped`,
		"compose logs --timestamps":         `(?m)^\d{4}-\S+Z WEB \| started two$`,
		"service logs " + crashed.ID[:6]:    `crashed`,
		"compose ps --no-trunc":             `shop_web\.1 +app:1@sha256:`,
		"service ps --format {{.Name}} web": `^(WEB\n){3}$`,
		"status --format json web":          `"Name": "shop_web"`,
	} {
		name := `shop_web\.1`
		if strings.HasPrefix(line, "compose") {
			name = `web\.1`
		}
		out, code := d.SatlOnTerminal(strings.Fields(line)...).Wait()
		if code != 0 || !regexp.MustCompile(strings.ReplaceAll(pattern, "WEB", name)).MatchString(out) {
			t.Errorf("satl %s does not match %s:\n%s", line, pattern, out)
		}
	}

	// A pipe gets the output of earlier releases.
	d.ExpectSatl(0, `\_ shop_web.1`, "compose -f "+file+" ps")
	if out, _ := d.Satl("compose", "-f", file, "logs", "--tail", "1"); len(regexp.MustCompile(`(?m)^shop_web\.1@\S+    \| `).FindAllString(out, -1)) != 3 {
		t.Errorf("logs in a pipe:\n%s", out)
	}
}
