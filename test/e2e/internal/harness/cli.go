// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// ExpectSatl runs satl, and checks its exit code and a part of its output.
func (d *Daemon) ExpectSatl(code int, want, line string) {
	d.T.Helper()
	if out, got := d.Satl(strings.Fields(line)...); got != code || !strings.Contains(out, want) {
		d.T.Fatalf("satl %s: exit code %d, want %d and %q\n%s", line, got, code, want, out)
	}
}

// Satl runs the satl client and returns its output, stdout before stderr, and
// its exit code.
func (d *Daemon) Satl(args ...string) (string, int) {
	d.T.Helper()
	out, stderr, err := d.Client(filepath.Join(Bin, "satl"), nil, stretchWaits(args)...)
	exit := new(exec.ExitError)
	switch {
	case err == nil:
		return out + stderr, 0
	case errors.As(err, &exit):
		return out + stderr, exit.ExitCode()
	}
	d.T.Fatalf("satl %s: %v", strings.Join(args, " "), err)
	return "", 0
}

// stretchWaits stretches each --wait-timeout that is a test's deadline. A short one is meant to expire.
func stretchWaits(args []string) []string {
	const shortestDeadline = 30 * time.Second
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		if args[i-1] != "--wait-timeout" {
			continue
		}
		if d, err := time.ParseDuration(args[i]); err == nil && d >= shortestDeadline {
			args[i] = testutil.Stretched(d).String()
		}
	}
	return args
}

// Background starts a client that does not end by itself. stop kills it, as does the end of the test.
func (d *Daemon) Background(program string, args ...string) (output *testutil.Buffer, stop func()) {
	d.T.Helper()
	output = new(testutil.Buffer)
	cmd := exec.Command(program, append([]string{"-H", "unix://" + d.Sock}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		d.T.Fatal(err)
	}
	stop = func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
	d.T.Cleanup(func() {
		if stop(); d.T.Failed() {
			d.T.Logf("%s %q:\n%s", program, args, output)
		}
	})
	return output, stop
}

// Install replaces the programs in a directory with new files, as a package manager does.
func Install(t *testing.T, from, to string) {
	t.Helper()
	for _, program := range []string{"satld", "satl", "satl-init"} {
		mustExecute(t, "install", filepath.Join(from, program), to)
	}
}
