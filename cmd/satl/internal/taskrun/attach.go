// SPDX-License-Identifier: BSD-2-Clause

package taskrun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/docker/cli/cli/command"

	"satld/cmd/satl/internal/exit"
	"satld/internal/model/oneoff"
	"satld/internal/util/loop"
)

// resizePoll is the time between two checks of the terminal's size. Windows has no SIGWINCH.
const resizePoll = 250 * time.Millisecond

// attachOneOff connects satl's streams, signals and terminal to a one-off command until it has ended. A signal
// cancels signalled. terminal is nil if the command has none.
func attachOneOff(signalled context.Context, docker command.Cli, c *oneoff.Client, interactive bool, terminal *oneoff.Size) (oneoff.Exit, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(signalled))
	defer cancel()
	defer context.AfterFunc(signalled, func() { interrupt(ctx, c, context.Cause(signalled)) })()

	var stdin io.Reader = strings.NewReader("")
	if interactive {
		stdin = optionalInput{docker.In()}
	}
	if terminal != nil {
		go followSize(ctx, docker, c, *terminal)
	}
	if terminal != nil && interactive {
		defer docker.In().RestoreTerminal()
		defer docker.Out().RestoreTerminal()
		if err := errors.Join(docker.In().SetRawTerminal(), docker.Out().SetRawTerminal()); err != nil {
			return oneoff.Exit{}, fmt.Errorf("set up the terminal: %w", err)
		}
	}
	return c.Wait(ctx, stdin, docker.Out(), docker.Err())
}

// interrupt forwards the signal that satl has received, and kills the command at the next one.
func interrupt(ctx context.Context, c *oneoff.Client, cause error) {
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGINT, syscall.SIGTERM)
	defer signal.Stop(again)
	if errors.Is(cause, exit.SignalError{Signal: syscall.SIGINT}) {
		c.Signal("INT")
	} else {
		c.Signal("TERM")
	}
	select {
	case <-again:
		c.Signal("KILL")
	case <-ctx.Done():
	}
}

func followSize(ctx context.Context, docker command.Cli, c *oneoff.Client, size oneoff.Size) {
	for loop.Sleep(ctx, resizePoll) {
		if now := terminalSize(docker); now != size {
			size = now
			c.Resize(size)
		}
	}
}

func terminalSize(docker command.Cli) oneoff.Size {
	rows, columns := docker.Out().GetTtySize()
	return oneoff.Size{Rows: uint16(rows), Columns: uint16(columns)}
}

// optionalInput is empty if it is not open for reading, which is how nohup(1) leaves standard input.
type optionalInput struct{ io.Reader }

func (in optionalInput) Read(p []byte) (int, error) {
	n, err := in.Reader.Read(p)
	if errors.Is(err, syscall.EBADF) {
		return n, io.EOF
	}
	return n, err
}
