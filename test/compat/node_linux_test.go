// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/testutil"
)

// node is a machine for one satld, made of namespaces. Each has the same paths, addresses and host
// name, so that a state directory can move between them and reveals nothing of the host.
type node struct {
	t      *testing.T
	bin    string
	dir    string // has the node's /var/lib and /run
	daemon *exec.Cmd
	exited chan struct{}
}

// boot is the script that sets a node up, and runs satld with its arguments.
const boot = `set -e
mount -t proc proc /proc
cat /proc/sys/kernel/random/uuid >"$NODE/boot_id"
mount --bind "$NODE/boot_id" /proc/sys/kernel/random/boot_id
mount --bind "$NODE/resolv.conf" /etc/resolv.conf
mount --bind "$NODE/hosts" /etc/hosts
mount --bind "$BIN" "$NODE/run/bin"
mount --rbind "$NODE/run" /run
mount --bind "$NODE/lib" /var/lib
busybox hostname node1
ip link set lo up
exec /run/bin/satld "$@" --config /dev/null --listen-addr 127.0.0.1:2377 --metrics-addr 127.0.0.1:9323`

// newNode returns a node with the programs in bin and no state. An empty bin means those of this tree.
func newNode(t *testing.T, bin string) *node {
	t.Helper()
	testutil.Slow(t, "starts containers")
	if !testutil.Privileged() {
		t.Skip("SKIPPED: needs root")
	}
	for _, tool := range []string{"runc", "nft", "ip", "nsenter", "busybox"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIPPED: %v (scripts/debian-setup installs it)", err)
		}
	}
	if out, err := exec.Command("unshare", "--pid", "--net", "--mount", "--uts", "true").CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: cannot create namespaces: %v: %s", err, out)
	}
	var err error
	if bin == "" {
		bin, err = built()
		check(t, err)
	}
	n := &node{t: t, bin: bin}
	n.dir, err = os.MkdirTemp(scratch, "node-") // t.TempDir is too long for a socket
	check(t, err)
	check(t, errors.Join(os.MkdirAll(n.path("run/bin"), 0o755), os.Mkdir(n.path("lib"), 0o755),
		os.WriteFile(n.path("resolv.conf"), []byte("nameserver 127.0.0.1\n"), 0o644),
		os.WriteFile(n.path("hosts"), []byte("127.0.0.1 localhost node1\n"), 0o644)))
	n.tool("sh", "-c", `cp "$(command -v busybox)" "$0"`, n.path("lib/busybox"))
	t.Cleanup(func() {
		n.powerOff()
		if t.Failed() {
			t.Log(testutil.LogExcerpt(t, n.path("satld.log")))
		}
		n.offline("", "cleanup") // cgroups outlive the namespaces
	})
	return n
}

func (n *node) path(name string) string { return filepath.Join(n.dir, name) }

// tool runs a program of the host, and returns its output.
func (n *node) tool(argv ...string) string {
	n.t.Helper()
	out, err := output(exec.Command(argv[0], argv[1:]...))
	check(n.t, err)
	return out
}

func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// command returns a command that runs satld as the first process of the node.
func (n *node) command(args ...string) *exec.Cmd {
	cmd := exec.Command("sh", slices.Concat([]string{"-c", boot, "sh"}, args)...)
	cmd.Dir, cmd.Env = "/", []string{"PATH=" + os.Getenv("PATH"), "NODE=" + n.dir, "BIN=" + n.bin}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	return cmd
}

// offline runs a subcommand of satld, while the daemon is stopped.
func (n *node) offline(stdin string, args ...string) {
	n.t.Helper()
	runtime.LockOSThread() // Pdeathsig refers to the thread
	defer runtime.UnlockOSThread()
	cmd := n.command(args...)
	cmd.Stdin = strings.NewReader(stdin)
	_, err := output(cmd)
	check(n.t, err)
}

// start starts the daemon, and waits until it leads its cluster.
func (n *node) start() {
	n.t.Helper()
	log, err := os.Create(n.path("satld.log"))
	check(n.t, err)
	defer log.Close()
	cmd, started, exited := n.command(), make(chan error), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	go func() {
		runtime.LockOSThread() // Pdeathsig refers to the thread
		defer close(exited)
		started <- cmd.Start()
		_ = cmd.Wait() // the log says why
	}()
	check(n.t, <-started)
	n.daemon, n.exited = cmd, exited
	n.await(is("Ready Leader"), "node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
}

// powerOff ends the daemon, and with it all processes and mounts of the node.
func (n *node) powerOff() {
	if n.daemon == nil {
		return
	}
	_ = n.daemon.Process.Signal(syscall.SIGTERM) // it may have exited
	select {
	case <-n.exited:
	case <-time.After(testutil.Scaled(30 * time.Second)):
		n.t.Error("satld ignores SIGTERM")
		_ = n.daemon.Process.Kill()
		<-n.exited
	}
	n.daemon = nil
}

// try runs the node's satl.
func (n *node) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), testutil.Scaled(time.Minute))
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(n.bin, "satl"), append([]string{"-H", "unix://" + n.path("run/satl.sock")}, args...)...)
	cmd.Dir, cmd.Env = n.dir, []string{"HOME=" + n.dir, "TZ=UTC", "GOGC=off"} // collecting only slows its start
	return output(cmd)
}

// satl is like try, for a command that must succeed.
func (n *node) satl(args ...string) string {
	n.t.Helper()
	out, err := n.try(args...)
	check(n.t, err)
	return out
}

// eventually calls try until it succeeds.
func (n *node) eventually(try func() error) {
	n.t.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		err := try()
		if err == nil {
			return
		}
		if testutil.Expired(start, 30*time.Second) {
			n.t.Fatal(err)
		}
		testutil.Pause(looked)
	}
}

// await repeats a command of satl until it succeeds with output that ok accepts, and returns that.
func (n *node) await(ok func(out string) bool, args ...string) (out string) {
	n.t.Helper()
	n.eventually(func() (err error) {
		if out, err = n.try(args...); err == nil && !ok(out) {
			return fmt.Errorf("satl %s still prints %q", strings.Join(args, " "), out)
		}
		return err
	})
	return out
}

func is(want string) func(string) bool { return func(out string) bool { return out == want } }

// request sends a request without a body to the API.
func (n *node) request(method, path string) (status int, body []byte) {
	n.t.Helper()
	client := http.Client{Timeout: testutil.Scaled(time.Minute), Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", n.path("run/satl.sock"))
		},
	}}
	req, err := http.NewRequest(method, "http://satl"+path, nil)
	check(n.t, err)
	resp, err := client.Do(req)
	check(n.t, err)
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	check(n.t, err)
	return resp.StatusCode, body
}

// fetch gets a page from a port of the node, as soon as that is open.
func (n *node) fetch(url string) (page string) {
	n.t.Helper()
	n.eventually(func() (err error) {
		page, err = output(exec.Command("nsenter", "--net", "--target", strconv.Itoa(n.daemon.Process.Pid), "busybox", "wget", "-q", "-Y", "off", "-O", "-", url))
		return err
	})
	return page
}
