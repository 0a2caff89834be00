// SPDX-License-Identifier: BSD-2-Clause

package e2e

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

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// stalledClient starts the docker CLI, and stops reading at its first output. finish reads the rest.
func (d *daemon) stalledClient(args ...string) (finish func() (n int64, stderr string, err error)) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(3*time.Minute))
	d.t.Cleanup(cancel)
	client := exec.CommandContext(ctx, "docker", append([]string{"-H", "unix://" + d.sock}, args...)...)
	client.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.dir, "docker-config"))
	var stderr bytes.Buffer
	client.Stderr = &stderr
	pipe, err := client.StdoutPipe()
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		d.t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if _, err := out.Peek(1); err != nil {
		d.t.Fatalf("%q printed nothing: %v: %s", args, client.Wait(), &stderr)
	}
	return func() (int64, string, error) {
		n, err := io.Copy(io.Discard, out)
		if err != nil || ctx.Err() != nil {
			d.t.Fatalf("%q: %v, %v", args, err, ctx.Err())
		}
		err = client.Wait()
		return n, stderr.String(), err
	}
}

// A slow client gets every byte, even of a container that is gone, or else it fails.
func TestSlowClient(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	const size, script = 5_000_000, "head -c 5000000 /dev/zero"
	const gate = "echo; until [ -e /tmp/go ]; do sleep 0.05; done; "
	run := func(name, script string, flags ...string) []string {
		return append(append([]string{"run", "--name", name, "--log-opt", "max-size=1m", "--log-opt", "max-file=6"}, flags...), "app:1", "sh", "-c", script)
	}
	awaitRemoval := func(name string) {
		eventually(t, 30*time.Second, "the removal of "+name, func() bool { _, found := d.findContainer(name); return !found })
	}
	complete := func(what string, finish func() (int64, string, error)) {
		t.Helper()
		if n, stderr, err := finish(); n != size || err != nil {
			t.Errorf("%s: %d of %d bytes, %v: %s", what, n, size, err, stderr)
		}
	}

	finish := d.stalledClient(run("auto", script, "--rm")...)
	awaitRemoval("auto")
	complete("run --rm", finish)

	finish = d.stalledClient(run("removed", script)...)
	d.docker("wait", "removed")
	d.docker("rm", "removed")
	complete("run, then rm", finish)

	d.docker(run("followed", gate+"head -c 4999999 /dev/zero", "--rm", "-d")...)
	finish = d.stalledClient("logs", "-f", "followed")
	d.docker("exec", "-d", "followed", "touch", "/tmp/go")
	awaitRemoval("followed")
	complete("logs -f", finish)

	for _, tty := range []string{"--tty=false", "--tty"} {
		finish = d.stalledClient(run("rotated", script, tty)...)
		for range 2 {
			d.docker("wait", "rotated")
			d.docker("start", "rotated")
		}
		d.docker("wait", "rotated")
		if n, stderr, err := finish(); err == nil || !strings.Contains(stderr, "incomplete") {
			t.Errorf("%s, with a log that later runs have rotated: %d bytes, %v: %s", tty, n, err, stderr)
		}
		d.docker("rm", "rotated")

		d.docker(run("outrun", gate+"head -c 15000000 /dev/zero", "--rm", "-d", tty)...)
		finish = d.stalledClient("logs", "-f", "outrun")
		d.docker("exec", "-d", "outrun", "touch", "/tmp/go")
		awaitRemoval("outrun")
		if n, _, err := finish(); err == nil {
			t.Errorf("%s: logs -f fell behind the rotation, but succeeded with %d bytes", tty, n)
		}
	}

	finish = d.stalledClient(run("cut", script, "--rm")...)
	awaitRemoval("cut")
	successor := d.docker("create", "--name", "cut", "app:1")
	d.kill()
	if n, _, err := finish(); err == nil {
		t.Errorf("the daemon was killed, but the client succeeded with %d bytes", n)
	}
	d.start()
	eventually(t, 30*time.Second, "the removal of all logs", func() bool {
		logs, err := os.ReadDir(filepath.Join(d.state, "jail", "logs"))
		return err == nil && len(logs) == 0
	})
	eventually(t, 30*time.Second, "only the new container", func() bool { return d.docker("ps", "-aq", "--no-trunc") == successor })
}

func TestOutputOnFullDiskIsAnError(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	logs := filepath.Join(d.state, "jail", "logs")
	if err := os.MkdirAll(logs, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", logs, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(logs, unix.MNT_DETACH)
	out, stderr, err := d.try("run", "--rm", "app:1", "head", "-c", "5000000", "/dev/zero")
	if err == nil || !strings.Contains(stderr, "is the disk full?") {
		t.Errorf("%d bytes, %v: %s", len(out), err, stderr)
	}
}
