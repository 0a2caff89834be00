// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"satld/api/satl"
	"satld/test/jailtest"
)

// The image has no shell, so these services use the host's.
const brokenStack = `
x-app: &app
  image: "app:1"
  stop_grace_period: 1s
  volumes: ["./files:/mnt:ro", "/bin:/bin:ro", "/lib:/lib:ro", "/libexec:/libexec:ro"]
  deploy: {restart_policy: {delay: 1m}}
services:
  crlf: {<<: *app, entrypoint: [/mnt/crlf]}
  foreign: {<<: *app, entrypoint: [/mnt/foreign]}
  probe: {<<: *app, command: [/testapp], healthcheck: {test: [CMD, /mnt/check], interval: 2s, timeout: 1m, start_period: 1h}}
  full:
    <<: *app
    command: [/bin/sh, -c, "/bin/dd if=/dev/zero of=/data/file bs=4k 2>/dev/null"]
    volumes: ["small:/data", "/bin:/bin:ro", "/lib:/lib:ro", "/libexec:/libexec:ro"]
  worker:
    <<: *app
    command: [/bin/sh, -c, "/bin/dd if=/dev/zero of=/dev/null bs=128m; /bin/sleep 1000"]
    deploy: {resources: {limits: {memory: 32M}}}
volumes:
  small: {driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}
`

// TestCauses breaks jails in ways that their output does not explain. The status and the webhook name the causes.
func TestCauses(t *testing.T) {
	d := newDaemon(t, asChild)
	var mu sync.Mutex
	var messages []satl.Notification
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m satl.Notification
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		messages = append(messages, m)
	}))
	defer receiver.Close()
	find := func(what string, ok func(satl.Notification) bool) (found satl.Notification) {
		t.Helper()
		d.await(what, func() bool {
			mu.Lock()
			defer mu.Unlock()
			i := slices.IndexFunc(messages, ok)
			if i >= 0 {
				found = messages[i]
			}
			return i >= 0
		})
		return found
	}

	foreign := make([]byte, 128)
	copy(foreign, "\x7fELF\x02\x01\x01\x09")
	foreign[16], foreign[18] = 2, 22
	jailtest.Must(t, os.Mkdir(filepath.Join(d.dir, "files"), 0o755))
	for name, data := range map[string]string{
		"stack.yml": brokenStack, "files/crlf": "#!/bin/sh\r\nsleep 1000\r\n", "files/foreign": string(foreign), "files/check": "#!/usr/local/bin/python3\n",
	} {
		jailtest.Must(t, os.WriteFile(filepath.Join(d.dir, name), []byte(data), 0o755))
	}
	d.succeed("stack deploy --detach --resolve-image never -c " + filepath.Join(d.dir, "stack.yml") + " s")
	causes := []string{
		"/mnt/crlf has Windows line endings (CRLF)",
		"/mnt/foreign is built for another processor (s390x)",
		"the probe cannot run: /mnt/check needs the interpreter /usr/local/bin/python3, which is not in the image",
		"crashes with exit code 1; volume s_small is full",
		"PROBLEM  volume s_small on node ",
	}
	if strings.TrimSpace(run(t, "sysctl", "-n", "kern.racct.enable")) == "1" { // or else there are no limits
		causes = append(causes, "s_worker: the kernel has killed a process of task s_worker.1 for memory")
	}
	var status string
	defer func() { t.Logf("the last status lacks %q:\n%s", causes, status) }()
	d.await("the status to name all causes", func() bool {
		status, _ = d.satl("status")
		causes = slices.DeleteFunc(causes, func(c string) bool { return strings.Contains(status, c) })
		return len(causes) == 0
	})

	d.succeed("notify set --after 2s " + receiver.URL)
	alarm := find("an alarm with a cause", func(m satl.Notification) bool {
		return m.Event == satl.EventAlarm && slices.ContainsFunc(m.Findings, func(f satl.Finding) bool { return strings.Contains(f.Cause, "CRLF") })
	})
	d.succeed("stack rm s")
	d.await("the volume to be removed", func() bool { _, code := d.satl("volume rm s_small"); return code == 0 })
	find("the recovery", func(m satl.Notification) bool { return m.Event == satl.EventRecovery && m.Key == alarm.Key })
}
