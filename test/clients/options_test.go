// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/test/testutil"
)

// serviceFlags translates the flags of `run` to those of `service create`.
var serviceFlags = strings.NewReplacer(
	"--group-add=", "--group=", "--add-host=", "--host=", "--label=", "--container-label=",
	"--memory=", "--limit-memory=", "--cpus=", "--limit-cpu=", "--pids-limit=", "--limit-pids=",
)

// optionUse is what an option did to a container or a task.
type optionUse struct {
	shown string // the output of optionCase.show, or refused
	why   string // of a refusal
}

func refusal(why string) optionUse { return optionUse{refused, strings.Join(strings.Fields(why), " ")} }

// TestOptions gives a container and a service the same options. On satld both must have the
// expected effect. On dockerd they have it too, or else the case says what happens there.
func TestOptions(t *testing.T) {
	if !*full {
		t.Skip("SKIPPED: starts 200 containers on each engine; `make clients` runs it")
	}
	t.Parallel()
	for _, name := range engineNames() {
		t.Run(name, func(t *testing.T) {
			e := startEngine(t, name)
			if name == "dockerd" {
				e.docker(t, "swarm", "init", "--advertise-addr", uplink)
			}
			e.docker(t, "pull", "--quiet", "busybox")
			paths := strings.NewReplacer("$DIR", mountSource(t))
			for i, c := range optionCases {
				t.Run(c.flags, func(t *testing.T) {
					t.Parallel()
					t.Cleanup(func() { record("options", e.name, c.flags, t) })
					id := fmt.Sprint("option", i)
					flags := func(text string) []string { return strings.Fields(paths.Replace(text)) }
					c.judge(t, e, "run", e.runWith(t, id, flags(c.flags), c), c.oldRun)
					if c.runOnly {
						c.want = refused
					}
					c.judge(t, e, "service", e.serveWith(t, id, flags(cmp.Or(c.service, serviceFlags.Replace(c.flags))), c), c.oldService)
				})
			}
		})
	}
}

// judge compares the effect of an option with the expected one. A dockerd may also show old.
func (c optionCase) judge(t *testing.T, e *engine, command string, got optionUse, old string) {
	t.Helper()
	if got.shown != c.want && (e.name != "dockerd" || old == "" || got.shown != old) {
		t.Errorf("%s: got %q, want %q. %s", command, got.shown, c.want, got.why)
	}
}

// mountSource returns a directory with a file, and with another file system at "below".
func mountSource(t *testing.T) string {
	dir := t.TempDir()
	below := filepath.Join(dir, "below")
	nettest.Must(t, os.Mkdir(below, 0o755))
	nettest.Must(t, unix.Mount("tmpfs", below, "tmpfs", 0, ""))
	t.Cleanup(func() { nettest.Must(t, unix.Unmount(below, unix.MNT_DETACH)) })
	for _, in := range []string{dir, below} {
		nettest.Must(t, os.WriteFile(filepath.Join(in, "file"), []byte("text"), 0o644))
	}
	return dir
}

// command returns the image and the command. It lives until a healthcheck has had its turn.
func (c optionCase) command() []string {
	script := cmp.Or(c.show, "true")
	if strings.Contains(c.flags, "--health-cmd") {
		script = "until [ -e /tmp/probed ]; do sleep 0.1; done; " + script
	}
	return []string{"busybox", "sh", "-c", script + "; true"}
}

func (e *engine) runWith(t *testing.T, name string, flags []string, c optionCase) optionUse {
	t.Helper()
	args := append(append([]string{"docker", "run", "--name", name}, flags...), c.command()...)
	out, err := e.try(args...)
	if err != nil {
		return refusal(err.Error())
	}
	return e.observe(t, name, out, c)
}

func (e *engine) serveWith(t *testing.T, name string, flags []string, c optionCase) optionUse {
	t.Helper()
	args := append([]string{"docker", "service", "create", "--detach", "--no-resolve-image", "--restart-condition=none", "--name", name}, flags...)
	if _, err := e.try(append(args, c.command()...)...); err != nil {
		return refusal(err.Error())
	}
	defer e.docker(t, "service", "rm", name)
	for start := time.Now(); ; {
		asked := time.Now()
		task, status, _ := strings.Cut(e.docker(t, "service", "ps", "--no-trunc", "--format", "{{.Name}}.{{.ID}} {{.CurrentState}} {{.Error}}", name), " ")
		switch state, _, _ := strings.Cut(status, " "); {
		case state == "Complete":
			out, err := e.try("docker", "logs", task)
			if c.show != "" {
				nettest.Must(t, err)
			}
			return e.observe(t, task, out, c)
		case state == "Rejected", state == "Failed", strings.Contains(status, "no suitable node"):
			return refusal("its task: " + status)
		case testutil.Expired(start, 30*time.Second):
			return refusal("its task does not end: " + status)
		}
		testutil.Pause(asked)
	}
}

// observe returns the output of a container that has ended, and what inspect shows of it.
func (e *engine) observe(t *testing.T, container, output string, c optionCase) optionUse {
	t.Helper()
	if c.inspect != "" {
		output += " " + e.docker(t, "container", "inspect", "--format", c.inspect, container)
	}
	return optionUse{shown: cmp.Or(strings.Join(strings.Fields(output), " "), accepted)}
}
