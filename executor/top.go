// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/platform"
	"satld/internal/util/fault"
)

// dockerPsArgs are the arguments that Docker's clients send by default.
const dockerPsArgs = "-ef"

// defaultPsArgs show the same columns on each system. The options -e and -f differ on FreeBSD.
var defaultPsArgs = map[string]string{
	"linux":   dockerPsArgs,
	"freebsd": "-ax -o user,pid,ppid,%cpu,start,tt,time,command",
}

// Top lists the container's processes with the host's ps(1), as Docker does.
func (a *containerAPI) Top(ctx context.Context, ref, psArgs string) (titles []string, rows [][]string, err error) {
	c, err := a.findLive(ref)
	if err != nil {
		return nil, nil, err
	}
	pids, err := a.runtime.Pids(ctx, c.runtimeID())
	if err != nil {
		return nil, nil, err
	}
	if psArgs == "" || psArgs == dockerPsArgs {
		psArgs = defaultPsArgs[platform.OS]
	}
	args := strings.Fields(psArgs)
	if slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--") || strings.ContainsAny(a, "/;|&") }) {
		return nil, nil, fault.Invalid("ps arguments %q are not supported", psArgs)
	}
	// Not command.Run: in its C locale, ps replaces all but ASCII in command lines.
	out, err := exec.CommandContext(ctx, "ps", args...).Output()
	if err != nil {
		return nil, nil, fmt.Errorf("ps %s: %w", psArgs, err)
	}
	return selectProcesses(string(out), pids)
}

// selectProcesses returns the rows of the given processes from the output of ps.
func selectProcesses(table string, pids []int) (titles []string, rows [][]string, err error) {
	lines := strings.Split(strings.TrimRight(table, "\n"), "\n")
	titles = strings.Fields(lines[0])
	column := slices.Index(titles, "PID")
	if column < 0 {
		return nil, nil, fault.Invalid("ps arguments must include the PID column")
	}
	for _, line := range lines[1:] {
		fields := strings.Fields(line)
		if len(fields) < len(titles) {
			continue
		}
		// The last column may contain spaces.
		row := append(fields[:len(titles)-1:len(titles)-1], strings.Join(fields[len(titles)-1:], " "))
		if pid, err := strconv.Atoi(row[column]); err == nil && slices.Contains(pids, pid) {
			rows = append(rows, row)
		}
	}
	return titles, rows, nil
}
