// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/jail"
)

// Input in the same packet as the request is not lost.
func TestExecStdinWithRequest(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	f.containers.exec, _ = runs(cat)
	id := f.create(t, container.ExecOptions{Cmd: []string{"cat"}, AttachStdin: true, AttachStdout: true, Tty: true})
	conn := f.dial(t)
	body := `{"Tty":true}`
	fmt.Fprintf(conn, "POST /v1.51/exec/%s/start HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n%searly", id, len(body), body)
	_ = conn.CloseWrite()
	br := bufio.NewReader(conn)
	resp, err := http.ReadResponse(br, nil)
	if err != nil || resp.StatusCode != 101 {
		t.Fatalf("response %v, error %v", resp, err)
	}
	if rest, err := io.ReadAll(br); err != nil || string(rest) != "early" {
		t.Errorf("output %q, error %v", rest, err)
	}
}

// If a process ends without reading its input, the client sees a clean end and not a
// connection reset.
func TestExecUnreadStdin(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	release := make(chan struct{})
	f.containers.exec, _ = runs(func(spec jail.ExecSpec) int { <-release; fmt.Fprint(spec.Stdout, "bye"); return 0 })
	id := f.create(t, container.ExecOptions{Cmd: []string{"true"}, AttachStdin: true, AttachStdout: true})
	resp := f.attachExec(t, id, false)
	if _, err := resp.Conn.Write(make([]byte, 6<<10)); err != nil { // a socket of FreeBSD holds 8 KiB
		t.Fatal(err)
	}
	close(release)
	var stdout bytes.Buffer
	if _, err := stdcopy.StdCopy(&stdout, io.Discard, resp.Reader); err != nil || stdout.String() != "bye" {
		t.Errorf("output %q, error %v", stdout.String(), err)
	}
	resp.Close()
}

// After the detach keys the process continues, and its exit code is recorded.
func TestExecDetachKeys(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	release := make(chan struct{})
	inputEnded := make(chan struct{})
	f.containers.exec, _ = runs(func(spec jail.ExecSpec) int {
		go func() {
			defer close(inputEnded)
			_, _ = io.Copy(io.Discard, spec.Stdin)
			select {
			case <-release:
			default:
				t.Error("detaching ended the input, at which a shell exits")
			}
		}()
		<-release
		fmt.Fprint(spec.Stdout, "lost output")
		return 9
	})
	_, live, cancel := f.events.Subscribe(time.Time{})
	defer cancel()
	id := f.create(t, container.ExecOptions{Cmd: []string{"sh", "-i"}, Tty: true, AttachStdin: true, AttachStdout: true, DetachKeys: "ctrl-a,z"})
	resp := f.attachExec(t, id, true)
	fmt.Fprint(resp.Conn, "x\x01z")
	if rest, err := io.ReadAll(resp.Reader); err != nil || len(rest) != 0 {
		t.Errorf("output %q, error %v", rest, err)
	}
	if e, _ := f.client.ContainerExecInspect(t.Context(), id); !e.Running {
		t.Error("detaching ended the process")
	}
	close(release)
	<-inputEnded
	eventually(t, "the end is recorded", func() bool {
		e, err := f.client.ContainerExecInspect(t.Context(), id)
		return err == nil && !e.Running && e.ExitCode == 9
	})
	var actions []string
	for range 4 {
		m := <-live
		actions = append(actions, string(m.Action))
		if m.Actor.ID != webID || m.Actor.Attributes["execID"] != id || m.Actor.Attributes["image"] != "bb:1" {
			t.Errorf("event: got %+v", m)
		}
		if m.Action == "exec_die" && m.Actor.Attributes["exitCode"] != "9" {
			t.Errorf("event: got %+v", m)
		}
	}
	if got := strings.Join(actions, ", "); got != "exec_create: sh -i, exec_start: sh -i, exec_detach, exec_die" {
		t.Error(got)
	}
}

// After a disconnect the process continues without input. Its output is discarded
// and its exit code recorded.
func TestExecClientDisconnects(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	f.containers.exec, _ = runs(func(spec jail.ExecSpec) int {
		_, _ = io.Copy(io.Discard, spec.Stdin) // until the client disconnects
		for range 1000 {
			if n, err := spec.Stdout.Write(make([]byte, 4096)); n != 4096 || err != nil {
				return 1
			}
		}
		return 4
	})
	id := f.create(t, container.ExecOptions{Cmd: []string{"sh"}, AttachStdin: true, AttachStdout: true})
	resp := f.attachExec(t, id, false)
	resp.Close()
	eventually(t, "the exec ends", func() bool {
		e, err := f.client.ContainerExecInspect(t.Context(), id)
		return err == nil && !e.Running && e.ExitCode == 4
	})
}

// A slow client slows the process down and gets all output.
func TestExecSlowClient(t *testing.T) {
	noLeak(t)
	f := newSocketFixture(t, "")
	withContainers(f.fixture)
	const size, buffered = 4 << 20, 1 << 20 // more than the socket and the client hold
	var read byteCount
	f.containers.exec, _ = runs(func(spec jail.ExecSpec) int {
		_, _ = spec.Stdout.Write(bytes.Repeat([]byte("x"), size))
		if n := read.Load(); n < size-buffered {
			t.Errorf("the process went on when the client had read %d bytes", n)
		}
		return 0
	})
	id := f.create(t, container.ExecOptions{Cmd: []string{"sh"}, AttachStdout: true})
	resp := f.attachExec(t, id, false)
	if _, err := resp.Reader.Peek(1); err != nil { // the process has begun to write
		t.Fatal(err)
	}
	if e, _ := f.client.ContainerExecInspect(t.Context(), id); !e.Running {
		t.Error("ended before its output was read")
	}
	if n, err := stdcopy.StdCopy(io.Discard, io.Discard, io.TeeReader(resp.Reader, &read)); err != nil || n != size {
		t.Errorf("%d bytes, %v", n, err)
	}
}

// byteCount counts the bytes that are written to it.
type byteCount struct{ atomic.Int64 }

func (c *byteCount) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}
