// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// stalledClient starts the docker CLI, and stops reading at its first output. finish reads the rest.
func stalledClient(d *harness.Daemon, args ...string) (finish func() (n int64, stderr string, err error)) {
	d.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(3*time.Minute))
	d.T.Cleanup(cancel)
	client := exec.CommandContext(ctx, "docker", append([]string{"-H", "unix://" + d.Sock}, args...)...)
	client.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))
	var stderr bytes.Buffer
	client.Stderr = &stderr
	pipe, err := client.StdoutPipe()
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		d.T.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if _, err := out.Peek(1); err != nil {
		d.T.Fatalf("%q printed nothing: %v: %s", args, client.Wait(), &stderr)
	}
	return func() (int64, string, error) {
		n, err := io.Copy(io.Discard, out)
		if err != nil || ctx.Err() != nil {
			d.T.Fatalf("%q: %v, %v", args, err, ctx.Err())
		}
		err = client.Wait()
		return n, stderr.String(), err
	}
}

// A slow client gets every byte, even of a container that is gone, or else it fails.
func TestSlowClient(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	const size, script = 5_000_000, "head -c 5000000 /dev/zero"
	const gate = "echo; until [ -e /tmp/go ]; do sleep 0.05; done; "
	run := func(name, script string, flags ...string) []string {
		return append(append([]string{"run", "--name", name, "--log-opt", "max-size=1m", "--log-opt", "max-file=6"}, flags...), "app:1", "sh", "-c", script)
	}
	awaitRemoval := func(name string) {
		harness.Eventually(t, 30*time.Second, "the removal of "+name, func() bool { _, found := d.FindContainer(name); return !found })
	}
	complete := func(what string, finish func() (int64, string, error)) {
		t.Helper()
		if n, stderr, err := finish(); n != size || err != nil {
			t.Errorf("%s: %d of %d bytes, %v: %s", what, n, size, err, stderr)
		}
	}

	finish := stalledClient(d, run("auto", script, "--rm")...)
	awaitRemoval("auto")
	complete("run --rm", finish)

	finish = stalledClient(d, run("removed", script)...)
	d.Docker("wait", "removed")
	d.Docker("rm", "removed")
	complete("run, then rm", finish)

	d.Docker(run("followed", gate+"head -c 4999999 /dev/zero", "--rm", "-d")...)
	finish = stalledClient(d, "logs", "-f", "followed")
	d.Docker("exec", "-d", "followed", "touch", "/tmp/go")
	awaitRemoval("followed")
	complete("logs -f", finish)

	for _, tty := range []string{"--tty=false", "--tty"} {
		finish = stalledClient(d, run("rotated", script, tty)...)
		for range 2 {
			d.Docker("wait", "rotated")
			d.Docker("start", "rotated")
		}
		d.Docker("wait", "rotated")
		if n, stderr, err := finish(); err == nil || !strings.Contains(stderr, "incomplete") {
			t.Errorf("%s, with a log that later runs have rotated: %d bytes, %v: %s", tty, n, err, stderr)
		}
		d.Docker("rm", "rotated")

		d.Docker(run("outrun", gate+"head -c 15000000 /dev/zero", "--rm", "-d", tty)...)
		finish = stalledClient(d, "logs", "-f", "outrun")
		d.Docker("exec", "-d", "outrun", "touch", "/tmp/go")
		awaitRemoval("outrun")
		if n, _, err := finish(); err == nil {
			t.Errorf("%s: logs -f fell behind the rotation, but succeeded with %d bytes", tty, n)
		}
	}

	finish = stalledClient(d, run("cut", script, "--rm")...)
	awaitRemoval("cut")
	successor := d.Docker("create", "--name", "cut", "app:1")
	d.Kill()
	if n, _, err := finish(); err == nil {
		t.Errorf("the daemon was killed, but the client succeeded with %d bytes", n)
	}
	d.Start()
	harness.Eventually(t, 30*time.Second, "the removal of all logs", func() bool {
		logs, err := os.ReadDir(filepath.Join(d.State, "jail", "logs"))
		return err == nil && len(logs) == 0
	})
	harness.Eventually(t, 30*time.Second, "only the new container", func() bool { return d.Docker("ps", "-aq", "--no-trunc") == successor })
}

func TestOutputOnFullDiskIsAnError(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	logs := filepath.Join(d.State, "jail", "logs")
	if err := os.MkdirAll(logs, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", logs).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v: %s", err, out)
	}
	defer exec.Command("umount", harness.BySystem("-l", "-f"), logs).Run() // the harness reports a mount that stays
	out, stderr, err := d.Try("run", "--rm", "app:1", "head", "-c", "5000000", "/dev/zero")
	if err == nil || !strings.Contains(stderr, "is the disk full?") {
		t.Errorf("%d bytes, %v: %s", len(out), err, stderr)
	}
}
