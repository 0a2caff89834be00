// SPDX-License-Identifier: BSD-2-Clause

// Command tool implements every program of the fake FreeBSD host. It acts as
// the program it is called as, on the state in the directory beside its own.
// Behaviour and output follow the manual pages of FreeBSD and what was captured
// on real hosts.
//
// A run of the tests starts it about 20,000 times, so it prepares nothing that
// a call may not need, such as regular expressions.
//
//go:debug updatemaxprocs=0
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"satld/test/fakefreebsd/world"
)

// call is one run of a program.
type call struct {
	world.Call
	dir   string // of the host's state
	w     *world.World
	fault world.Fault
	arg   map[string]string // by the words in capitals of its form
	rest  []string          // the arguments that "..." stands for
	out   strings.Builder

	stream []byte // input of zfs receive
}

// ocijail runs on the first thread, because it holds the parent-death signal.
// An exec from another thread would lose it. Locking starts another thread,
// which the other tools can do without.
func init() {
	if os.Getenv(childEnv) != "" || filepath.Base(os.Args[0]) == "ocijail" {
		runtime.LockOSThread()
	}
}

func main() {
	if os.Getenv(childEnv) != "" {
		runChild()
	}
	self, err := exec.LookPath(os.Args[0])
	if err != nil {
		fmt.Fprintln(os.Stderr, "fake freebsd:", err)
		os.Exit(99)
	}
	c := &call{dir: filepath.Join(filepath.Dir(filepath.Dir(self)), "state")}
	c.Call = world.Call{ID: fmt.Sprintf("%d.%d", os.Getpid(), time.Now().UnixNano()), Tool: filepath.Base(self), Args: os.Args[1:]}
	if c.Syscall = os.Args[len(os.Args)-1] == world.SyscallArg; c.Syscall {
		c.Args = c.Args[:len(c.Args)-1]
	}
	exit, err := c.run()
	fmt.Print(c.out.String())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(exit)
}

// run does what the command line says, or what a fault says instead, and logs
// the call. Calls by an operator have no faults and are not logged. They do not
// bury jails either, because they may come from another network namespace than
// satld's, to which the jails' interfaces return.
func (c *call) run() (exit int, err error) {
	if strings.HasSuffix(c.String(), " -f -") || strings.HasSuffix(c.String(), " -f /dev/stdin") {
		text, err := io.ReadAll(os.Stdin)
		if err != nil {
			return 99, err
		}
		c.Stdin = string(text)
	}
	if strings.HasPrefix(c.String(), "zfs receive ") { // before the host is locked, which zfs send needs
		if c.stream, err = io.ReadAll(os.Stdin); err != nil {
			return 99, err
		}
	}
	if os.Getenv(world.OperatorEnv) != "" {
		return c.status(world.Update(c.dir, c.dispatch))
	}
	end, err := world.Log(c.dir, c.Call)
	if err != nil {
		return 99, err
	}
	enters := c.has("ocijail --root ROOT --log-format json exec ID ...")
	done := false
	err = world.Update(c.dir, func(w *world.World) error {
		c.w, c.fault = w, w.TakeFault(c.String())
		c.buryExpired()
		if done = c.fault.Hits == 0 && !enters; done { // nothing to wait for, so the state is read once
			return c.dispatch(w)
		}
		return nil
	})
	time.Sleep(c.fault.Hang)
	if err == nil && enters { // not while the host is locked
		err = c.awaitStateLock()
	}
	switch {
	case done:
		exit, err = c.status(err)
	case err != nil:
		exit = 99
	case c.fault.Fail:
		exit, err = 1, errors.New("the test says no")
	case c.fault.Stdout != "":
		c.printf("%s", c.fault.Stdout)
	default:
		exit, err = c.status(world.Update(c.dir, c.dispatch))
	}
	return exit, errors.Join(err, end(exit))
}

// dispatch runs the form of the command line.
func (c *call) dispatch(w *world.World) error {
	c.w = w
	for _, f := range forms {
		if strings.HasPrefix(f.words, c.Tool) && c.has(f.words) {
			return f.run(c)
		}
	}
	w.Wrong("the fake does not support this command: %s", c)
	return errors.New("not supported by the fake")
}

// status returns the exit status and the message of a command that ended with err.
func (c *call) status(err error) (exit int, message error) {
	var exact *refusal
	switch {
	case errors.As(err, &exact):
		return exact.exit, exact
	case errors.Is(err, errReported):
		return 1, nil
	case err != nil && c.Tool == "ocijail":
		return 1, errors.New(ocijailError(err))
	case err != nil && c.Tool == "zfs": // its messages do not begin with its name
		return 1, err
	case err != nil:
		return 1, fmt.Errorf("%s: %w", c.Tool, err)
	}
	return 0, nil
}

// refusal is an error that is printed as it is, with an exit status of its own.
type refusal struct {
	exit int
	text string
}

func (r *refusal) Error() string { return r.text }

func refuse(exit int, format string, args ...any) error {
	return &refusal{exit, fmt.Sprintf(format, args...)}
}

// errReported is an error that another process has printed.
var errReported = errors.New("reported")

// has reports whether the command line has a form, and sets arg and rest.
func (c *call) has(form string) bool {
	line := append([]string{c.Tool}, c.Args...)
	words := strings.Fields(form)
	c.arg = make(map[string]string)
	for i, word := range words {
		switch {
		case word == "...":
			c.rest = line[i:]
			return true
		case i == len(line):
			return false
		case word[0] >= 'A' && word == strings.ToUpper(word) && !strings.HasPrefix(line[i], "-"):
			c.arg[word] = line[i]
		case word != line[i]:
			return false
		}
	}
	return len(words) == len(line)
}

// printf adds to the program's output, which is printed at its end.
func (c *call) printf(format string, args ...any) { fmt.Fprintf(&c.out, format, args...) }

// opError returns an error with the message that FreeBSD's strerror(3) has for
// err.
func opError(what string, err error) error {
	text := err.Error()
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		text = errno.Error()
		text = strings.ToUpper(text[:1]) + text[1:]
		if errno == syscall.EBUSY {
			text = "Device busy"
		}
	}
	return fmt.Errorf("%s: %s", what, text)
}
