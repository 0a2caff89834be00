// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"satld/test/jailtest"
)

// oldSatld, if set, is the program of an earlier release, which runs until the first restart.
var oldSatld = os.Getenv("SATL_TEST_OLD_SATLD")

// child runs satld as a child of the test.
type child struct {
	d    *daemon
	log  *os.File
	next string // the program of the next start
	cmd  *exec.Cmd
}

func asChild(d *daemon) launcher {
	log, err := os.Create(filepath.Join(d.dir, "satld.log"))
	jailtest.Must(d.t, err)
	d.t.Cleanup(func() { log.Close() })
	c := &child{d: d, log: log}
	c.next = cmp.Or(oldSatld, c.satld())
	return c
}

func (c *child) satld() string   { return filepath.Join(c.d.bin, "satld") }
func (c *child) logFile() string { return c.log.Name() }

func (c *child) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, slices.Concat(args, c.d.flags, []string{"--config", os.DevNull, "--log-output", "stderr"})...)
	cmd.Stdout, cmd.Stderr = c.log, c.log
	return cmd
}

func (c *child) start() {
	cmd := c.command(c.next)
	jailtest.Must(c.d.t, cmd.Start())
	c.cmd, c.next = cmd, c.satld()
}

func (c *child) kill() {
	if c.cmd != nil {
		c.cmd.Process.Kill()
		c.cmd.Wait()
		c.cmd = nil
	}
}

func (c *child) cleanup() bool {
	c.kill()
	return c.command(c.satld(), "cleanup").Run() == nil
}

// rcService runs the satld of the package, with its rc.d script and supervisor.
type rcService struct {
	d       *daemon
	started bool
}

// asService installs the package that SATL_TEST_PACKAGE names. If satld was installed before, its
// service is stopped for the test, and the new package stays.
func asService(d *daemon) launcher {
	t := d.t
	if succeeds("service", "satld", "onestatus") {
		run(t, "service", "satld", "onestop")
		t.Cleanup(func() { run(t, "service", "satld", "onestart") })
	}
	installed := succeeds("pkg", "info", "-e", "satld")
	run(t, "pkg", "add", "-f", os.Getenv("SATL_TEST_PACKAGE"))
	if !installed {
		t.Cleanup(func() { run(t, "pkg", "delete", "-y", "satld") })
	}
	run(t, "pkg", "check", "-s", "satld")

	const settings = "/etc/rc.conf.d/satld"
	f, err := os.OpenFile(settings, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	jailtest.Must(t, err)
	defer f.Close()
	t.Cleanup(func() { jailtest.Must(t, os.Remove(settings)) })
	_, err = fmt.Fprintf(f, "satld_enable=YES\nsatld_flags='%s'\n", strings.Join(d.flags, " "))
	jailtest.Must(t, err)
	return &rcService{d: d}
}

func (s *rcService) logFile() string { return "/var/log/messages" }

func (s *rcService) start() {
	if !s.started { // later, the supervisor must do it
		run(s.d.t, "service", "satld", "start")
		run(s.d.t, "satl", "-H", "unix://"+s.d.socket(), "service", "ls")
		s.started = true
	}
}

func (s *rcService) kill() {
	pid, err := os.ReadFile("/var/run/satld.pid")
	jailtest.Must(s.d.t, err)
	run(s.d.t, "kill", "-9", string(pid))
	s.d.await("the end of satld", func() bool { return !succeeds("kill", "-0", string(pid)) })
}

func (s *rcService) cleanup() bool {
	succeeds("service", "satld", "stop") // fails if it is stopped; cleanup fails if it is not
	return succeeds("service", "satld", "cleanup")
}

func succeeds(argv ...string) bool {
	_, err := jailtest.Run(argv...)
	return err == nil
}
