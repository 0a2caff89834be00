// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"satld/test/testutil"
)

// Daemon is one satld under test.
type Daemon struct {
	T       *testing.T
	N       int
	Dir     string
	State   string
	Sock    string
	Network string
	Subnet  string // first two bytes of its address pool
	Log     *os.File
	Cmd     *exec.Cmd
	exited  chan error
	Extra   []string
	Env     []string // added to the environment of the tests
	Netns   string   // network namespace it runs in; "" is the machine's
	Cgroup  string   // directory of the cgroup it starts in; "" is that of the tests

	Programs string // directory of the programs it runs; "" is Bin

	mountsOf string // directory in /proc of the process whose mount namespace it runs in; "" is that of the tests
}

// Program returns the path of the satld that the daemon runs.
func (d *Daemon) Program() string { return filepath.Join(cmp.Or(d.Programs, Bin), "satld") }

// daemons numbers the daemons of this test process. processOffset keeps test
// processes that run at the same time apart.
var daemons atomic.Int64

// ProcessOffset returns a number that depends on the process ID.
func ProcessOffset() int {
	h := fnv.New32a()
	fmt.Fprint(h, os.Getpid())
	return int(h.Sum32() % addressRanges)
}

// NewDaemon starts a satld in a scratch directory. When the test ends it
// removes everything that the daemon made, and fails the test if anything is
// left.
func NewDaemon(t *testing.T, extra ...string) *Daemon {
	t.Helper()
	RequireTools(t)
	n := int(daemons.Add(1))
	dir, err := os.MkdirTemp("", "satl-e2e-")
	if err != nil {
		t.Fatal(err)
	}
	slot := takeAddressRange(t, ProcessOffset()+n)
	d := &Daemon{
		T: t, N: n, Dir: dir, State: filepath.Join(dir, "state"), Sock: filepath.Join(dir, "satl.sock"),
		Network: fmt.Sprintf("st%x%d", os.Getpid(), n), Subnet: fmt.Sprintf("10.%d", 130+slot), Extra: extra,
	}
	d.setUp()
	d.Start()
	return d
}

// setUp prepares the first start, and the cleanup after the test.
func (d *Daemon) setUp() {
	d.T.Helper()
	var err error
	d.Log, err = os.Create(filepath.Join(d.Dir, "satld.log"))
	must(d.T, err)
	d.T.Cleanup(func() {
		d.Log.Close()
		if err := os.RemoveAll(d.Dir); err != nil {
			d.T.Errorf("remove scratch directory: %v", err)
		}
	})
	local.provide(d)
	d.T.Cleanup(d.destroy)
}

// addressRanges is how many address ranges the daemons can choose from. Range n
// is 10.(130+n).0.0/16.
const addressRanges = 97

var (
	rangesMu   sync.Mutex
	rangeTaken [addressRanges]bool
)

// takeAddressRange reserves an address range for a daemon until the end of the
// test.
func takeAddressRange(t *testing.T, start int) int {
	t.Helper()
	rangesMu.Lock()
	defer rangesMu.Unlock()
	for i := range addressRanges {
		slot := (start + i) % addressRanges
		if rangeTaken[slot] {
			continue
		}
		rangeTaken[slot] = true
		t.Cleanup(func() {
			rangesMu.Lock()
			defer rangesMu.Unlock()
			rangeTaken[slot] = false
		})
		return slot
	}
	t.Fatal("all address ranges are in use")
	return 0
}

// Flags returns the flags of the daemon's command line.
func (d *Daemon) Flags() []string {
	return append([]string{
		"--socket", d.Sock, "--state-dir", d.State,
		"--listen-addr", fmt.Sprintf("127.0.0.1:%d", 20000+(ProcessOffset()*100+d.N)%10000),
		"--network-name", d.Network, "--network-pool", d.Subnet + ".0.0/17", "--overlay-pool", d.Subnet + ".128.0/17", "--log-level", "debug",
	}, d.Extra...)
}

// onStartThread runs functions on one thread that lives as long as the tests. A
// process that is started there with Pdeathsig dies when the tests are killed
// or time out, and not before (prctl(2), PR_SET_PDEATHSIG).
var onStartThread = func() chan<- func() {
	todo := make(chan func())
	go func() {
		runtime.LockOSThread()
		for do := range todo {
			do()
		}
	}()
	return todo
}()

// StartTied starts a command that is killed if the tests are killed or time out.
func StartTied(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	onStartThread <- func() { started <- cmd.Start() }
	return <-started
}

// InNamespace returns the arguments that run a command in the daemon's network.
func (d *Daemon) InNamespace(argv ...string) []string {
	if d.Netns == "" {
		return argv
	}
	return append(local.enter(d), argv...)
}

// Start runs the daemon and waits until it answers.
func (d *Daemon) Start() {
	d.T.Helper()
	argv := append(d.InNamespace(d.Program()), d.Flags()...)
	if d.Cgroup != "" {
		argv = append([]string{"sh", "-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, d.Cgroup}, argv...)
	}
	d.Cmd = exec.Command(argv[0], argv[1:]...)
	d.Cmd.Stdout, d.Cmd.Stderr = d.Log, d.Log
	d.Cmd.Env = append(os.Environ(), d.Env...)
	if err := StartTied(d.Cmd); err != nil {
		d.T.Fatal(err)
	}
	d.exited = make(chan error, 1)
	cmd, exited := d.Cmd, d.exited
	go func() { exited <- cmd.Wait() }()
	start := time.Now()
	for {
		if _, err := d.Get("/info"); err == nil {
			return
		} else if testutil.Expired(start, 20*time.Second) {
			d.T.Fatalf("satld does not answer after 20s: %v\n%s", err, d.logTail())
		}
		select {
		case err := <-d.exited:
			d.exited <- err
			d.T.Fatalf("satld exited during its start: %v\n%s", err, d.logTail())
		case <-time.After(testutil.Stretched(20 * time.Millisecond)):
		}
	}
}

// Kill sends SIGKILL to the daemon and waits until it has exited.
func (d *Daemon) Kill() { d.end(syscall.SIGKILL) }

// Term is Kill with SIGTERM.
func (d *Daemon) Term() { d.end(syscall.SIGTERM) }

func (d *Daemon) end(sig syscall.Signal) {
	d.T.Helper()
	if d.Cmd == nil {
		return
	}
	_ = d.Cmd.Process.Signal(sig)
	select {
	case err := <-d.exited:
		if sig == syscall.SIGTERM && err != nil {
			d.T.Errorf("satld exited after SIGTERM with %v, want status 0\n%s", err, d.logTail())
		}
	case <-time.After(testutil.Scaled(15 * time.Second)):
		// SIGQUIT makes it write its goroutine stacks to the log.
		_ = d.Cmd.Process.Signal(syscall.SIGQUIT)
		select {
		case <-d.exited:
		case <-time.After(5 * time.Second):
			_ = d.Cmd.Process.Kill()
			<-d.exited
		}
		stacks, _ := os.ReadFile(d.Log.Name())
		d.T.Errorf("satld still runs 15s after %v; its goroutines:\n%s", sig, stacks[max(0, bytes.LastIndex(stacks, []byte("SIGQUIT"))):])
	}
	d.Cmd = nil
}

// logTail returns the end of the daemon's log and saves the whole log.
func (d *Daemon) logTail() string { return testutil.LogExcerpt(d.T, d.Log.Name()) }

// Get sends a GET request to the daemon's API. A status of 400 or more is an
// error.
func (d *Daemon) Get(path string) ([]byte, error) {
	client := UnixClient(d.Sock, testutil.Stretched(10*time.Second))
	resp, err := client.Get("http://satl/v1.47" + path)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var buf bytes.Buffer
	if _, err := buf.ReadFrom(resp.Body); err != nil {
		return nil, err
	}
	if resp.StatusCode >= 400 {
		return nil, fmt.Errorf("GET %s: %s: %s", path, resp.Status, buf.String())
	}
	return buf.Bytes(), nil
}

// Try runs the docker CLI against the daemon.
func (d *Daemon) Try(args ...string) (stdout, stderr string, err error) {
	return d.Client("docker", nil, args...)
}

// Client runs a command line client, docker or satl, against the daemon.
func (d *Daemon) Client(program string, stdin []byte, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(90*time.Second))
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{"-H", "unix://" + d.Sock}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))
	cmd.Stdin = bytes.NewReader(stdin)
	var out, errb bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errb
	err = cmd.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("%s still runs after 90s: %w", strings.Join(args, " "), err)
	}
	return out.String(), errb.String(), err
}

// Docker runs the docker CLI, which must succeed, and returns its trimmed
// output. It retries commands that are refused with "try again": on a busy
// machine the cluster may hold an election and have no leader for a moment.
func (d *Daemon) Docker(args ...string) string {
	d.T.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		out, stderr, err := d.Try(args...)
		if err == nil {
			return strings.TrimSpace(out)
		}
		if !strings.Contains(stderr, ": try again") || testutil.Expired(start, 10*time.Second) {
			d.T.Fatalf("docker %s: %v\nstdout: %s\nstderr: %s", strings.Join(args, " "), err, out, stderr)
		}
	}
}

// Refused runs the docker CLI, which must fail with a message that contains
// want.
func (d *Daemon) Refused(want string, args ...string) {
	d.T.Helper()
	out, stderr, err := d.Try(args...)
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		d.T.Errorf("docker %s: got %v, want it refused: %s", strings.Join(args, " "), err, out)
		return
	}
	if !strings.Contains(stderr, want) {
		d.T.Errorf("docker %s: stderr does not contain %q: %s", strings.Join(args, " "), want, stderr)
	}
}

// Inspect returns the decoded output of `docker inspect` for one object.
func (d *Daemon) Inspect(kind, name string) map[string]any {
	d.T.Helper()
	args := []string{"inspect", name}
	if kind != "" {
		args = []string{kind, "inspect", name}
	}
	var list []map[string]any
	if err := json.Unmarshal([]byte(d.Docker(args...)), &list); err != nil || len(list) != 1 {
		d.T.Fatalf("inspect %s: %v, %d objects", name, err, len(list))
	}
	return list[0]
}

// Path returns the value at a path of keys in a decoded JSON document, or nil.
func Path(doc any, keys ...string) any {
	for _, k := range keys {
		m, ok := doc.(map[string]any)
		if !ok {
			return nil
		}
		doc = m[k]
	}
	return doc
}

// Eventually waits until ok returns true. what names the condition in the
// failure message.
func Eventually(t *testing.T, within time.Duration, what string, ok func() bool) {
	t.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		if ok() {
			return
		}
		if testutil.Expired(start, within) {
			t.Fatalf("condition not met after %s: %s", within, what)
		}
		testutil.Pause(looked)
	}
}

// Task is a service's task as the API returns it.
type Task struct {
	ID           string
	NodeID       string
	Slot         int
	DesiredState string
	Status       struct {
		State, Err, Message string
		ContainerStatus     struct {
			ContainerID string
			PID         int
			ExitCode    int
		}
	}
}

// Tasks lists the tasks of a service, newest last.
func (d *Daemon) Tasks(service string) []Task {
	d.T.Helper()
	list, err := d.TryTasks(service)
	if err != nil {
		d.T.Fatal(err)
	}
	return list
}

// TryTasks is Tasks for a request that may fail.
func (d *Daemon) TryTasks(service string) (list []Task, err error) {
	data, err := d.Get("/tasks?filters=" + `%7B%22service%22%3A%5B%22` + service + `%22%5D%7D`)
	if err != nil {
		return nil, err
	}
	return list, json.Unmarshal(data, &list)
}

// Running lists the tasks of a service whose state and desired state are
// running.
func (d *Daemon) Running(service string) []Task {
	d.T.Helper()
	return slices.DeleteFunc(d.Tasks(service), NotRunning)
}

// NotRunning reports whether the state or the desired state of a task is not running.
func NotRunning(t Task) bool { return t.Status.State != "running" || t.DesiredState != "running" }
