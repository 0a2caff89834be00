// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/api/internal/httpx"
	"satld/executor"
)

func (f *socketFixture) attach(t testing.TB, o container.AttachOptions) types.HijackedResponse {
	t.Helper()
	resp, err := f.client.ContainerAttach(t.Context(), "web", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(resp.Close)
	return resp
}

// attachable adds a container with an open stdin to the fixture. As with `docker
// run`, it starts after the attach.
func attachable(f *fixture, tty bool, attach func(context.Context, string, io.Reader, io.Writer, io.Writer) error) {
	withContainers(f)
	var ran atomic.Bool
	f.containers.get = func(string) (executor.Snapshot, error) {
		c := webTask()
		c.State, c.Started, c.Config.OpenStdin, c.Config.Tty = executor.Created, time.Time{}, true, tty
		if ran.Load() {
			c.State, c.Started = executor.Exited, logTime
		}
		return c, nil
	}
	f.containers.attach = func(ctx context.Context, id string, stdin io.Reader, stdout, stderr io.Writer) error {
		ran.Store(true)
		return attach(ctx, id, stdin, stdout, stderr)
	}
}

func TestAttach(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	attachable(f.fixture, false, func(_ context.Context, id string, stdin io.Reader, stdout, stderr io.Writer) error {
		in, err := io.ReadAll(stdin)
		fmt.Fprintf(stdout, "got %s in %s", in, id[:4])
		fmt.Fprint(stderr, "and this")
		return err
	})
	resp := f.attach(t, container.AttachOptions{Stream: true, Stdin: true, Stdout: true, Stderr: true, Logs: true})
	fmt.Fprint(resp.Conn, "input")
	if err := resp.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	if _, err := stdcopy.StdCopy(&stdout, &stderr, resp.Reader); err != nil {
		t.Fatal(err)
	}
	if stdout.String() != "got input in 8fec" || stderr.String() != "and this" {
		t.Errorf("stdout %q, stderr %q", stdout.String(), stderr.String())
	}
	if o := f.containers.attached; !o.Logs || o.Seen.State != executor.Created {
		t.Errorf("attached with %+v", o)
	}
}

func TestAttachLogsOnly(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	attachable(f.fixture, true, nil)
	f.containers.logs = sendLines(out("raw\r\n"))
	resp := f.attach(t, container.AttachOptions{Stdout: true, Logs: true})
	if all, err := io.ReadAll(resp.Reader); err != nil || string(all) != "raw\r\n" {
		t.Errorf("output %q, error %v", all, err)
	}
}

// Without OpenStdin a container gets no input, and only requested streams are sent.
func TestAttachOutputOnly(t *testing.T) {
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	f.containers.attach = func(_ context.Context, _ string, stdin io.Reader, stdout, stderr io.Writer) error {
		if stdin != nil || stdout != nil || stderr == nil {
			return errors.New("wrong streams")
		}
		return nil
	}
	resp := f.attach(t, container.AttachOptions{Stream: true, Stdin: true, Stderr: true})
	if all, err := io.ReadAll(resp.Reader); err != nil || len(all) != 0 {
		t.Errorf("output %q, error %v", all, err)
	}
}

// until returns an attach function that waits for its end and reports the cause.
func until(ended chan<- error) func(context.Context, string, io.Reader, io.Writer, io.Writer) error {
	return func(ctx context.Context, _ string, stdin io.Reader, _, _ io.Writer) error {
		if stdin != nil {
			copied := make(chan struct{})
			go func() { defer close(copied); _, _ = io.Copy(io.Discard, stdin) }()
			defer func() { <-copied }() // an attach that waits for input must not hang
		}
		<-ctx.Done()
		ended <- context.Cause(ctx)
		return ctx.Err()
	}
}

func TestAttachDetachKeys(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	ended := make(chan error, 1)
	attachable(f.fixture, true, until(ended))
	resp := f.attach(t, container.AttachOptions{Stream: true, Stdin: true, Stdout: true, Stderr: true})
	fmt.Fprint(resp.Conn, "x\x10\x11") // ctrl-p ctrl-q
	if all, err := io.ReadAll(resp.Reader); err != nil || len(all) != 0 {
		t.Errorf("output %q, error %v", all, err)
	}
	if err := <-ended; !errors.Is(err, httpx.ErrDetached) {
		t.Error(err)
	}
}

// The client disconnects while the container is silent.
func TestAttachClientDisconnects(t *testing.T) {
	for _, stdin := range []bool{true, false} {
		noLeak(t)
		f := newSocketFixture(t, "")
		ended := make(chan error, 1)
		attachable(f.fixture, false, until(ended))
		resp := f.attach(t, container.AttachOptions{Stream: true, Stdin: stdin, Stdout: true})
		resp.Close()
		if err := <-ended; !errors.Is(err, httpx.ErrDetached) {
			t.Error(err)
		}
	}
}

// A client that closes its sending side is still connected.
func TestAttachHalfClosed(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	release := make(chan struct{})
	attachable(f.fixture, false, func(ctx context.Context, _ string, _ io.Reader, stdout, _ io.Writer) error {
		select {
		case <-release:
		case <-ctx.Done():
			return ctx.Err()
		}
		fmt.Fprint(stdout, "still here")
		return nil
	})
	resp := f.attach(t, container.AttachOptions{Stream: true, Stdout: true})
	if err := resp.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	before := f.polls.Load()
	eventually(t, "a second check for a hang-up, so that the first found none", func() bool { return f.polls.Load() >= before+2 })
	close(release)
	var stdout bytes.Buffer
	if _, err := stdcopy.StdCopy(&stdout, io.Discard, resp.Reader); err != nil || stdout.String() != "still here" {
		t.Errorf("output %q, error %v", stdout.String(), err)
	}
}

func TestAttachFails(t *testing.T) {
	f := newSocketFixture(t, "")
	attachable(f.fixture, false, func(context.Context, string, io.Reader, io.Writer, io.Writer) error { return errors.New("no shim") })
	resp := f.attach(t, container.AttachOptions{Stream: true, Stdout: true})
	var stdout bytes.Buffer
	if _, err := stdcopy.StdCopy(&stdout, io.Discard, resp.Reader); err != nil || stdout.String() != "Error attaching: no shim\n" {
		t.Errorf("output %q, error %v", stdout.String(), err)
	}
	if code, _, body := f.do(t, "POST", "/containers/web/attach?detachKeys=nonsense-keys", ""); code != 400 || !strings.Contains(body, "Invalid detach keys") {
		t.Errorf("status %d: %s", code, body)
	}
	paused := webTask()
	paused.State = executor.Paused
	f.containers.get = func(string) (executor.Snapshot, error) { return paused, nil }
	if code, _, body := f.do(t, "POST", "/containers/web/attach?stream=1", ""); code != 409 || !strings.Contains(body, "is paused") {
		t.Errorf("status %d: %s", code, body)
	}
	f.containers.get = func(n string) (executor.Snapshot, error) { return executor.Snapshot{}, noContainer(n) }
	if code, _, _ := f.do(t, "POST", "/containers/x/attach?stream=1", ""); code != 404 {
		t.Errorf("status %d", code)
	}
	if _, err := f.client.ContainerAttach(t.Context(), "x", container.AttachOptions{Stream: true}); err == nil || errdefs.IsConflict(err) {
		t.Errorf("attach: got error %v", err)
	}
}
