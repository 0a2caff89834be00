// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const preflightProject = `name: pre
services:
  web:
    image: app:1
    volumes: ["data:/data"]
    configs: [text]
    %s
    deploy: {update_config: {order: stop-first, failure_action: rollback, monitor: 1s}}
    %s
volumes: {data: {}}
configs: {text: {content: hello}}
`

func TestOldTaskStaysIfSuccessorCannotStart(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	up := "compose -f " + file + " up --resolve-image never --wait-timeout 5m"
	ulimits := harness.BySystem("ulimits: {nofile: 1000}", "") // jails have none
	write := func(keys string) { harness.WriteFile(t, file, fmt.Sprintf(preflightProject, ulimits, keys)) }
	write("")
	d.ExpectSatl(0, "", up)
	old := d.ContainersBySlot("pre_web", 1)[1]

	write("devices: [/dev/absent]")
	d.ExpectSatl(0, "does not have the device /dev/absent", up+" --dry-run")
	for _, c := range []struct{ keys, want string }{
		{"devices: [/dev/absent]", harness.BySystem("custom device", "the host has no /dev/absent")},
		{"user: stranger", "unable to find user"},
		{"entrypoint: [/absent]", "/absent is not in the image"},
		{"sysctls: {net.core.absent: 1}", "net/core/absent"},
		{"tmpfs: ['/scratch:huge=sometimes']", "/scratch"},
	} {
		if strings.HasPrefix(c.keys, "sysctls") && !harness.OnLinux(t, "jails have no sysctls") {
			continue
		}
		write(c.keys)
		d.ExpectSatl(1, c.want, up)
		d.AwaitUpdate(time.Minute, "pre_web", "rollback_completed")
		if d.ContainersBySlot("pre_web", 1)[1] != old {
			t.Fatalf("%s: the old task was stopped", c.keys)
		}
	}

	if harness.OnLinux(t, "jails have no sysctls and no init") {
		write(`<<: {user: "7", init: true, read_only: true, tmpfs: ["/scratch:size=1m"], sysctls: {net.ipv4.conf.eth0.rp_filter: 0, net.core.somaxconn: 99}}`)
		d.ExpectSatl(0, "", up)
	}
	write(`user: "7"`)
	d.ExpectSatl(0, "", up)
}
