// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
)

// The output of these services does not tell why they fail, or they look healthy. A busy node may give up
// examining a crash, so they are restarted. full writes single pages, because FreeBSD's tmpfs undoes all of a
// write that does not fit.
const subtleStack = `
x-app: &app {image: "app:1", stop_grace_period: 1s, deploy: {restart_policy: {delay: 20s}}}
services:
  crlf: {<<: *app, entrypoint: [/start], configs: [{source: crlf, target: /start, mode: 0555}]}
  foreign: {<<: *app, entrypoint: [/mnt/foreign], volumes: ["./files:/mnt:ro"]}
  probe: {<<: *app, volumes: ["./files:/mnt:ro"], healthcheck: {test: [CMD, /mnt/check], interval: 300ms, start_period: 1h, start_interval: 300ms}}
  full: {<<: *app, command: [sh, -c, "dd if=/dev/zero of=/data/file bs=4k 2>/dev/null"], volumes: ["small:/data"]}
  worker: {<<: *app, command: [sh, -c, "tail /dev/zero; sleep 1000"], deploy: {resources: {limits: {memory: 32M}}}}
configs:
  crlf: {file: ./files/crlf}
volumes:
  small: {driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}
`

func TestCausesFromTheNode(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	foreign := make([]byte, 128)
	copy(foreign, "\x7fELF\x02\x01\x01")
	foreign[16], foreign[18] = 2, 22
	if err := os.Mkdir(filepath.Join(d.Dir, "files"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string]string{
		"stack.yml": subtleStack, "files/crlf": "#!/bin/sh\r\nsleep 1000\r\n", "files/foreign": string(foreign), "files/check": "#!/usr/bin/python3\n",
	} {
		if err := os.WriteFile(filepath.Join(d.Dir, name), []byte(data), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if out, code := d.Satl("stack", "deploy", "--detach", "--resolve-image", "never", "-c", filepath.Join(d.Dir, "stack.yml"), "s"); code != 0 {
		t.Fatal(out)
	}
	for _, want := range []string{
		"cannot be started: /start has Windows line endings (CRLF)",
		"cannot be started: /mnt/foreign is built for another processor (s390x)",
		"the probe cannot run: /mnt/check needs the interpreter /usr/bin/python3, which is not in the image",
		"crashes with exit code 1; volume s_small is full (0B of 1MiB free)",
		"PROBLEM  volume s_small on node ",
		"s_worker: the kernel has killed a process of task s_worker.1 for memory",
	} {
		harness.Eventually(t, time.Minute, "the status says: "+want, func() bool {
			overview, _ := d.Satl("status")
			return strings.Contains(overview, want)
		})
	}
	harness.Eventually(t, time.Minute, "the volume is listed as full", func() bool {
		out, _ := d.Satl("volume", "ls", "--format", "{{.Name}} {{.Status}}")
		return strings.Contains(out, "s_small full")
	})
	var status satl.Status
	if out, _ := d.Satl("status", "--format", "json", "s_worker"); json.Unmarshal([]byte(out), &status) != nil || status.Services[0].State != satl.Healthy {
		t.Errorf("the service whose worker was killed: %s", out)
	}
	harness.Eventually(t, 30*time.Second, "there is one event of the kill", func() bool {
		return strings.Count(d.Docker("events", "--since", "1h", "--until", "0s", "--filter", "event=oom"), "container oom ") == 1
	})
}
