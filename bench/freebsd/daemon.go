// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/internal/util/loop"
)

const (
	imageName   = "app:1"
	networkName = "back"
	// patience suits an emulated machine.
	patience = 5 * time.Minute
)

// daemon is a satld with a state directory, networks and anchors of its own.
type daemon struct {
	*client.Client
	programs, dir string
	log           *os.File
	process       *exec.Cmd
}

func startDaemon(programs string) (*daemon, error) {
	dir, err := os.MkdirTemp("", "satl-bench-")
	if err != nil {
		return nil, err
	}
	d := &daemon{programs: programs, dir: dir}
	if d.Client, err = client.NewClientWithOpts(client.WithHost("unix://" + dir + "/satl.sock")); err == nil {
		d.log, err = os.Create(dir + "/satld.log")
	}
	if err == nil {
		d.process = d.satld()
		err = d.process.Start()
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return d, nil
}

func (d *daemon) satld(args ...string) *exec.Cmd {
	cmd := exec.Command(d.programs+"/satld", append(args, "--config", os.DevNull, "--log-output", "stderr",
		"--socket", d.dir+"/satl.sock", "--state-dir", d.dir+"/state", "--listen-addr", "127.0.0.1:0",
		"--network-name", "satbench0", "--network-pool", "10.96.0.0/17", "--overlay-pool", "10.96.128.0/17")...)
	cmd.Stderr = d.log
	return cmd
}

// prepare creates the network and the image, whose files are also the root of plain jails.
func (d *daemon) prepare(ctx context.Context) error {
	root := d.dir + "/root"
	if err := os.MkdirAll(root+"/dev", 0o755); err != nil {
		return err
	}
	for _, program := range []string{d.programs + "/testapp", "/rescue/sleep"} {
		data, err := os.ReadFile(program)
		if err == nil {
			err = os.WriteFile(filepath.Join(root, filepath.Base(program)), data, 0o755)
		}
		if err != nil {
			return err
		}
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err := errors.Join(w.AddFS(os.DirFS(root)), w.Close(), await(ctx, "an answer of satld (try satld doctor)", time.Second, func() (bool, error) {
		_, err := d.ServiceList(ctx, swarm.ServiceListOptions{})
		return err == nil, nil
	}))
	if err != nil {
		return err
	}
	progress, err := d.ImageImport(ctx, image.ImportSource{Source: &archive, SourceName: "-"}, imageName, image.ImportOptions{})
	if err != nil {
		return err
	}
	defer progress.Close()
	if _, err := io.Copy(io.Discard, progress); err != nil {
		return err
	}
	_, err = d.NetworkCreate(ctx, networkName, network.CreateOptions{Driver: "overlay"})
	return err
}

func (d *daemon) remove() error {
	stopErr := errors.Join(d.process.Process.Signal(syscall.SIGTERM), d.process.Wait())
	err := await(context.Background(), "the cleanup of "+d.dir, time.Second, func() (bool, error) {
		return d.satld("cleanup").Run() == nil, nil // it fails while jails are dying
	})
	if err == nil {
		err = os.RemoveAll(d.dir)
	}
	return errors.Join(stopErr, err, d.log.Close())
}

func await(ctx context.Context, what string, poll time.Duration, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if !loop.Sleep(ctx, poll) {
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
}
