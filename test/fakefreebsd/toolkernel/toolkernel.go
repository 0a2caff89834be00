// SPDX-License-Identifier: BSD-2-Clause

// Package toolkernel answers the system calls of package bsdsys with FreeBSD's tools. It is the kernel of
// the fake FreeBSD, and on a real one the reference for the results of those calls. For tests only.
package toolkernel

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/test/fakefreebsd/world"
)

type kernel struct{ Run command.Runner }

// New returns a kernel that uses the tools of a runner.
func New(run command.Runner) bsdsys.Kernel { return kernel{Run: run} }

// OfFake returns the kernel of the fake FreeBSD whose tools are in PATH.
func OfFake() bsdsys.Kernel {
	return New(func(ctx context.Context, c command.Command) (string, error) {
		c.Argv, c.Timeout = append(slices.Clone(c.Argv), world.SyscallArg), time.Minute
		return command.Run(ctx, c)
	})
}

func (k kernel) run(ctx context.Context, argv ...string) (string, error) {
	return k.Run(ctx, command.New(argv...))
}

func (k kernel) HasModule(ctx context.Context, name string) (bool, error) {
	_, err := k.run(ctx, "kldstat", "-q", "-m", name)
	if command.Refused(err) {
		return false, nil
	}
	return err == nil, err
}

var jlsLine = regexp.MustCompile(`(?m)^(\d+) (.*?) (true|false) (.*)$`)

func (k kernel) Jails(ctx context.Context) (all []bsdsys.Jail, err error) {
	out, err := k.run(ctx, "jls", "-d", "-h", "jid", "name", "dying", "path")
	for _, f := range jlsLine.FindAllStringSubmatch(out, -1) {
		jid, err := strconv.Atoi(f[1])
		if err != nil {
			return nil, err
		}
		all = append(all, bsdsys.Jail{ID: jid, Name: f[2], Dying: f[3] == "true", Path: f[4]})
	}
	return all, err
}

func (k kernel) RemoveJail(ctx context.Context, name string) error {
	_, err := k.run(ctx, "jail", "-R", name)
	return err
}

func (k kernel) Processes(ctx context.Context, jid int) ([]int, error) { return k.pids(ctx, jid, "Z") }

func (k kernel) Unstopped(ctx context.Context, jid int) ([]int, error) { return k.pids(ctx, jid, "ZT") }

// pids leaves out the processes whose state is one of the letters in except.
func (k kernel) pids(ctx context.Context, jid int, except string) (pids []int, err error) {
	out, err := k.run(ctx, "ps", "-ax", "-o", "jid=", "-o", "pid=", "-o", "stat=")
	for line := range strings.Lines(out) {
		var in, pid int
		var state string
		if _, err := fmt.Sscan(line, &in, &pid, &state); err != nil {
			return nil, fmt.Errorf("ps printed %q: %w", line, err)
		}
		if in == jid && !strings.Contains(except, state[:1]) {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids, err
}

func (k kernel) Mounts(ctx context.Context) ([]bsdsys.Mount, error) {
	out, err := k.run(ctx, "mount", "-p")
	if err != nil {
		return nil, err
	}
	return ParseMounts(out)
}

func (k kernel) Accounts(ctx context.Context, jail string) ([]string, error) {
	out, err := k.run(ctx, "rctl", "-u", "jail:"+jail)
	return strings.Fields(out), err
}

func (k kernel) CPUTime(ctx context.Context, jail string) (time.Duration, error) {
	out, err := k.run(ctx, "ps", "-S", "-J", jail, "-o", "time=")
	if err != nil {
		return 0, err
	}
	return SumTimes(out)
}

// SumTimes adds times that ps(1) has printed as MINUTES:SECONDS, such as 135:07.25.
func SumTimes(text string) (sum time.Duration, err error) {
	for field := range strings.FieldsSeq(text) {
		d, err := time.ParseDuration(strings.Replace(field, ":", "m", 1) + "s")
		if err != nil {
			return 0, fmt.Errorf("ps printed %q as a CPU time", field)
		}
		sum += d
	}
	return sum, nil
}
