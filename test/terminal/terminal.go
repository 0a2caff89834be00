// SPDX-License-Identifier: BSD-2-Clause

// Package terminal gives tests a real pseudo-terminal, and the screen that an emulator makes of its output.
package terminal

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"charm.land/cvt"
	"github.com/creack/pty"

	"satld/test/testutil"
)

// Terminal is a pseudo-terminal with an emulator.
type Terminal struct {
	TTY *os.File // the side of the program

	t      *testing.T
	master *os.File
	read   chan struct{} // closed at the end of the output
	cmd    *exec.Cmd

	mu       sync.Mutex
	emulator *cvt.Emulator
	raw      strings.Builder
	frames   []Frame
}

// Frame is the screen after some output.
type Frame struct {
	At    time.Time
	Lines []Line // with those that have left the window, and without empty ones at the end
}

// Text returns the characters of a frame.
func (f Frame) Text() string {
	var text strings.Builder
	for _, line := range f.Lines {
		text.WriteString(line.Text() + "\n")
	}
	return text.String()
}

// Open returns a terminal of a size, which is closed when the test ends.
func Open(t *testing.T, columns, rows uint16) *Terminal {
	t.Helper()
	master, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	if err := pty.Setsize(master, &pty.Winsize{Cols: columns, Rows: rows}); err != nil {
		t.Fatal(err)
	}
	s := &Terminal{TTY: tty, t: t, master: master, read: make(chan struct{}), emulator: cvt.NewEmulator(int(columns), int(rows))}
	go func() {
		defer close(s.read)
		_, _ = io.Copy(emulated{s}, master) // Linux ends the output with an error
	}()
	t.Cleanup(func() {
		tty.Close()
		master.Close()
	})
	return s
}

type emulated struct{ *Terminal }

func (s emulated) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.raw.Write(p)
	n, err := s.emulator.Write(p)
	s.frames = append(s.frames, Frame{At: time.Now(), Lines: linesOf(s.emulator)})
	return n, err
}

// Start runs a command in the foreground of the terminal. It gets colours, unless env says otherwise.
func (s *Terminal) Start(cmd *exec.Cmd, env ...string) {
	s.t.Helper()
	cmd.Env = slices.Concat(cmd.Environ(), []string{"TERM=xterm-256color", "NO_COLOR="}, env)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = s.TTY, s.TTY, s.TTY
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	s.TTY.Close() // so that the output ends with the command
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it has probably ended
		_ = cmd.Wait()
	})
}

// Interrupt types Ctrl-C.
func (s *Terminal) Interrupt() {
	s.t.Helper()
	if _, err := s.master.WriteString("\x03"); err != nil {
		s.t.Fatal(err)
	}
}

// patience is the deadline of each wait.
const patience = 3 * time.Minute

// Wait returns the last screen, and the exit status of the command if there is one.
func (s *Terminal) Wait() (screen string, code int) {
	s.t.Helper()
	s.TTY.Close()
	select {
	case <-s.read:
	case <-time.After(testutil.Scaled(patience)):
		s.t.Fatalf("the output does not end:\n%s", s.Last().Text())
	}
	if s.cmd == nil {
		return s.Last().Text(), 0
	}
	if err := s.cmd.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		s.t.Fatal(err)
	}
	return s.Last().Text(), s.cmd.ProcessState.ExitCode()
}

// Await returns the first frame that matches a regular expression, in which ^ and $ match at each line.
func (s *Terminal) Await(pattern string) Frame {
	s.t.Helper()
	wanted := regexp.MustCompile("(?m)" + pattern)
	for begun, seen := time.Now(), 0; ; testutil.Pause(time.Now()) {
		ended := false
		select {
		case <-s.read:
			ended = true
		default:
		}
		frames := s.Frames()
		if i := slices.IndexFunc(frames[seen:], func(f Frame) bool { return wanted.MatchString(f.Text()) }); i >= 0 {
			return frames[seen+i]
		}
		if seen = len(frames); ended || testutil.Expired(begun, patience) {
			s.t.Fatalf("no screen matches %q; the last is:\n%s\nof the output %q", pattern, s.Last().Text(), s.Raw())
		}
	}
}

// Frames returns all screens so far.
func (s *Terminal) Frames() []Frame {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clip(s.frames)
}

// Last returns the present screen.
func (s *Terminal) Last() Frame {
	if frames := s.Frames(); len(frames) > 0 {
		return frames[len(frames)-1]
	}
	return Frame{}
}

// Raw returns the output so far, with its escape sequences.
func (s *Terminal) Raw() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.raw.String()
}
