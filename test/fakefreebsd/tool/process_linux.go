// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/creack/pty"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"satld/test/fakefreebsd/world"
)

// entrance describes how a process enters a jail and what it runs there.
type entrance struct {
	Process *specs.Process
	Jail    world.Jail
	Console string // socket that receives a terminal, "" to keep the stdio
	Fifo    string // start signal to wait for, "" for none
}

// childEnv holds the entrance of the forked half of `ocijail create` or of a
// detached exec. That process reports on descriptor 3, with one byte, whether
// it can run its command.
const childEnv = "FAKEFREEBSD_CHILD"

// fork starts a process that enters the jail, with the same stdio, and writes
// its pid file. The error is errReported if the command cannot run.
func (c *call) fork(e entrance) (pid int, err error) {
	e.Console = c.arg["CONSOLE"]
	netns, flags := e.Jail.NetNS, uintptr(0)
	first := e.Fifo != "" && netns != ""
	if first { // the process creates the jail's namespace
		e.Jail.NetNS, flags = "", unix.CLONE_NEWNET
	}
	spec, err := json.Marshal(e)
	if err != nil {
		return 0, err
	}
	status, w, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{"ocijail: " + e.Jail.Name}, Env: append(os.Environ(), childEnv+"="+string(spec)),
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, ExtraFiles: []*os.File{w}, SysProcAttr: &syscall.SysProcAttr{Unshareflags: flags},
	}
	if err := cmd.Start(); err != nil {
		return 0, opError("fork", err)
	}
	w.Close()
	if first { // keep the namespace for as long as the jail lives
		err := os.WriteFile(netns, nil, 0o600)
		if err == nil {
			err = unix.Mount(fmt.Sprintf("/proc/%d/ns/net", cmd.Process.Pid), netns, "", unix.MS_BIND, "")
		}
		if errors.Is(err, unix.ENOENT) { // the process has already failed, and said why
			return 0, errReported
		}
		if err != nil {
			return 0, opError("make a VNET", err)
		}
	}
	// As on a real host, the pid file can exist and still be empty.
	if err := os.WriteFile(c.arg["PIDFILE"], nil, 0o644); err != nil {
		return 0, err
	}
	late := exec.Command("/bin/sh", "-c", `/bin/sleep $0; [ ! -e "$1" ] || printf $2 >"$1"`, fmt.Sprint(c.w.Knobs.PidFileLate.Seconds()), c.arg["PIDFILE"], fmt.Sprint(cmd.Process.Pid))
	late.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if c.w.Knobs.PidFileLate > 0 {
		err = late.Start()
	} else {
		err = os.WriteFile(c.arg["PIDFILE"], []byte(fmt.Sprint(cmd.Process.Pid)), 0o644)
	}
	answer := []byte{1} // if the child dies without one
	if _, _ = status.Read(answer); err == nil && answer[0] != 0 {
		err = errReported
	}
	return cmd.Process.Pid, err
}

// runChild is the forked process. Its stderr is the container's.
func runChild() {
	status := os.NewFile(3, "status")
	stderr := os.Stderr // the inherited one; a terminal may replace it later
	if fd, err := unix.FcntlInt(2, unix.F_DUPFD_CLOEXEC, 10); err == nil {
		stderr = os.NewFile(uintptr(fd), "stderr")
	}
	var e entrance
	path, fifo := "", -1
	err := json.Unmarshal([]byte(os.Getenv(childEnv)), &e)
	if err == nil {
		err = e.newSession()
	}
	if err == nil && e.Fifo != "" {
		fifo, err = unix.Open(e.Fifo, unix.O_RDWR|unix.O_CLOEXEC, 0)
	}
	if err == nil {
		path, err = e.enter()
	}
	if err != nil {
		fmt.Fprint(stderr, err) // without a prefix
		_, _ = status.Write([]byte{1})
		os.Exit(1)
	}
	_, _ = status.Write([]byte{0})
	for err = syscall.EINTR; fifo >= 0 && err == syscall.EINTR; {
		_, err = unix.Read(fifo, make([]byte, 1))
	}
	fmt.Fprintln(os.Stderr, e.become(path))
	os.Exit(1)
}

// newSession starts a session, with a terminal if there is a console socket.
// Like ocijail it does so before it enters the jail, and fails for the leader
// of a process group.
func (e entrance) newSession() error {
	if _, err := syscall.Setsid(); err != nil {
		return opError("error calling setsid", err)
	}
	if e.Console == "" {
		return nil
	}
	master, tty, err := pty.Open()
	if err != nil {
		return opError("error from posix_openpt", err)
	}
	defer master.Close()
	if err := unix.IoctlSetInt(int(tty.Fd()), unix.TIOCSCTTY, 0); err != nil {
		return opError("TIOCSCTTY", err)
	}
	// Use the directory's descriptor: the path may be longer than sun_path.
	dir, err := os.Open(filepath.Dir(e.Console))
	if err != nil {
		return opError("open the console's directory", err)
	}
	defer dir.Close()
	conn, err := net.Dial("unix", fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(e.Console)))
	if err != nil {
		return opError("connectat "+filepath.Base(e.Console), err)
	}
	defer conn.Close()
	_, _, err = conn.(*net.UnixConn).WriteMsgUnix([]byte{0}, unix.UnixRights(int(master.Fd())), nil)
	for fd := range 3 {
		err = errors.Join(err, unix.Dup2(int(tty.Fd()), fd))
	}
	return err
}

// enter implements jail_attach(2), and returns the path of the command in the
// jail. Namespaces belong to a thread; see init.
func (e entrance) enter() (path string, err error) {
	if e.Jail.NetNS != "" {
		ns, err := os.Open(e.Jail.NetNS)
		if err == nil {
			err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
			ns.Close()
		}
		if err != nil {
			return "", opError("error calling jail_attach", err)
		}
	}
	err = unix.Unshare(unix.CLONE_NEWUTS)
	if err == nil && e.Jail.Hostname != "" {
		err = unix.Sethostname([]byte(e.Jail.Hostname))
	}
	if err == nil {
		err = unix.Chroot(e.Jail.Path)
	}
	if err == nil {
		err = unix.Chdir("/")
	}
	if err != nil {
		return "", opError("error calling jail_attach", err)
	}
	name := e.Process.Args[0]
	if filepath.IsAbs(name) {
		_, err := exec.LookPath(name)
		if errors.Is(err, syscall.EISDIR) {
			err = syscall.EACCES
		}
		if err != nil {
			return "", opError(name, err)
		}
		return name, nil
	}
	for _, dir := range append(filepath.SplitList(e.env("PATH")), e.Process.Cwd) {
		if file, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return file, nil
		}
	}
	return "", opError(fmt.Sprintf("'%s' not found in $PATH", name), syscall.ENOENT)
}

// env returns a variable of the process.
func (e entrance) env(name string) string {
	for _, kv := range e.Process.Env {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}

// become replaces this process by the command. It returns only on failure.
func (e entrance) become(path string) error {
	p := e.Process
	if e.env("HOME") == "" {
		p.Env = append(slices.DeleteFunc(p.Env, func(kv string) bool { return kv == "HOME=" }), "HOME=/")
	}
	if err := os.Chdir(p.Cwd); err != nil {
		return opError("error changing directory to "+p.Cwd, err)
	}
	groups := []int{int(p.User.GID)}
	for _, g := range p.User.AdditionalGids {
		groups = append(groups, int(g))
	}
	err := syscall.Setgroups(groups)
	if err == nil {
		err = syscall.Setgid(int(p.User.GID))
	}
	if err == nil {
		err = syscall.Setuid(int(p.User.UID))
	}
	syscall.Umask(0o077)
	if p.User.Umask != nil { // ocijail ignores it; this stands in for satld's trace, which needs FreeBSD's kernel
		syscall.Umask(int(*p.User.Umask))
	}
	if err == nil {
		err = unix.CloseRange(3, 1<<31-1, unix.CLOSE_RANGE_CLOEXEC)
	}
	if err == nil {
		err = syscall.Exec(path, p.Args, p.Env)
	}
	return opError("ocijail: error executing container command", err)
}
