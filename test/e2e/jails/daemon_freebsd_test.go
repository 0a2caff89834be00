// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/test/jailtest"
	"satld/test/testutil"
)

// oldSatld, if set, is the program of an earlier release, which runs until the first restart.
var oldSatld = os.Getenv("SATL_TEST_OLD_SATLD")

// daemon is a satld with a state directory, network and anchors of its own.
type daemon struct {
	*client.Client
	t   *testing.T
	dir string
	bin string // has satld and testapp
	log *os.File
	cmd *exec.Cmd
}

// newDaemon starts satld with the image app:1, which has only /testapp.
func newDaemon(t *testing.T) *daemon {
	t.Helper()
	jailtest.Require(t)
	d := &daemon{t: t, bin: os.Getenv("SATL_E2E_BIN")}
	if d.bin == "" {
		d.bin = t.TempDir()
		_, err := jailtest.Run("go", "build", "-o", d.bin+"/", "satld/cmd/satld", "satld/test/e2e/testapp")
		jailtest.Must(t, err)
	}
	var err error
	d.dir, err = os.MkdirTemp("", "satl-e2e-") // not t.TempDir, which would delete through mounts
	jailtest.Must(t, err)
	d.log, err = os.Create(filepath.Join(d.dir, "satld.log"))
	jailtest.Must(t, err)
	d.Client, err = client.NewClientWithOpts(client.WithHost("unix://" + d.dir + "/satl.sock"))
	jailtest.Must(t, err)
	t.Cleanup(d.destroy)
	d.run(cmp.Or(oldSatld, d.satld()))

	root, err := exec.Command("tar", "-cf", "-", "-C", d.bin, "testapp").Output()
	jailtest.Must(t, err)
	progress, err := d.ImageImport(t.Context(), image.ImportSource{Source: bytes.NewReader(root), SourceName: "-"}, "app:1", image.ImportOptions{})
	jailtest.Must(t, err)
	defer progress.Close()
	_, err = io.Copy(io.Discard, progress)
	jailtest.Must(t, err)
	return d
}

func (d *daemon) satld() string { return filepath.Join(d.bin, "satld") }

func (d *daemon) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, append(args,
		"--config", os.DevNull, "--socket", d.dir+"/satl.sock", "--state-dir", d.dir+"/state", "--listen-addr", "127.0.0.1:23770",
		"--network-name", "sate2e0", "--network-pool", "10.68.0.0/17", "--overlay-pool", "10.68.128.0/17", "--log-output", "stderr")...)
	cmd.Stdout, cmd.Stderr = d.log, d.log
	return cmd
}

func (d *daemon) run(program string) {
	d.t.Helper()
	cmd := d.command(program)
	jailtest.Must(d.t, cmd.Start())
	d.cmd = cmd
	d.await("an answer of satld", func() bool {
		_, err := d.ServiceList(d.t.Context(), swarm.ServiceListOptions{})
		return err == nil
	})
}

func (d *daemon) kill() {
	if d.cmd != nil {
		d.cmd.Process.Kill()
		d.cmd.Wait()
		d.cmd = nil
	}
}

func (d *daemon) destroy() {
	defer d.log.Close()
	d.kill()
	if d.t.Failed() {
		d.t.Log(testutil.LogExcerpt(d.t, d.log.Name()))
	}
	d.await("satld cleanup, see "+d.log.Name(), func() bool { return d.command(d.satld(), "cleanup").Run() == nil }) // fails while jails are dying
	jailtest.Must(d.t, os.RemoveAll(d.dir))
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

// tasks returns how many tasks a service has had, and the containers of those that run.
func (d *daemon) tasks(service string) (all int, running []string) {
	d.t.Helper()
	list, err := d.TaskList(d.t.Context(), swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", service))})
	jailtest.Must(d.t, err)
	for _, task := range list {
		if task.Status.State == swarm.TaskStateRunning {
			running = append(running, task.Status.ContainerStatus.ContainerID)
		}
	}
	return len(list), running
}
