// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/test/testutil"
)

// uplink is the address of each engine's machine, besides loopback. Its resolver
// knows no names.
const uplink = "192.0.2.2"

// fewCollections is an environment variable with which engines and clients use less processor time.
const fewCollections = "GOGC=400"

// engine is a daemon under test, in a network namespace of its own.
type engine struct {
	name string // satld or dockerd
	dir  string
	sock string
	net  *nettest.NS
}

// onStartThread runs functions on one thread that lives as long as the tests, so
// that Pdeathsig ends the engines with the tests, and not before.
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

// startEngine starts a daemon that ends with the test.
func startEngine(t *testing.T, name string) *engine {
	t.Helper()
	e := newEngine(t, name)
	e.start(t)
	return e
}

// startEngineInMemory is like startEngine, for a daemon with many builds or short-lived containers. Each unmounts
// an overlay, which on a disk waits for the writes of all other tests.
func startEngineInMemory(t *testing.T, name string) *engine {
	t.Helper()
	e := newEngine(t, name)
	nettest.Must(t, unix.Mount("tmpfs", e.dir, "tmpfs", 0, "mode=700"))
	t.Cleanup(func() {
		// Mounts that the daemon has left make the removal fail.
		if err := errors.Join(os.RemoveAll(filepath.Join(e.dir, "state")), unix.Unmount(e.dir, unix.MNT_DETACH)); err != nil {
			t.Errorf("remove the engine's files: %v", err)
		}
	})
	e.start(t)
	return e
}

// newEngine creates the directory of an engine.
func newEngine(t *testing.T, name string) *engine {
	t.Helper()
	if skipReason != "" {
		t.Skip("SKIPPED: " + skipReason)
	}
	dir, err := os.MkdirTemp(scratch, name+"-")
	nettest.Must(t, err)
	e := &engine{name: name, dir: dir, sock: filepath.Join(dir, "docker.sock")}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("remove the engine's files: %v", err)
		}
	})
	return e
}

// start starts the daemon, and waits until it answers.
func (e *engine) start(t *testing.T) {
	t.Helper()
	name, dir := e.name, e.dir
	namespace := filepath.Base(dir)
	e.createNetwork(t, namespace)
	argv, after := e.commands()
	enter := []string{"nsenter", "--net=/run/netns/" + namespace, "--"}
	log, err := os.Create(filepath.Join(dir, "engine.log"))
	nettest.Must(t, err)
	cmd := exec.Command(enter[0], append(enter[1:], argv...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), fewCollections, "SSL_CERT_FILE="+filepath.Join(dir, "registry.pem"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	started := make(chan error)
	onStartThread <- func() { started <- cmd.Start() }
	nettest.Must(t, <-started)
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(testutil.LogExcerpt(t, log.Name()))
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-exited:
		case <-time.After(testutil.Scaled(30 * time.Second)):
			t.Errorf("%s still runs 30s after SIGTERM", name)
			_ = cmd.Process.Kill()
			<-exited
		}
		log.Close()
		if name == "dockerd" {
			unmountBelow(dir)
		}
		if len(after) > 0 {
			if out, err := exec.Command(enter[0], append(enter[1:], after...)...).CombinedOutput(); err != nil {
				t.Errorf("%v: %v\n%s", after, err, out)
			}
		}
	})
	for start := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		_, err := os.Stat(e.sock)
		if err == nil {
			_, err = e.try("docker", "version")
		}
		if err == nil {
			return
		}
		if testutil.Expired(start, 30*time.Second) {
			t.Fatalf("%s does not answer: %v", name, err)
		}
	}
}

// unmountBelow removes the mounts that dockerd leaves, such as that of the host's
// network namespace.
func unmountBelow(dir string) {
	data, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(data)) {
		if at := strings.Fields(line)[4]; strings.HasPrefix(at, dir+"/") {
			_ = unix.Unmount(at, unix.MNT_DETACH)
		}
	}
}

// commands returns the command line of the daemon, and that of what removes its
// containers and mounts afterwards.
func (e *engine) commands() (run, cleanup []string) {
	in := func(name string) string { return filepath.Join(e.dir, name) }
	if e.name == "dockerd" {
		return []string{"dockerd", "--host", "unix://" + e.sock, "--data-root", in("data"), "--exec-root", in("exec"), "--pidfile", in("pid")}, nil
	}
	satld := filepath.Join(scratch, "bin/satld")
	flags := []string{"--socket", e.sock, "--state-dir", in("state"), "--listen-addr", "127.0.0.1:2377", "--log-level", "debug"}
	return append([]string{satld}, flags...), append([]string{satld, "cleanup", "--no-grace"}, flags...)
}

// createNetwork creates the engine's network, with a registry and a resolver.
func (e *engine) createNetwork(t *testing.T, name string) {
	t.Helper()
	ip := func(args string) {
		t.Helper()
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	ip("netns add " + name)
	t.Cleanup(func() { ip("netns del " + name) })
	for _, args := range []string{
		"link set lo up", "link add eth0 type veth peer name cable", "link set cable up", "link set eth0 up",
		"addr add " + uplink + "/24 dev eth0", "route add default via 192.0.2.1",
	} {
		ip("-n " + name + " " + args)
	}
	e.net = nettest.Open(t, "/run/netns/"+name)

	cert, err := certificate(filepath.Join(e.dir, "registry.pem"))
	nettest.Must(t, err)
	var web net.Listener
	var names net.PacketConn
	nettest.Must(t, e.net.Do(func() (err error) {
		if web, err = net.Listen("tcp4", "127.0.0.1:443"); err == nil {
			names, err = net.ListenPacket("udp4", uplink+":53")
		}
		return err
	}))
	registry := &http.Server{Handler: theRegistry}
	resolver := &dns.Server{PacketConn: names, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, asked *dns.Msg) {
		_ = w.WriteMsg(new(dns.Msg).SetRcode(asked, dns.RcodeNameError))
	})}
	go func() { _ = registry.Serve(tls.NewListener(web, &tls.Config{Certificates: []tls.Certificate{cert}})) }()
	go func() { _ = resolver.ActivateAndServe() }()
	t.Cleanup(func() { registry.Close(); names.Close() })
}

// environment returns the variables with which clients find the engine.
func (e *engine) environment() []string {
	return append(os.Environ(), fewCollections, "DOCKER_HOST=unix://"+e.sock, "DOCKER_CONFIG="+filepath.Join(e.dir, "config"),
		"PATH="+filepath.Join(scratch, "bin")+":"+os.Getenv("PATH"))
}

// command returns a client's command, to be run in the engine's network.
func (e *engine) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=/run/netns/" + filepath.Base(e.dir), "--"}, args...)...)
	cmd.Env = e.environment()
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// try runs a client and returns its output. The error has its messages.
func (e *engine) try(args ...string) (string, error) { return e.tryWith(nil, args...) }

// tryWith is like try, with additional environment variables.
func (e *engine) tryWith(env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testutil.Scaled(3*time.Minute))
	defer cancel()
	var out, messages bytes.Buffer
	cmd := e.command(ctx, args...)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stdout, cmd.Stderr = &out, &messages
	err := cmd.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("still runs after 3m: %w", err)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out.String(), messages.String())
	}
	return strings.TrimSpace(out.String()), err
}

// docker runs the docker CLI, which must succeed, and returns its output.
func (e *engine) docker(t testing.TB, args ...string) string {
	t.Helper()
	out, err := e.try(append([]string{"docker"}, args...)...)
	nettest.Must(t, err)
	return out
}
