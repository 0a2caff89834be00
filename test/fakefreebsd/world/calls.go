// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Running is the exit code of a call that has not ended, or that was replaced
// by the command it runs (`ocijail exec` without -d).
const Running = -1

// OperatorEnv marks calls that are not logged and that faults do not apply to.
const OperatorEnv = "FAKEFREEBSD_OPERATOR"

// SyscallArg is the last argument of a call that stands for a system call.
const SyscallArg = "--syscall"

// Call is one call of a tool.
type Call struct {
	ID    string // unique
	Tool  string
	Args  []string
	Stdin string // of pfctl -f -
	Exit  int
	// Syscall is set if no process would be started on FreeBSD.
	Syscall bool
}

// String returns the command line.
func (c Call) String() string { return strings.Join(append([]string{c.Tool}, c.Args...), " ") }

// Log records the start of a call. end records its exit code, also from within a
// jail.
func Log(dir string, c Call) (end func(exit int) error, err error) {
	f, err := os.OpenFile(filepath.Join(dir, callsFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, fileMode)
	if err != nil {
		return nil, fmt.Errorf("log a call: %w", err)
	}
	end = func(exit int) error {
		c.Exit = exit
		return json.NewEncoder(f).Encode(c)
	}
	return end, end(Running)
}

const callsFile = "calls.jsonl"

// Calls returns the logged calls in the order in which they began.
func Calls(dir string) (out []Call, err error) {
	f, err := os.Open(filepath.Join(dir, callsFile))
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	at := make(map[string]int)
	for lines := json.NewDecoder(f); ; {
		var c Call
		if err := lines.Decode(&c); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // a call is just being written
			return out, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the log of calls: %w", err)
		}
		if i, ok := at[c.ID]; ok {
			out[i].Exit = c.Exit
			continue
		}
		at[c.ID] = len(out)
		out = append(out, c)
	}
}
