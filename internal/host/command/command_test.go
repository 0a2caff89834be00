// SPDX-License-Identifier: BSD-2-Clause

package command

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestRun(t *testing.T) {
	out, err := Run(t.Context(), Command{Argv: []string{"sh", "-c", `cat; echo "$LC_ALL"`}, Stdin: "in\n"})
	if out != "in\nC\n" || err != nil {
		t.Errorf("output %q, error %v", out, err)
	}
	out, err = Run(t.Context(), New("sh", "-c", "echo half; echo why >&2; exit 7"))
	failed := new(Error)
	if out != "" || !errors.As(err, &failed) || failed.Status != 7 || failed.Stderr != "why" || failed.Stdout != "half" {
		t.Fatalf("output %q, error %#v", out, err)
	}
	if text := err.Error(); text != "sh -c echo half; echo why >&2; exit 7: exit status 7: why" {
		t.Error(text)
	}
	if !errors.Is(err, Message("half")) || !errors.Is(err, Message("why")) || errors.Is(err, Message("other")) || errors.Is(errors.New("why"), Message("why")) {
		t.Error("the output is not searched correctly")
	}
	if _, err := Run(t.Context(), New("/nowhere/tool")); err == nil || !strings.Contains(err.Error(), "/nowhere/tool") {
		t.Errorf("got error %v", err)
	}
	if _, err := Run(t.Context(), New("sh", "-c", "echo only here; exit 1")); !strings.HasSuffix(err.Error(), ": only here") {
		t.Errorf("got error %v", err)
	}
}

// A stream can be longer than any timeout, and ends with its context. A command that fails does
// not wait for input that never comes.
func TestRunStream(t *testing.T) {
	var out strings.Builder
	c := Command{Argv: []string{"sh", "-c", "cat; echo why >&2"}, Input: strings.NewReader("data"), Output: &out, Timeout: NoTimeout}
	if text, err := Run(t.Context(), c); text != "" || err != nil || out.String() != "data" {
		t.Errorf("output %q, returned %q, %v", out.String(), text, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	defer w.Close()
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := Run(ctx, Command{Argv: []string{"cat"}, Input: r, Timeout: NoTimeout}); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v", err)
	}
}

// The standard output of a killed command has partial results and no explanation. On a host
// with many interfaces they would fill pages.
func TestErrorOfKilledCommand(t *testing.T) {
	_, err := Run(t.Context(), New("sh", "-c", "echo half of the results; kill -9 $$"))
	failed := new(Error)
	if !errors.As(err, &failed) || failed.Status != -1 || failed.Stdout != "half of the results" {
		t.Fatalf("got error %#v", err)
	}
	if text := err.Error(); strings.Contains(strings.TrimPrefix(text, failed.Command.String()), "results") {
		t.Error(text)
	}
	_, err = Run(t.Context(), New("sh", "-c", "echo why >&2; kill -9 $$"))
	if !strings.HasSuffix(err.Error(), ": why") {
		t.Error(err)
	}
}

// Output that arrives long after the command has exited, as on a busy machine, is not lost.
func TestRunWaitsForOutput(t *testing.T) {
	out, err := Run(t.Context(), New("sh", "-c", "(sleep 2; echo late) & echo early"))
	if out != "early\nlate\n" || err != nil {
		t.Errorf("output %q, error %v", out, err)
	}
	// Cancel only once there is a child process that holds the output open.
	file := filepath.Join(t.TempDir(), "child")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	child := make(chan int, 1)
	go func() {
		defer cancel()
		defer close(child)
		for ctx.Err() == nil {
			text, _ := os.ReadFile(file)
			if line, whole := strings.CutSuffix(string(text), "\n"); whole {
				pid, _ := strconv.Atoi(line)
				child <- pid
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	_, err = Run(ctx, New("sh", "-c", `sleep 60 & echo $! >"$0"; exec sleep 60`, file))
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "holds its output open") {
		t.Errorf("got error %v", err)
	}
	cancel()
	if pid := <-child; pid > 0 {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Error(err)
		}
	}
}

// A command that hangs is killed after its timeout, even if a child process holds its output
// open.
func TestRunIsBounded(t *testing.T) {
	for _, script := range []string{"exec sleep 60", "sleep 3 & exec sleep 60"} {
		begun := time.Now()
		_, err := Run(t.Context(), Command{Argv: []string{"sh", "-c", script}, Timeout: 50 * time.Millisecond})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", script, err)
		}
		if took := time.Since(begun); took > 20*time.Second {
			t.Errorf("%s: took %s", script, took)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Run(ctx, New("true")); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v", err)
	}
}
