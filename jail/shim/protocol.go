// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"satld/jail/internal/thaw"
	"satld/jail/syslog"
)

// Version is the version of the protocol. A daemon works with any shim of the same
// version. A new operation does not change the version: older shims answer it with
// KindUnsupported.
const Version = 1

// The operations. Each uses its own connection: the client sends a request as a line of
// JSON, and receives a response as another line. Some continue as a stream.
const (
	opHello       = "hello"   // return the shim's pid
	opCreate      = "create"  // run the runtime's create and hold the container
	opStart       = "start"   // start the first process of a created container
	opEvents      = "events"  // stream a line with the container's ID when its first process ends, and again when its exit is recorded
	opFollow      = "follow"  // stream a byte for new output, until the log is complete
	opStdin       = "stdin"   // receive a stream for the container's stdin
	opResize      = "resize"  // resize the terminal
	opExec        = "exec"    // run the runtime's exec; a second response follows when the process has ended
	opAwaitCreate = "settle"  // wait until no create of the container is in progress
	opForget      = "forget"  // release a deleted container
	opForward     = "forward" // send the output to a syslog server, too
	opRecord      = "record"  // restore missing and damaged records
	opAdopt       = "adopt"   // take over the containers of other shims that have ended
	opGuest       = "guest"   // pass the connection on to the shim's Guest
	opPorts       = "ports"   // pass the connection on to the Guest that forwards published ports
	opThaw        = "thaw"    // resume a paused container if the connection ends before a byte arrives
	opQuit        = "quit"    // end the shim, if it holds no container
)

type request struct {
	V       int
	Op      string
	ID      string              `json:",omitempty"`
	Create  *CreateRequest      `json:",omitempty"`
	Start   *StartRequest       `json:",omitempty"`
	Exec    *ExecRequest        `json:",omitempty"`
	Forward *syslog.Destination `json:",omitempty"`
	Thaw    thaw.Steps          `json:",omitzero"`
	Width   uint16              `json:",omitempty"`
	Height  uint16              `json:",omitempty"`
	Reads   int                 `json:",omitempty"` // for opFollow
}

// CreateRequest asks the shim to create a container by running the runtime.
type CreateRequest struct {
	// Argv is the runtime's command. The shim replaces an element ConsoleArg by the
	// path of the console socket.
	Argv    []string
	PidFile string // where the runtime writes the first process's pid
	// Errors is a file for the stderr of the command if the container has a terminal; ""
	// discards it. Without a terminal, stderr goes to the container's log.
	Errors  string `json:",omitempty"`
	Timeout time.Duration
	// Rows and Columns are the size of the terminal, if there is one.
	Rows    uint16 `json:",omitempty"`
	Columns uint16 `json:",omitempty"`
	Init    Init   // the shim fills in Pid, Ticks, Waiting, OOMFile and Shim
}

// ConsoleArg is the placeholder for the path of the console socket in CreateRequest.Argv.
const ConsoleArg = "{console-socket}"

// StartRequest asks the shim to start a created container. The shim opens Fifo (runc's
// exec.fifo) if it is set, and otherwise runs Argv.
type StartRequest struct {
	Fifo    string   `json:",omitempty"`
	Argv    []string `json:",omitempty"`
	Timeout time.Duration
}

// ExecRequest asks the shim to start another process in a container by running the
// runtime, which leaves the process behind. The three files of its stdio are sent
// with the request.
type ExecRequest struct {
	Argv    []string
	PidFile string
	Timeout time.Duration
}

type response struct {
	V          int
	Error      string    `json:",omitempty"`
	Kind       Kind      `json:",omitempty"`
	Pid        int       `json:",omitempty"`
	At         time.Time `json:",omitzero"`
	Containers int       `json:",omitempty"`
	Busy       bool      `json:",omitempty"`
	Held       bool      `json:",omitempty"`
	Code       int       `json:",omitempty"`
}

// Kind classifies the errors of the shim.
type Kind string

// The kinds of errors.
const (
	KindFailed      Kind = "failed"
	KindUnsupported Kind = "unsupported"
	KindNotFound    Kind = "not-found" // the shim does not hold the container
	KindEnded       Kind = "ended"     // the container's first process has ended
	KindRuntime     Kind = "runtime"   // the runtime's command failed
)

// Error is an error in a response of the shim.
type Error struct {
	Kind Kind
	Text string
}

func (e *Error) Error() string { return e.Text }

// IsKind reports whether err is an error of the shim of the given kind.
func IsKind(err error, k Kind) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == k
}

func errorf(k Kind, format string, args ...any) *Error {
	return &Error{Kind: k, Text: fmt.Sprintf(format, args...)}
}

// reply sends a response. It includes err if that is not nil.
func reply(w io.Writer, resp response, err error) error {
	resp.V = Version
	if err != nil {
		resp.Error, resp.Kind = err.Error(), KindFailed
		if e, ok := errors.AsType[*Error](err); ok {
			resp.Error, resp.Kind = e.Text, e.Kind
		}
	}
	b, err := json.Marshal(resp)
	if err != nil {
		return err
	}
	_, err = w.Write(append(b, '\n'))
	return err
}
