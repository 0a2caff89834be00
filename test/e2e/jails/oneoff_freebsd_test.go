// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/jailtest"
)

// The image has no shell, so the service mounts the host's.
const oneOffStack = `
services:
  web:
    image: "app:1"
    command: [/testapp]
    environment: {MODE: production, PATH: /bin}
    secrets: [password]
    stop_grace_period: 10s
    volumes: ["./data:/data", "/bin:/bin:ro", "/lib:/lib:ro", "/libexec:/libexec:ro"]
secrets:
  password: {file: ./password}
`

// newOneOffDaemon starts satld with the service s_web of oneOffStack.
func newOneOffDaemon(t *testing.T) *daemon {
	t.Helper()
	d := newDaemon(t, asChild)
	jailtest.Must(t, os.Mkdir(filepath.Join(d.dir, "data"), 0o755))
	for name, data := range map[string]string{"stack.yml": oneOffStack, "password": "secret\n"} {
		jailtest.Must(t, os.WriteFile(filepath.Join(d.dir, name), []byte(data), 0o600))
	}
	if out, code := d.satl("stack deploy --detach=false --wait-timeout 5m --resolve-image never -c " + filepath.Join(d.dir, "stack.yml") + " s"); code != 0 {
		t.Fatal(out)
	}
	return d
}

// oneOff returns the client that runs a command with the settings of s_web.
func (d *daemon) oneOff(argv ...string) *exec.Cmd {
	args := append([]string{"-H", d.socket(), "service", "run", "s_web"}, argv...)
	return exec.CommandContext(d.t.Context(), filepath.Join(d.bin, "satl"), args...) //nolint:gosec // our own program
}

func TestOneOff(t *testing.T) {
	d := newOneOffDaemon(t)
	for _, c := range []struct {
		argv        []string
		input, want string
		code        int
	}{
		{argv: []string{"sh", "-c", "echo $MODE; cat /run/secrets/password -; exit 7"}, input: "dump\n", want: "production\nsecret\ndump\n", code: 7},
		{argv: []string{"missing"}, want: "not found", code: 127},
		{argv: []string{"/run/secrets/password"}, want: "Permission denied", code: 126},
		{argv: []string{"/testapp", "-probe", "http://web/"}, want: "200 OK"},
	} {
		cmd := d.oneOff(c.argv...)
		cmd.Stdin = strings.NewReader(c.input)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.want) {
			t.Errorf("%q: %v, %q; want exit code %d and %q", c.argv, err, out, c.code, c.want)
		}
	}
	d.await("the removal of all jails but the task's", func() bool {
		roots := run(t, "jls", "-d", "name", "path")
		count := 0
		for line := range strings.Lines(roots) {
			if strings.Contains(line, d.dir) && !strings.Contains(line, ".dns ") {
				count++
			}
		}
		return count == 1
	})
}

// The command of a killed client gets SIGTERM, and does not see an end of its input.
func TestOneOffOfKilledClient(t *testing.T) {
	d := newOneOffDaemon(t)
	cmd := d.oneOff("sh", "-c", `trap "echo term >>/data/events; exit" TERM; echo ready; read line; echo eof >>/data/events`)
	_, err := cmd.StdinPipe()
	jailtest.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	jailtest.Must(t, err)
	jailtest.Must(t, cmd.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	jailtest.Must(t, err)
	jailtest.Must(t, cmd.Process.Kill())
	_ = cmd.Wait()
	d.await("the removal of the container", func() bool {
		out, code := d.satl("ps -aq -f label=satl.run")
		return code == 0 && out == ""
	})
	if events, err := os.ReadFile(filepath.Join(d.dir, "data/events")); string(events) != "term\n" {
		t.Errorf("the command saw %q (%v), want only SIGTERM", events, err)
	}
}

// An open connection keeps a command's jail dying. The next command gets the same address.
func TestOneOffAfterDyingJail(t *testing.T) {
	d := newOneOffDaemon(t)
	for range 3 {
		if out, err := d.oneOff("sh", "-c", "/testapp -probe 'http://web/slow?for=40s' & sleep 3").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
}
