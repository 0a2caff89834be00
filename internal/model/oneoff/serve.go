// SPDX-License-Identifier: BSD-2-Clause

package oneoff

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"satld/internal/util/loop"
)

// Start tells the node at the other end of a connection to start the command.
func Start(conn io.ReadWriter) error { return (&frames{conn: conn}).send(kindStart, nil) }

// Serve is the node's side of a connection. It runs the command until it or the connection ends, and removes the
// container. The caller then closes the connection.
func Serve(ctx context.Context, conn io.ReadWriter, c Container) {
	f := &frames{conn: conn}
	if k, _, err := f.receive(); err != nil || k != kindStart {
		c.Remove() // the manager has given up, and tells the client why
		return
	}
	exit := c.Start(ctx)

	running, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stdin := &input{ctx: running, frames: f, queue: make(chan []byte, window)}
	disconnected := loop.Go(func() { abort(dispatch(running, f, c, stdin.queue)) })
	if exit == nil {
		exit = new(c.Wait(running, stdin, output{f, kindStdout}, output{f, kindStderr}))
	}
	if ctx.Err() != nil {
		exit = &Exit{Code: CodeFailed, Error: "the command was interrupted: satld on its node is stopping, or changing its role"}
	} else if err := context.Cause(running); err != nil {
		exit = &Exit{Code: CodeFailed, Error: "the command was interrupted: " + err.Error()}
	}
	c.Remove()
	if sendJSON(f, kindExit, *exit) == nil {
		loop.Wait(ctx, disconnected, -1) // closing first could discard output that is still in transit
	}
}

// dispatch handles the client's frames until the connection ends or one of them fails.
func dispatch(ctx context.Context, f *frames, c Container, stdin chan<- []byte) error {
	for {
		k, data, err := f.receive()
		if err != nil {
			return err
		}
		switch k {
		case kindStdin:
			select {
			case stdin <- data:
			default:
				err = fmt.Errorf("more than %d frames of input are unacknowledged", window)
			}
		case kindSignal:
			err = c.Signal(ctx, string(data))
		case kindResize:
			var size Size
			if err = json.Unmarshal(data, &size); err == nil {
				c.Resize(ctx, size)
			}
		default:
			err = fmt.Errorf("unexpected frame of kind %d", k)
		}
		if err != nil {
			return err
		}
	}
}

// input is the command's standard input. A lost connection is an error and never io.EOF: the command must not
// take half of its input for all of it.
type input struct {
	ctx    context.Context
	frames *frames
	queue  chan []byte
	unread []byte
}

func (in *input) Read(p []byte) (int, error) {
	if len(in.unread) == 0 {
		select {
		case in.unread = <-in.queue:
		case <-in.ctx.Done():
			return 0, in.ctx.Err()
		}
		if len(in.unread) == 0 {
			return 0, io.EOF
		}
		if err := in.frames.send(kindAck, nil); err != nil {
			return 0, fmt.Errorf("acknowledge input: %w", err)
		}
	}
	n := copy(p, in.unread)
	in.unread = in.unread[n:]
	return n, nil
}
