// SPDX-License-Identifier: BSD-2-Clause

package oneoff

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// ErrDisconnected means that the connection has ended before the command's exit code arrived.
var ErrDisconnected = errors.New("lost the connection to satld or to the command's node, so the command may not have finished")

// Client is the client's side of a connection. If a frame cannot be sent, the connection is lost, which Wait reports.
type Client struct {
	conn     io.Closer
	frames   *frames
	inFlight chan struct{} // holds a token for each unacknowledged frame of input
}

// NewClient returns the client of an upgraded connection.
func NewClient(conn io.ReadWriteCloser) *Client {
	return &Client{conn: conn, frames: &frames{conn: conn}, inFlight: make(chan struct{}, window)}
}

// Signal sends the command a signal, such as "INT".
func (c *Client) Signal(name string) { _ = c.frames.send(kindSignal, []byte(name)) }

// Resize changes the size of the command's terminal.
func (c *Client) Resize(size Size) { _ = sendJSON(c.frames, kindResize, size) }

// Wait copies the command's streams until it has ended, and closes the connection.
func (c *Client) Wait(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) (Exit, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() { c.conn.Close() })
	go func() {
		if err := c.sendInput(ctx, stdin); err != nil {
			cancel(fmt.Errorf("read the command's input: %w", err))
		}
	}()
	for {
		k, data, err := c.frames.receive()
		if err != nil {
			return Exit{}, cmp.Or(context.Cause(ctx), ErrDisconnected)
		}
		switch k {
		case kindStdout:
			_, err = stdout.Write(data)
		case kindStderr:
			_, err = stderr.Write(data)
		case kindAck:
			<-c.inFlight
		case kindExit:
			var exit Exit
			err := json.Unmarshal(data, &exit)
			return exit, err
		default:
			return Exit{}, fmt.Errorf("unexpected frame of kind %d", k)
		}
		if err != nil {
			return Exit{}, fmt.Errorf("write the command's output: %w", err)
		}
	}
}

// sendInput sends stdin, and then its end. It returns only the errors of stdin.
func (c *Client) sendInput(ctx context.Context, stdin io.Reader) error {
	send := func(data []byte) bool {
		select {
		case c.inFlight <- struct{}{}:
			return c.frames.send(kindStdin, data) == nil
		case <-ctx.Done():
			return false
		}
	}
	buf := make([]byte, maxData)
	for {
		n, err := stdin.Read(buf)
		if n > 0 && !send(buf[:n]) {
			return nil
		}
		if errors.Is(err, io.EOF) {
			send(nil)
			return nil
		}
		if err != nil {
			return err
		}
	}
}
