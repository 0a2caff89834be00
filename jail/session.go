// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/creack/pty"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// session is a started exec. It implements Process. The command is a child of the shim, and
// its stdio is connected directly to our pipes or its terminal.
type session struct {
	exec    *shim.Exec
	process shim.Init   // with the start time, because the pid may be reused after the end
	theirs  [3]*os.File // the command's stdin, stdout and stderr
	stdin   *os.File    // our ends, nil if unused
	outputs [2]*os.File
	tty     *os.File // nil without a terminal
	copies  sync.WaitGroup
	wait    func() (int, error) // waitOnce, called once
}

func newSession() *session {
	s := &session{}
	s.wait = sync.OnceValues(s.waitOnce)
	return s
}

// open opens the command's stdio. If the runtime reports failures on stderr, its content is
// always available: from a pipe, or with a terminal from the file log.
func (s *session) open(spec ExecSpec, failsOnStderr bool, log string) (err error) {
	want := [3]bool{spec.Stdin != nil, spec.Stdout != nil, spec.Stderr != nil || failsOnStderr}
	for i := range s.theirs {
		switch {
		case spec.TTY && failsOnStderr && i == 2:
			s.theirs[i], err = os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		case spec.TTY || !want[i]:
			s.theirs[i], err = os.OpenFile(os.DevNull, os.O_RDWR, 0)
		case i == 0:
			s.theirs[0], s.stdin, err = os.Pipe()
		default:
			s.outputs[i-1], s.theirs[i], err = os.Pipe()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readStderr returns the content of the stderr pipe.
func (s *session) readStderr() []byte {
	if s.outputs[1] == nil {
		return nil
	}
	buf := make([]byte, 4096)
	return buf[:oci.ReadNow(s.outputs[1], buf)]
}

func (s *session) closeTheirs() { closeFiles(s.theirs[:]...) }

func (s *session) closeOurs() { closeFiles(s.stdin, s.outputs[0], s.outputs[1], s.tty) }

func closeFiles(files ...*os.File) {
	for _, f := range files {
		f.Close() // harmless if nil
	}
}

// copy starts to copy between the command's stdio and the caller's.
func (s *session) copy(spec ExecSpec) {
	in, out := s.stdin, [2]io.Writer{spec.Stdout, spec.Stderr}
	if s.tty != nil {
		in, s.outputs[0] = s.tty, s.tty
	}
	for i, r := range s.outputs {
		if r != nil {
			if out[i] == nil {
				out[i] = io.Discard
			}
			s.copies.Go(func() { oci.CopyPipe(out[i], r) })
		}
	}
	if spec.Stdin != nil {
		go func() {
			_, _ = io.Copy(in, spec.Stdin)
			if s.tty == nil {
				in.Close()
			}
		}()
	}
}

// Pid implements Process.
func (s *session) Pid() int { return s.exec.Pid }

// outputGrace is how long a background child may hold the output open after the
// command has ended. Docker waits as long.
const outputGrace = 2 * time.Second

// Wait implements Process.
func (s *session) Wait() (int, error) { return s.wait() }

func (s *session) waitOnce() (int, error) {
	code, err := s.exec.Wait()
	for _, r := range s.outputs {
		if r != nil {
			oci.EndPipe(r, outputGrace)
		}
	}
	s.copies.Wait()
	s.closeOurs() // also ends the copying of stdin
	return code, err
}

// Resize implements Process.
func (s *session) Resize(width, height uint16) error {
	if s.tty == nil {
		return fault.Invalid("the exec has no terminal")
	}
	return pty.Setsize(s.tty, &pty.Winsize{Rows: height, Cols: width})
}

// Kill implements Process.
func (s *session) Kill(sig int) error {
	if err := signalInit(s.process, sig); err != nil {
		return fmt.Errorf("send signal %d to exec process %d: %w", sig, s.exec.Pid, err)
	}
	return nil
}
