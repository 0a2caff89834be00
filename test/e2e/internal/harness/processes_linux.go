// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// LogPeak logs the daemon's highest resident memory, which includes the mapped pages of raft's log.
func (d *Daemon) LogPeak(after string) {
	d.T.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.Cmd.Process.Pid))
	if err != nil {
		d.T.Fatal(err)
	}
	d.T.Logf("after %s: %s", after, regexp.MustCompile(`(VmHWM|RssAnon):.*`).FindAll(status, -1))
}

func (linux) processes() []Proc { return ProcsIn("/proc") }

// ProcsIn lists the processes of a mounted procfs.
func ProcsIn(dir string) (list []Proc) {
	processes, _ := filepath.Glob(filepath.Join(dir, "[0-9]*"))
	for _, path := range processes {
		data, err := os.ReadFile(filepath.Join(path, "stat"))
		if err != nil {
			continue // it has ended
		}
		pid, rest, ok := strings.Cut(string(data), " (")
		end := strings.LastIndex(rest, ") ")
		if !ok || end < 0 {
			continue
		}
		fields := strings.Fields(rest[end+2:])
		p := Proc{Comm: rest[:end], State: fields[0]}
		p.Pid, _ = strconv.Atoi(pid)
		p.Ppid, _ = strconv.Atoi(fields[1])
		args, _ := os.ReadFile(filepath.Join(path, "cmdline"))
		p.setCommandLine(args)
		list = append(list, p)
	}
	return list
}

// ProcessAlive reports whether a process exists and is not a zombie.
func ProcessAlive(pid int) bool {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(data, []byte(") Z "))
}

// ProgramOf describes the file that a process runs.
func ProgramOf(pid int) (os.FileInfo, error) { return os.Stat(fmt.Sprintf("/proc/%d/exe", pid)) }
