// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/test/jailtest"
	"satld/test/testutil"
)

// launcher runs satld in one of the ways that a host can.
type launcher interface {
	// start starts satld, or waits until its supervisor has done so.
	start()
	// kill sends SIGKILL to satld.
	kill()
	// cleanup stops satld, runs `satld cleanup`, and reports whether that succeeded.
	cleanup() bool
	// logFile returns the path of satld's log.
	logFile() string
}

// daemon is a satld with a state directory, network and anchors of its own.
type daemon struct {
	*client.Client
	launcher
	t     *testing.T
	dir   string
	bin   string   // has satld and testapp
	flags []string // of satld
}

// newDaemon starts satld with the image app:1, which has only /testapp.
func newDaemon(t *testing.T, launch func(*daemon) launcher, flags ...string) *daemon {
	t.Helper()
	jailtest.Require(t)
	d := &daemon{t: t, bin: os.Getenv("SATL_E2E_BIN")}
	if d.bin == "" {
		d.bin = t.TempDir()
		run(t, "go", "build", "-o", d.bin+"/", "satld/cmd/satld", "satld/test/e2e/testapp")
	}
	var err error
	d.dir, err = os.MkdirTemp("", "satl-e2e-") // not t.TempDir, which would delete through mounts
	jailtest.Must(t, err)
	d.flags = append(flags, "--socket", d.socket(), "--state-dir", d.dir+"/state", "--listen-addr", "127.0.0.1:23770",
		"--network-name", "sate2e0", "--network-pool", "10.68.0.0/17", "--overlay-pool", "10.68.128.0/17")
	d.Client, err = client.NewClientWithOpts(client.WithHost("unix://" + d.socket()))
	jailtest.Must(t, err)
	d.launcher = launch(d)
	t.Cleanup(d.destroy)
	d.run()

	root, err := exec.Command("tar", "-cf", "-", "-C", d.bin, "testapp").Output()
	jailtest.Must(t, err)
	progress, err := d.ImageImport(t.Context(), image.ImportSource{Source: bytes.NewReader(root), SourceName: "-"}, "app:1", image.ImportOptions{})
	jailtest.Must(t, err)
	defer progress.Close()
	_, err = io.Copy(io.Discard, progress)
	jailtest.Must(t, err)
	return d
}

func (d *daemon) socket() string { return filepath.Join(d.dir, "satl.sock") }

// satl runs the client with the words of a line, and returns its output and exit code.
func (d *daemon) satl(line string) (out string, code int) {
	d.t.Helper()
	program := filepath.Join(d.bin, "satl")
	if _, err := os.Stat(program); err != nil {
		run(d.t, "go", "build", "-o", program, "satld/cmd/satl")
	}
	cmd := exec.Command(program, append([]string{"-H", d.socket()}, strings.Fields(line)...)...) //nolint:gosec // our own program
	printed, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		d.t.Fatal(err)
	}
	return string(printed), cmd.ProcessState.ExitCode()
}

// succeed is satl for a command that must succeed.
func (d *daemon) succeed(line string) {
	d.t.Helper()
	if out, code := d.satl(line); code != 0 {
		d.t.Fatalf("satl %s: %s", line, out)
	}
}

// run starts satld and waits until it answers.
func (d *daemon) run() {
	d.t.Helper()
	d.start()
	d.await("an answer of satld", func() bool {
		_, err := d.ServiceList(d.t.Context(), swarm.ServiceListOptions{})
		return err == nil
	})
}

func (d *daemon) destroy() {
	if d.t.Failed() {
		d.t.Log(testutil.LogExcerpt(d.t, d.logFile()))
	}
	d.await("satld cleanup, see "+d.logFile(), d.cleanup) // fails while jails are dying
	jailtest.Must(d.t, os.RemoveAll(d.dir))
}

// run runs a command that must succeed, and returns its output.
func run(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := jailtest.Run(argv...)
	jailtest.Must(t, err)
	return out
}

// await waits for a condition, long enough for an emulated machine.
func (d *daemon) await(what string, ok func() bool) {
	d.t.Helper()
	for begun := time.Now(); !ok(); time.Sleep(500 * time.Millisecond) {
		if testutil.Expired(begun, 4*time.Minute) {
			d.t.Fatal("timed out waiting for ", what)
		}
	}
}
