// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// daemonOrder is what testDaemon does before it prints "ready".
type daemonOrder struct {
	State, Init string
	Spec        Spec
	Start       bool
	Probe       []string // run this probe, and print "ready" when it runs
	Pause       string   // pause the container with stuckPause, which writes its process ID to this file
	Pauses      []pauseStep
}

// testDaemon is a daemon that prints "ready" and waits to be killed.
func testDaemon(args []string) {
	var o daemonOrder
	if err := json.Unmarshal([]byte(args[0]), &o); err != nil {
		panic(err)
	}
	builtInit = o.Init
	ctx := context.Background()
	m, err := Open(ctx, testConfig(o.State))
	if err != nil {
		panic(err)
	}
	if o.Spec.ID != "" {
		if _, err := m.Create(ctx, o.Spec); err != nil {
			panic(err)
		}
	}
	if o.Start {
		if _, err := m.Start(ctx, o.Spec.ID); err != nil {
			panic(err)
		}
	}
	if o.Pause != "" {
		m.driver = stuckPause{m.driver, o.Pause}
		go m.Pause(ctx, o.Spec.ID)
		for !m.host.Frozen(o.Spec.ID) {
			time.Sleep(time.Millisecond)
		}
	}
	if err := takeSteps(ctx, m, o.Spec.ID, o.Pauses); err != nil {
		panic(err)
	}
	if len(o.Probe) > 0 {
		go m.RunProbe(ctx, o.Spec.ID, o.Probe, &bytes.Buffer{}, func() { fmt.Println("ready") })
	} else {
		fmt.Println("ready")
	}
	select {}
}

// daemon starts testDaemon and waits until it is ready.
func daemon(t *testing.T, o daemonOrder) *exec.Cmd {
	t.Helper()
	o.Init = builtInit
	b, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "test-daemon", string(b))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "ready\n" {
		cmd.Process.Kill()
		cmd.Wait()
		t.Fatalf("the daemon printed %q, %v", line, err)
	}
	return cmd
}

func kill9(cmd *exec.Cmd) {
	cmd.Process.Kill()
	cmd.Wait()
}

// counting prints 1 to n as fast as possible, alternating between stdout and stderr.
func counting(n int) string {
	return fmt.Sprintf(`i=0; while [ $i -lt %d ]; do i=$((i+1)); echo $i; i=$((i+1)); echo $i >&2; done; exit 42`, n)
}

// checkCount checks that 1 to n arrived in order, each once, and the odd ones on stdout.
func checkCount(t *testing.T, n int, stdout, stderr string) {
	t.Helper()
	for first, text := range []string{stdout, stderr} {
		want := first + 1
		for line := range strings.Lines(text) {
			if line != fmt.Sprintf("%d\n", want) {
				t.Fatalf("stream %d: got %q, want %d", first+1, line, want)
			}
			want += 2
		}
		if want < n {
			t.Fatalf("stream %d ends before %d", first+1, want)
		}
	}
}

// checkRising checks that no line arrived twice or out of order.
func checkRising(t *testing.T, text string) {
	t.Helper()
	last := 0
	for line := range strings.Lines(text) {
		var now int
		if _, err := fmt.Sscanf(line, "%d\n", &now); err != nil || now <= last {
			t.Fatalf("%q after %d", line, last)
		}
		last = now
	}
}

// many is the number of lines that leave time to kill something in between.
var many = map[bool]int{false: 20000, true: 300}[runtime.GOOS == "freebsd"]

// A daemon is killed while a container prints, and another one after it has ended.
func TestDaemonKilled(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(counting(many))
	d := daemon(t, daemonOrder{State: n.state, Spec: s, Start: true})
	kill9(d)
	n.open()
	t.Cleanup(n.finish)
	pid, running, err := n.Running(context.Background(), s.ID)
	if err != nil {
		t.Fatal(err)
	}
	if !running {
		t.Log("the container ended before the check: slow machine")
	} else if init, _, _ := n.dir.ReadInit(s.ID); init.Pid != pid {
		t.Errorf("the container has pid %d, had %d", pid, init.Pid)
	}
	if e := n.wait(s.ID); e.Code != 42 {
		t.Errorf("exit %+v, want 42", e)
	}
	out, errs := n.output(s.ID)
	checkCount(t, many, out, errs)
}

func TestExitWhileNoDaemon(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(`read x; echo last words; exit 9`)
	s.OpenStdin, s.StdinOnce = true, true
	d := daemon(t, daemonOrder{State: n.state, Spec: s, Start: true})
	kill9(d)
	// Let it end while only the shim runs.
	f, err := os.OpenFile(filepath.Join(n.state, "jail", "containers", s.ID, "stdin"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.WriteString("go\n")
	f.Close()
	for range 5000 {
		if _, err := os.Stat(filepath.Join(n.state, "jail", "containers", s.ID, "exit.json")); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	n.open()
	t.Cleanup(n.finish)
	if e := n.wait(s.ID); e.Code != 9 {
		t.Errorf("exit %+v, want 9", e)
	}
	if out, _ := n.output(s.ID); out != "last words\n" {
		t.Errorf("unexpected output %q", out)
	}
}

// killShim kills the node's shim and waits for the next one.
func (n *node) killShim() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	pid, _, err := n.shim.Hello(ctx)
	if err != nil {
		n.t.Fatal(err)
	}
	syscall.Kill(pid, syscall.SIGKILL)
	for ctx.Err() == nil {
		if now, _, err := n.shim.Hello(ctx); err == nil && now != pid {
			return
		}
		time.Sleep(2 * time.Millisecond)
	}
	n.t.Fatal("no new shim was started")
}

// The shim is killed repeatedly while a container prints. Every line arrives once, and
// the exit status is kept where the kernel reports it to the next shim. FreeBSD cannot
// move bytes from a pipe to a file in one step, so what a killed shim had read but not
// written is lost there.
func TestShimKilled(t *testing.T) {
	n := newNode(t)
	s := n.spec(`i=0; until [ -e /tmp/stop ]; do i=$((i+1)); echo $i; i=$((i+1)); echo $i >&2; done; exit 42`)
	n.start(s)
	follow := make(chan int, 1)
	go func() {
		lines := 0
		n.Logs(context.Background(), s.ID, LogQuery{Tail: -1, Follow: true}, func(LogLine) error { lines++; return nil })
		follow <- lines
	}()
	const kills = 5
	for range kills {
		n.killShim()
		time.Sleep(20 * time.Millisecond)
	}
	if err := os.WriteFile(filepath.Join(s.Rootfs, "tmp/stop"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	e := n.wait(s.ID)
	t.Logf("%d shims killed, exit %+v", kills, e)
	if e.Code != 42 && (e.Code != -1 || runtime.GOOS == "freebsd") {
		t.Errorf("exit %+v, want 42, or -1 on an older Linux", e)
	}
	out, errs := n.output(s.ID)
	printed := strings.Count(out+errs, "\n")
	if printed == 0 {
		t.Error("no output at all")
	}
	if runtime.GOOS == "freebsd" {
		checkRising(t, out)
		checkRising(t, errs)
	} else {
		checkCount(t, printed, out, errs)
	}
	select {
	case lines := <-follow:
		if lines != printed {
			t.Errorf("a follower saw %d of %d lines", lines, printed)
		}
	case <-time.After(patience):
		t.Error("following the log does not end")
	}
}

// A container survives its daemon and its shim, and the next daemon finds it.
func TestBothKilled(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(`trap 'echo bye; exit 3' TERM; echo hi; while :; do sleep 0.05; done`)
	d := daemon(t, daemonOrder{State: n.state, Spec: s, Start: true})
	pid, _, err := shim.NewClient(shim.Dir(n.state+"/jail"), "", 0).Hello(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	kill9(d)
	syscall.Kill(pid, syscall.SIGKILL)
	n.open()
	t.Cleanup(n.finish)
	n.says(s.ID, "hi") // so it has set its trap
	if err := n.Kill(context.Background(), s.ID, 15); err != nil {
		t.Fatal(err)
	}
	if e := n.wait(s.ID); e.Code != 3 && (e.Code != -1 || runtime.GOOS == "freebsd") {
		t.Errorf("unexpected exit %+v", e)
	}
	if out, _ := n.output(s.ID); out != "hi\nbye\n" {
		t.Errorf("unexpected output %q", out)
	}
}

// Probes end with the daemon.
func TestDaemonKilledDuringProbe(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(noReaper)
	probe := []string{"sh", "-c", "setsid sleep 600 & sleep 600"}
	if onJails { // only the command itself dies; what it started stays until the jail goes
		probe = []string{"sleep", "600"}
	}
	d := daemon(t, daemonOrder{State: n.state, Spec: s, Start: true, Probe: probe})
	kill9(d)
	n.open()
	t.Cleanup(n.finish)
	var left []string
	for range 200 {
		var zombies int
		if left, zombies = n.processes(s.ID); len(left) == 1 && zombies == 0 {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Errorf("processes of the probe are left: %v", left)
}

// Create removes what a crash left of a container with the same ID.
func TestLeftoverOfSameID(t *testing.T) {
	needRuntime(t)
	n := &node{t: t, state: t.TempDir()}
	s := n.spec(`sleep 1000`)
	d := daemon(t, daemonOrder{State: n.state, Spec: s}) // created only
	kill9(d)
	n.open()
	t.Cleanup(n.finish)
	ctx := context.Background()
	if ids, err := n.List(ctx); err != nil || !slices.Contains(ids, s.ID) {
		t.Fatalf("list %v, %v", ids, err)
	}
	old, _, _ := n.dir.ReadInit(s.ID)
	s.Args = []string{"sh", "-c", "echo second"}
	n.start(s)
	if now, _, _ := n.dir.ReadInit(s.ID); now.Pid == old.Pid {
		t.Error("the leftover process was not replaced")
	}
	n.wait(s.ID)
	if out, _ := n.output(s.ID); out != "second\n" {
		t.Errorf("unexpected output %q", out)
	}
	if ticks, err := shim.StartTicks(old.Pid); err == nil && ticks == old.Ticks {
		t.Errorf("process %d of the leftover is still running", old.Pid)
	}
	// The runtime's state without a bundle, and a bundle without state.
	if err := os.RemoveAll(n.dir.Container(s.ID)); err != nil {
		t.Fatal(err)
	}
	n.shim.Forget(ctx, s.ID)
	n.start(s)
	n.wait(s.ID)
	os.RemoveAll(filepath.Join(n.dir.Runtime(), s.ID))
	if err := n.Delete(ctx, s.ID); err != nil {
		t.Error(err)
	}
	if err := n.Delete(ctx, s.ID); err != nil {
		t.Errorf("second delete: %v", err)
	}
	if e := n.wait(s.ID); e.Code != 0 {
		t.Errorf("exit after delete %+v", e)
	}
	if ids, _ := n.List(ctx); len(ids) > 0 {
		t.Errorf("listed after delete: %v", ids)
	}
}

// The shim is killed during a create. Whether or not that fails, Delete leaves nothing.
func TestShimKilledDuringCreate(t *testing.T) {
	n := newNode(t)
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	failed, tries := 0, map[bool]int{false: 8, true: 3}[runtime.GOOS == "freebsd"]
	for i := range tries {
		s := n.spec("sleep 1000")
		pid, _, err := n.shim.Hello(ctx)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			_, err := n.Create(ctx, s)
			done <- err
		}()
		time.Sleep(time.Duration(i) * 6 * time.Millisecond)
		syscall.Kill(pid, syscall.SIGKILL)
		if err := <-done; err != nil {
			failed++
			if !errors.Is(err, ErrCreateInterrupted) {
				t.Errorf("create: %v, want ErrCreateInterrupted", err)
			}
		}
		if err := n.Delete(ctx, s.ID); err != nil {
			t.Errorf("delete: %v", err)
		}
		for n.shim.ensure(ctx) != nil && ctx.Err() == nil {
		}
	}
	t.Logf("%d of %d creates failed", failed, tries)
	if onJails {
		for _, id := range n.ids {
			if left, _ := n.processes(id); len(left) > 0 {
				t.Errorf("%v are left in jail %s", left, id)
			}
		}
		return
	}
	// Look in cgroups: the command line of "runc init" does not contain our state directory.
	procs, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range procs {
		b, _ := os.ReadFile(p + "/cgroup")
		for _, id := range n.ids {
			if st, _ := os.ReadFile(p + "/stat"); strings.Contains(string(b), id) && !strings.Contains(string(st), ") Z ") {
				t.Errorf("%s is left in the cgroup of %s: %s", p, id, st)
			}
		}
	}
}

// stuckPause is a runtime whose pause does not end after it has frozen the container.
type stuckPause struct {
	oci.Driver
	file string // gets its process ID
}

func (d stuckPause) Pause(id string) []string {
	return append([]string{"sh", "-c", `echo $$ >"$0"; "$@"; exec sleep 1000`, d.file}, d.Driver.Pause(id)...)
}
