// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/internal/command"
	"satld/internal/mounttable"
)

// tool runs one of FreeBSD's commands and returns its output.
type tool func(ctx context.Context, argv ...string) ([]byte, error)

// toolLimit is the time limit of one command. Most take milliseconds.
const toolLimit = 30 * time.Second

func runTool(ctx context.Context, argv ...string) ([]byte, error) {
	out, err := command.Run(ctx, command.Command{Argv: argv, Timeout: toolLimit})
	if err != nil && !command.Refused(err) {
		return nil, fmt.Errorf("run %w", err)
	}
	return []byte(out), err
}

// kernelJail is a jail as the kernel lists it.
type kernelJail struct {
	jid   int
	name  string
	dying bool // removed, but something still refers to it
	path  string
}

var (
	jlsArgv = []string{"jls", "-d", "-h", "jid", "name", "dying", "path"} // -d includes dying jails
	jlsLine = regexp.MustCompile(`^(\d+) (.*?) (true|false) (.*)$`)
)

func (t tool) jails(ctx context.Context) ([]kernelJail, error) {
	out, err := t(ctx, jlsArgv...)
	if err != nil {
		return nil, err
	}
	return parseJails(out)
}

// parseJails parses the output of jlsArgv. It skips lines that do not match, because our jails
// have no such names or paths.
func parseJails(out []byte) ([]kernelJail, error) {
	lines := bufio.NewScanner(bytes.NewReader(out))
	if !lines.Scan() || strings.Join(strings.Fields(lines.Text()), " ") != "jid name dying path" {
		return nil, fmt.Errorf("%s: unexpected output %q", strings.Join(jlsArgv, " "), lines.Text())
	}
	var all []kernelJail
	for lines.Scan() {
		f := jlsLine.FindStringSubmatch(lines.Text())
		if f == nil {
			continue
		}
		jid, err := strconv.Atoi(f[1])
		if err != nil {
			continue
		}
		all = append(all, kernelJail{jid: jid, name: f[2], dying: f[3] == "true", path: f[4]})
	}
	return all, lines.Err()
}

// jail looks for the jail with this name: see findJail.
func (t tool) jail(ctx context.Context, name string) (j kernelJail, found bool, err error) {
	all, err := t.jails(ctx)
	j, found = findJail(all, name)
	return j, found, err
}

// jid returns the ID of the jail with this name, which must exist.
func (t tool) jid(ctx context.Context, name string) (int, error) {
	j, found, err := t.jail(ctx, name)
	if err == nil && !found {
		err = fmt.Errorf("no jail named %s", name)
	}
	return j.jid, err
}

// findJail returns the jail with this name. A live one takes precedence over dying ones,
// of which there can be several.
func findJail(all []kernelJail, name string) (found kernelJail, ok bool) {
	for _, j := range all {
		if j.name != name {
			continue
		}
		found, ok = j, true
		if !j.dying {
			break
		}
	}
	return found, ok
}

// processesArgv lists all processes, because `ps -J` rejects dying jails.
var processesArgv = []string{"ps", "-ax", "-o", "jid=", "-o", "pid=", "-o", "stat="}

// processes returns the pids of a jail's processes.
func (t tool) processes(ctx context.Context, jid int) ([]int, error) {
	out, err := t(ctx, processesArgv...)
	if err != nil {
		return nil, err
	}
	return parseProcesses(out, jid), nil
}

// parseProcesses returns a jail's processes, except zombies, from the output of
// processesArgv.
func parseProcesses(out []byte, jid int) (pids []int) {
	lines := bufio.NewScanner(bytes.NewReader(out))
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) < 3 || f[0] != strconv.Itoa(jid) || strings.HasPrefix(f[2], "Z") {
			continue
		}
		if pid, err := strconv.Atoi(f[1]); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

// mounts lists the host's mounts. It skips lines that cannot be parsed: they have names that
// ours never have.
func (t tool) mounts(ctx context.Context) ([]mounttable.Mount, error) {
	out, err := t(ctx, "mount", "-p")
	if err != nil {
		return nil, err
	}
	mounts, _ := mounttable.Parse(string(out))
	return mounts, nil
}

// unmount unmounts without force, so processes do not lose open files. The error names the
// busy mount points.
func (t tool) unmount(ctx context.Context, points []string) error {
	var busy []string
	var errs []error
	for _, p := range points {
		if _, err := t(ctx, "umount", p); err != nil {
			busy, errs = append(busy, p), append(errs, err)
		}
	}
	if len(busy) > 0 {
		return fmt.Errorf("still mounted: %s: %w", strings.Join(busy, ", "), errors.Join(errs...))
	}
	return nil
}
