// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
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

// daemon is one satld under test.
type daemon struct {
	t       *testing.T
	n       int
	dir     string
	state   string
	sock    string
	network string
	subnet  string // first two bytes of its address pool
	log     *os.File
	cmd     *exec.Cmd
	exited  chan error
	extra   []string
	env     []string // added to the environment of the tests
	netns   string   // network namespace it runs in; "" is the machine's
	cgroup  string   // directory of the cgroup it starts in; "" is that of the tests

	programs string // directory of the programs it runs; "" is bin
}

func (d *daemon) program() string { return filepath.Join(cmp.Or(d.programs, bin), "satld") }

// daemons numbers the daemons of this test process. processOffset keeps test
// processes that run at the same time apart.
var daemons atomic.Int64

func processOffset() int {
	h := fnv.New32a()
	fmt.Fprint(h, os.Getpid())
	return int(h.Sum32() % addressRanges)
}

// newDaemon starts a satld in a scratch directory. When the test ends it
// removes everything that the daemon made, and fails the test if anything is
// left.
func newDaemon(t *testing.T, extra ...string) *daemon {
	t.Helper()
	requireTools(t)
	n := int(daemons.Add(1))
	dir, err := os.MkdirTemp("", "satl-e2e-")
	if err != nil {
		t.Fatal(err)
	}
	slot := takeAddressRange(t, processOffset()+n)
	d := &daemon{
		t: t, n: n, dir: dir, state: filepath.Join(dir, "state"), sock: filepath.Join(dir, "satl.sock"),
		network: fmt.Sprintf("st%x%d", os.Getpid(), n), subnet: fmt.Sprintf("10.%d", 130+slot), extra: extra,
	}
	if d.log, err = os.Create(filepath.Join(dir, "satld.log")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.destroy)
	d.start()
	return d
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

func (d *daemon) flags() []string {
	return append([]string{
		"--socket", d.sock, "--state-dir", d.state,
		"--listen-addr", fmt.Sprintf("127.0.0.1:%d", 20000+(processOffset()*100+d.n)%10000),
		"--network-name", d.network, "--network-pool", d.subnet + ".0.0/17", "--overlay-pool", d.subnet + ".128.0/17", "--log-level", "debug",
	}, d.extra...)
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

// inNamespace returns the arguments that run a command in the daemon's network. `ip netns exec` would
// also create a mount namespace, and a restarted daemon would not see the mounts of its containers.
func (d *daemon) inNamespace(argv ...string) []string {
	if d.netns == "" {
		return argv
	}
	return append([]string{"nsenter", "--net=" + netnsDir + d.netns, "--"}, argv...)
}

// start runs the daemon and waits until it answers.
func (d *daemon) start() {
	d.t.Helper()
	argv := append(d.inNamespace(d.program()), d.flags()...)
	if d.cgroup != "" {
		argv = append([]string{"sh", "-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, d.cgroup}, argv...)
	}
	d.cmd = exec.Command(argv[0], argv[1:]...)
	d.cmd.Stdout, d.cmd.Stderr = d.log, d.log
	d.cmd.Env = append(os.Environ(), d.env...)
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	begin := make(chan error)
	onStartThread <- func() { begin <- d.cmd.Start() }
	if err := <-begin; err != nil {
		d.t.Fatal(err)
	}
	d.exited = make(chan error, 1)
	cmd, exited := d.cmd, d.exited
	go func() { exited <- cmd.Wait() }()
	start := time.Now()
	for {
		if _, err := d.get("/info"); err == nil {
			return
		} else if testutil.Expired(start, 20*time.Second) {
			d.t.Fatalf("satld does not answer after 20s: %v\n%s", err, d.logTail())
		}
		select {
		case err := <-d.exited:
			d.exited <- err
			d.t.Fatalf("satld exited during its start: %v\n%s", err, d.logTail())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// kill sends SIGKILL to the daemon and term SIGTERM. Both wait until it has
// exited.
func (d *daemon) kill() { d.end(syscall.SIGKILL) }
func (d *daemon) term() { d.end(syscall.SIGTERM) }

func (d *daemon) end(sig syscall.Signal) {
	d.t.Helper()
	if d.cmd == nil {
		return
	}
	_ = d.cmd.Process.Signal(sig)
	select {
	case err := <-d.exited:
		if sig == syscall.SIGTERM && err != nil {
			d.t.Errorf("satld exited after SIGTERM with %v, want status 0\n%s", err, d.logTail())
		}
	case <-time.After(testutil.Scaled(15 * time.Second)):
		// SIGQUIT makes it write its goroutine stacks to the log.
		_ = d.cmd.Process.Signal(syscall.SIGQUIT)
		select {
		case <-d.exited:
		case <-time.After(5 * time.Second):
			_ = d.cmd.Process.Kill()
			<-d.exited
		}
		stacks, _ := os.ReadFile(d.log.Name())
		d.t.Errorf("satld still runs 15s after %v; its goroutines:\n%s", sig, stacks[max(0, bytes.LastIndex(stacks, []byte("SIGQUIT"))):])
	}
	d.cmd = nil
}

// destroy stops the daemon, runs `satld cleanup` and reports what is left
// behind.
func (d *daemon) destroy() {
	d.term()
	if d.t.Failed() {
		d.t.Log(d.logTail())
	}
	argv := append(d.inNamespace(d.program(), "cleanup"), d.flags()...)
	for start := time.Now(); ; {
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		if err == nil {
			break
		}
		// On an overloaded machine a tool may time out. Retry, as an operator would.
		if !bytes.Contains(out, []byte("deadline exceeded")) || testutil.Expired(start, 20*time.Second) {
			d.t.Errorf("cleanup: %v\n%s", err, out)
			break
		}
	}
	// The shim exits by itself, a moment after its last container.
	left := d.leftovers()
	for start := time.Now(); len(left) > 0 && !testutil.Expired(start, 5*time.Second); left = d.leftovers() {
		time.Sleep(50 * time.Millisecond)
	}
	for _, l := range left {
		d.t.Errorf("left behind: %s", l)
	}
	d.log.Close()
	if err := os.RemoveAll(d.dir); err != nil {
		d.t.Errorf("remove scratch directory: %v", err)
	}
}

// leftovers lists what the daemon has left on the machine.
func (d *daemon) leftovers() []string {
	var left []string
	if data, err := os.ReadFile("/proc/self/mountinfo"); err == nil {
		for line := range strings.Lines(string(data)) {
			if strings.Contains(line, d.dir) {
				left = append(left, "mount "+strings.TrimSpace(line))
			}
		}
	}
	for _, pid := range processesOf(d.dir) {
		argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
		left = append(left, fmt.Sprintf("process %d %q", pid, argv))
	}
	links, _ := net.Interfaces()
	for _, l := range links {
		if l.Name == d.network {
			left = append(left, "interface "+l.Name)
		}
		addrs, _ := l.Addrs()
		for _, a := range addrs {
			if strings.HasPrefix(a.String(), d.subnet+".") {
				left = append(left, "interface "+l.Name+" "+a.String())
			}
		}
	}
	argv := d.inNamespace("nft", "list", "ruleset")
	if out, err := exec.Command(argv[0], argv[1:]...).Output(); err == nil && strings.Contains(string(out), d.subnet+".") {
		left = append(left, "nft rules of "+d.subnet)
	}
	return left
}

// logTail returns the end of the daemon's log and saves the whole log.
func (d *daemon) logTail() string { return testutil.LogExcerpt(d.t, d.log.Name()) }

// get sends a GET request to the daemon's API. A status of 400 or more is an
// error.
func (d *daemon) get(path string) ([]byte, error) {
	client := unixClient(d.sock, 10*time.Second)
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

// try runs the docker CLI against the daemon.
func (d *daemon) try(args ...string) (stdout, stderr string, err error) {
	return d.client("docker", nil, args...)
}

// client runs a command line client, docker or satl, against the daemon.
func (d *daemon) client(program string, stdin []byte, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(90*time.Second))
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{"-H", "unix://" + d.sock}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(d.dir, "docker-config"))
	cmd.Stdin = bytes.NewReader(stdin)
	var out, errb bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errb
	err = cmd.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("%s still runs after 90s: %w", strings.Join(args, " "), err)
	}
	return out.String(), errb.String(), err
}

// docker runs the docker CLI, which must succeed, and returns its trimmed
// output. It retries commands that are refused with "try again": on a busy
// machine the cluster may hold an election and have no leader for a moment.
func (d *daemon) docker(args ...string) string {
	d.t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		out, stderr, err := d.try(args...)
		if err == nil {
			return strings.TrimSpace(out)
		}
		if !strings.Contains(stderr, ": try again") || testutil.Expired(start, 10*time.Second) {
			d.t.Fatalf("docker %s: %v\nstdout: %s\nstderr: %s", strings.Join(args, " "), err, out, stderr)
		}
	}
}

// refused runs the docker CLI, which must fail with a message that contains
// want.
func (d *daemon) refused(want string, args ...string) {
	d.t.Helper()
	out, stderr, err := d.try(args...)
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		d.t.Errorf("docker %s: got %v, want it refused: %s", strings.Join(args, " "), err, out)
		return
	}
	if !strings.Contains(stderr, want) {
		d.t.Errorf("docker %s: stderr does not contain %q: %s", strings.Join(args, " "), want, stderr)
	}
}

// inspect returns the decoded output of `docker inspect` for one object.
func (d *daemon) inspect(kind, name string) map[string]any {
	d.t.Helper()
	args := []string{"inspect", name}
	if kind != "" {
		args = []string{kind, "inspect", name}
	}
	var list []map[string]any
	if err := json.Unmarshal([]byte(d.docker(args...)), &list); err != nil || len(list) != 1 {
		d.t.Fatalf("inspect %s: %v, %d objects", name, err, len(list))
	}
	return list[0]
}

// path returns the value at a path of keys in a decoded JSON document, or nil.
func path(doc any, keys ...string) any {
	for _, k := range keys {
		m, ok := doc.(map[string]any)
		if !ok {
			return nil
		}
		doc = m[k]
	}
	return doc
}

// eventually waits until ok returns true. what names the condition in the
// failure message.
func eventually(t *testing.T, within time.Duration, what string, ok func() bool) {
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

// task is a service's task as the API returns it.
type task struct {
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

// tasks lists the tasks of a service, newest last.
func (d *daemon) tasks(service string) []task {
	d.t.Helper()
	list, err := d.tryTasks(service)
	if err != nil {
		d.t.Fatal(err)
	}
	return list
}

func (d *daemon) tryTasks(service string) (list []task, err error) {
	data, err := d.get("/tasks?filters=" + `%7B%22service%22%3A%5B%22` + service + `%22%5D%7D`)
	if err != nil {
		return nil, err
	}
	return list, json.Unmarshal(data, &list)
}

// running lists the tasks of a service whose state and desired state are
// running.
func (d *daemon) running(service string) []task {
	d.t.Helper()
	return slices.DeleteFunc(d.tasks(service), notRunning)
}

func notRunning(t task) bool { return t.Status.State != "running" || t.DesiredState != "running" }
