// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"satld/jail/shim"
)

// newNodeOf returns a node whose shim is of the given generation.
func newNodeOf(t *testing.T, g shim.Generation) *node {
	t.Helper()
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	n.upgrade(func(cfg *Config) { cfg.generation = &g })
	t.Cleanup(n.finish)
	return n
}

// upgrade closes the Manager, if there is one, and opens another with a changed configuration.
func (n *node) upgrade(change func(*Config)) {
	n.t.Helper()
	if n.Manager != nil {
		if err := n.Close(); err != nil {
			n.t.Fatal(err)
		}
	}
	cfg := testConfig(n.state)
	change(&cfg)
	m, err := Open(context.Background(), cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	n.Manager = m
}

// currentShim returns the pid of the shim that gets new containers, and checks how many it holds.
func (n *node) currentShim(containers int) (pid int) {
	n.t.Helper()
	pid, held, err := n.shim.Hello(context.Background())
	if err != nil || held != containers {
		n.t.Fatalf("the current shim holds %d containers, want %d; %v", held, containers, err)
	}
	return pid
}

func (n *node) awaitShimEnd(pid int) {
	n.t.Helper()
	eventually(n.t, "the end of the earlier shim", func() bool { _, err := shim.StartTicks(pid); return err != nil })
}

// echoing is a container that prints a line of its input, and then exits with 7.
func (n *node) echoing() Spec {
	s := n.spec(`echo on; read line; echo "got $line"; exit 7`)
	s.OpenStdin = true
	return s
}

// attach attaches to a container. done waits until the container's output has ended.
func (n *node) attach(id string) (send func(string), out *syncBuffer, done func()) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	in, w := io.Pipe()
	out = &syncBuffer{}
	attached := make(chan error, 1)
	go func() {
		attached <- n.Attach(ctx, id, FromStart, in, out, nil)
		in.Close()
	}()
	send = func(text string) {
		n.t.Helper()
		if _, err := io.WriteString(w, text); err != nil {
			n.t.Fatalf("write to stdin: %v; attach: %v", err, <-attached)
		}
	}
	return send, out, func() {
		n.t.Helper()
		defer cancel()
		if err := <-attached; err != nil {
			n.t.Errorf("attach: %v", err)
		}
	}
}

// finishEchoing ends a container of echoing, and checks its output and its exit code.
func (n *node) finishEchoing(id string) {
	n.t.Helper()
	send, _, done := n.attach(id)
	send("this\n")
	done()
	if e := n.wait(id); e.Code != 7 {
		n.t.Errorf("exit %+v, want 7", e)
	}
	if out, _ := n.output(id); out != "on\ngot this\n" {
		n.t.Errorf("unexpected output %q", out)
	}
	if err := n.Delete(context.Background(), id); err != nil {
		n.t.Error(err)
	}
}

// After an upgrade, new containers get a shim of the new program. The others keep their process,
// stdio, terminal and exit code, and their shim ends after the last of them.
func TestShimUpgrade(t *testing.T) {
	n := newNodeOf(t, "") // as in the releases with a single shim
	ctx := context.Background()
	piped, waiting, terminal := n.echoing(), n.echoing(), n.spec("")
	terminal.Args, terminal.TTY, terminal.OpenStdin = []string{"sh"}, true, true
	n.start(piped)
	n.start(terminal)
	pid := n.create(waiting)
	first := n.currentShim(3)

	program, err := os.ReadFile(n.cfg.Self)
	if err != nil {
		t.Fatal(err)
	}
	installed := filepath.Join(t.TempDir(), filepath.Base(n.cfg.Self))
	if err := os.WriteFile(installed, program, 0o700); err != nil {
		t.Fatal(err)
	}
	n.upgrade(func(cfg *Config) { cfg.Self = installed })
	between := n.echoing()
	n.start(between)
	second := n.currentShim(1)

	n.restart() // a third program, while both earlier shims run
	newest := n.echoing()
	n.start(newest)
	third := n.currentShim(1)
	n.restart() // no upgrade
	if now := n.currentShim(1); now != third || third == second || second == first {
		t.Fatalf("the shims are %d, %d, %d, and after a restart %d; want one for each program", first, second, third, now)
	}

	if _, err := n.Start(ctx, waiting.ID); err != nil {
		t.Fatal(err)
	}
	if now, running, err := n.Running(ctx, waiting.ID); now != pid || !running {
		t.Errorf("process %d, running %t, %v; want %d", now, running, err, pid)
	}
	exec, err := n.Exec(ctx, piped.ID, ExecSpec{Args: []string{"sh", "-c", "exit 5"}})
	if err != nil {
		t.Fatal(err)
	}
	if code, err := exec.Wait(); code != 5 {
		t.Errorf("exec: exit code %d, %v; want 5", code, err)
	}
	send, out, done := n.attach(terminal.ID)
	if err := n.Resize(ctx, terminal.ID, 99, 33); err != nil {
		t.Fatal(err)
	}
	send("stty size\n")
	out.await(t, "33 99")
	send("exit 4\n")
	done()
	if e := n.wait(terminal.ID); e.Code != 4 {
		t.Errorf("exit %+v, want 4", e)
	}
	n.finishEchoing(piped.ID)
	n.finishEchoing(waiting.ID)
	n.start(terminal) // the next run of a container is a new one
	n.currentShim(2)
	n.awaitShimEnd(first)

	// A daemon that ends at once, like `satld cleanup`, leaves no idle shim either.
	n.finishEchoing(between.ID)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n.awaitShimEnd(second)
	n.open()
	eventually(t, "the plain socket leads to the current shim", func() bool {
		now, _, err := shim.NewClient(n.dir.Dir, "", 0).Hello(ctx)
		return err == nil && now == third
	})
	n.finishEchoing(newest.ID)
}

// Either shim may be killed after an upgrade. The current one adopts only the containers that
// have lost their shim, and keeps them through the next upgrade.
func TestShimKilledAfterUpgrade(t *testing.T) {
	n := newNodeOf(t, "")
	ctx := context.Background()
	const script = `exec <&-; trap 'echo bye; exit 7' TERM; echo on; while :; do sleep 0.05; done`
	old, next := n.spec(script), n.spec(script)
	old.OpenStdin = true // which it closes: its output must be adopted nevertheless
	n.start(old)
	n.says(old.ID, "on")
	first := n.currentShim(1)
	n.upgrade(func(cfg *Config) { cfg.generation = new(shim.Generation("second")) })
	n.start(next)
	n.says(next.ID, "on")
	n.killShim()
	n.currentShim(1)

	if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the adoption", func() bool { _, held, err := n.shim.Hello(ctx); return err == nil && held == 2 })
	second := n.currentShim(2)

	n.restart()
	n.currentShim(0)
	for _, id := range []string{old.ID, next.ID} {
		if err := n.Kill(ctx, id, int(syscall.SIGTERM)); err != nil {
			t.Fatal(err)
		}
		if e := n.wait(id); e.Code != 7 && (e.Code != -1 || runtime.GOOS == "freebsd") {
			t.Errorf("exit %+v, want 7, or -1 on an older Linux", e)
		}
		if out, _ := n.output(id); out != "on\nbye\n" {
			t.Errorf("unexpected output %q", out)
		}
		if err := n.Delete(ctx, id); err != nil {
			t.Error(err)
		}
	}
	n.awaitShimEnd(second)
	eventually(t, "the files of earlier shims are removed", func() bool {
		all, err := n.dir.Generations()
		return err == nil && slices.Equal(all, []shim.Generation{n.shim.generation})
	})
}

// An earlier shim that hangs affects only its own containers.
func TestEarlierShimStopped(t *testing.T) {
	n := newNodeOf(t, "")
	ctx := context.Background()
	old, next := n.echoing(), n.echoing()
	n.start(old)
	first := n.currentShim(1)
	n.upgrade(func(cfg *Config) { cfg.ShimTimeout = time.Second })
	if err := syscall.Kill(first, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resume := func() { syscall.Kill(first, syscall.SIGCONT) }
	defer resume()
	earlier := n.shim.earlier[""]
	eventually(t, "the earlier shim does not answer", func() bool {
		_, _, err := earlier.Hello(ctx)
		return errors.Is(err, shim.ErrNotResponding)
	})
	n.start(next)
	n.finishEchoing(next.ID)
	if err := n.Delete(ctx, old.ID); !errors.Is(err, shim.ErrNotResponding) {
		t.Errorf("delete: unexpected error %v", err)
	}
	resume()
	eventually(t, "an answer", func() bool { why, _ := earlier.Unavailable(); return why == nil })
	n.finishEchoing(old.ID)
	n.awaitShimEnd(first)
}
