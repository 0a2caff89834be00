// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

// Package jailtest gives tests on a FreeBSD host jails with their own network
// stacks, as servers and as clients. A jail runs the test binary itself,
// started again by jexec(8). For tests only, as root and with the tag
// freebsdhost.
package jailtest

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// taskEnv is the environment variable that tells the test binary what to do in a
// jail: "serve NETWORK ADDR TEXT", "talk NETWORK ADDR" or "flood ADDR COUNT".
const taskEnv = "SATL_JAILTEST_DO"

// Main runs a package's tests, or the task that one of them started in a jail.
func Main(m *testing.M) {
	words := strings.Fields(os.Getenv(taskEnv))
	if len(words) == 0 {
		os.Exit(m.Run())
	}
	var err error
	switch words[0] {
	case "serve":
		err = serve(words[1], words[2], words[3])
	case "flood":
		err = flood(words[1], words[2])
	case "talk":
		err = talk(words[1], words[2])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Require skips the test unless it runs as root.
func Require(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: creating jails needs root")
	}
}

// Must fails the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Run runs a command on the host and returns its output.
func Run(argv ...string) (string, error) {
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(out))
	}
	return string(out), nil
}

// Jail is a jail with its own network stack and the host's root directory. The
// zero value is the host itself.
type Jail struct{ Name string }

// New creates a jail and removes it when the test ends.
func New(t testing.TB, name string) *Jail {
	t.Helper()
	_, err := Run("jail", "-c", "name="+name, "vnet", "persist", "path=/")
	Must(t, err)
	j := &Jail{name}
	_, err = Run("jexec", name, "sysctl", "net.inet.tcp.msl=2000") // else the jail stays dying for a minute
	Must(t, err)
	t.Cleanup(func() { _ = j.Remove() }) // it may be removed already
	return j
}

// Remove removes the jail and kills its processes.
func (j *Jail) Remove() error {
	_, err := Run("jail", "-R", j.Name)
	return err
}

// Dying reports whether the jail was removed but still exists.
func (j *Jail) Dying(t testing.TB) bool {
	t.Helper()
	out, err := Run("jls", "-d", "-h", "name", "dying")
	Must(t, err)
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) == 2 && f[0] == j.Name {
			return true
		}
	}
	return false
}

// Join connects the jail to the host by an epair, with hostAddr on the host's
// end. The jail then acts as a client outside of every bridge.
func (j *Jail) Join(t testing.TB, unit string, hostAddr, addr netip.Prefix) {
	t.Helper()
	for _, c := range [][]string{
		{"ifconfig", "epair" + unit, "create"},
		{"ifconfig", "epair" + unit + "a", "inet", hostAddr.String(), "up"},
		{"ifconfig", "epair" + unit + "b", "-txcsum", "-txcsum6"}, // as from a wire: pf sends no reset for a packet without its checksum
		{"ifconfig", "epair" + unit + "b", "vnet", j.Name},
		{"jexec", j.Name, "ifconfig", "lo0", "up"},
		{"jexec", j.Name, "ifconfig", "epair" + unit + "b", "inet", addr.String(), "up"},
		{"jexec", j.Name, "route", "add", "default", hostAddr.Addr().String()},
	} {
		_, err := Run(c...)
		Must(t, err)
	}
	t.Cleanup(func() {
		_ = j.Remove()
		for range 100 { // wait until the jail's end is back on the host
			if _, err := Run("ifconfig", "epair"+unit+"b"); err == nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if _, err := Run("ifconfig", "epair"+unit+"a", "destroy"); err != nil {
			t.Error(err)
		}
	})
}

// start runs the test binary in the jail until the test ends.
func (j *Jail) start(t testing.TB, what string) (in io.WriteCloser, out *bufio.Reader) {
	t.Helper()
	self, err := os.Executable()
	Must(t, err)
	argv := []string{self}
	if j != nil {
		argv = []string{"jexec", j.Name, self}
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), taskEnv+"="+what)
	cmd.Stderr = os.Stderr
	in, err = cmd.StdinPipe()
	Must(t, err)
	pipe, w, err := os.Pipe()
	Must(t, err)
	cmd.Stdout = w
	Must(t, errors.Join(cmd.Start(), w.Close()))
	ended := make(chan struct{})
	go func() { // reap it at once: a zombie keeps its jail dying
		defer close(ended)
		_ = cmd.Wait() // it may be killed with its jail
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
		pipe.Close()
	})
	return in, bufio.NewReader(pipe)
}

// Serve listens on an address in the jail. It answers each TCP connection with
// text and then echoes, and each datagram with text.
func (j *Jail) Serve(t testing.TB, network, addr, text string) {
	t.Helper()
	_, out := j.start(t, fmt.Sprintf("serve %s %s %s", network, addr, text))
	if line, err := out.ReadString('\n'); line != "ready\n" {
		t.Fatalf("serve %s in jail: %q, %v", addr, line, err)
	}
}

func serve(network, addr, text string) error {
	if strings.HasPrefix(network, "udp") {
		c, err := net.ListenPacket(network, addr)
		if err != nil {
			return err
		}
		fmt.Println("ready")
		buf := make([]byte, 100)
		for {
			_, from, err := c.ReadFrom(buf)
			if err != nil {
				return err
			}
			if _, err := c.WriteTo([]byte(text), from); err != nil {
				return err
			}
		}
	}
	l, err := net.Listen(network, addr)
	if err != nil {
		return err
	}
	fmt.Println("ready")
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			if _, err := fmt.Fprintln(c, text); err == nil {
				_, _ = io.Copy(c, c) // ends with the client
			}
		}()
	}
}

// Talk is a client's connection from a jail.
type Talk struct {
	in  io.WriteCloser
	out *bufio.Reader
	mu  sync.Mutex
	// Hello is the first line the server sent (TCP only).
	Hello string
}

// Talk connects from the jail, or from the host if j is nil.
func (j *Jail) Talk(t testing.TB, network, addr string) (*Talk, error) {
	t.Helper()
	in, out := j.start(t, fmt.Sprintf("talk %s %s", network, addr))
	k := &Talk{in: in, out: out}
	line, err := k.readAnswer()
	k.Hello = line
	return k, err
}

// Ask connects from the jail, or from the host if j is nil, and returns the
// server's first line.
func (j *Jail) Ask(t testing.TB, addr string) (string, error) {
	t.Helper()
	k, err := j.Talk(t, "tcp", addr)
	if err == nil {
		k.in.Close()
	}
	return k.Hello, err
}

// Say sends a line or a datagram and returns the answer. Without a text, it only listens.
func (k *Talk) Say(text string) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, err := fmt.Fprintln(k.in, text); err != nil {
		return "", err
	}
	return k.readAnswer()
}

func (k *Talk) readAnswer() (string, error) {
	line, err := k.out.ReadString('\n')
	line = strings.TrimSuffix(line, "\n")
	if why, failed := strings.CutPrefix(line, "error: "); failed {
		return "", fmt.Errorf("%s", why)
	}
	return line, err
}

func talk(network, addr string) error {
	c, err := (&net.Dialer{Timeout: 3 * time.Second, KeepAlive: -1}).Dial(network, addr)
	if err != nil {
		fmt.Println("error:", err)
		return nil
	}
	defer c.Close()
	answers := bufio.NewReader(c)
	hear := func() {
		_ = c.SetReadDeadline(time.Now().Add(3 * time.Second))
		if strings.HasPrefix(network, "udp") {
			_ = c.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
			buf := make([]byte, 100)
			n, err := c.Read(buf)
			if err != nil {
				fmt.Println("error:", err)
				return
			}
			fmt.Println(string(buf[:n]))
			return
		}
		line, err := answers.ReadString('\n')
		if err != nil {
			fmt.Println("error:", err)
			return
		}
		fmt.Print(line)
	}
	if strings.HasPrefix(network, "udp") {
		fmt.Println("connected")
	} else {
		hear()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if lines.Text() == "" {
			hear()
			continue
		}
		if _, err := fmt.Fprintln(c, lines.Text()); err != nil {
			fmt.Println("error:", err)
			continue
		}
		hear()
	}
	return nil
}
