// SPDX-License-Identifier: BSD-2-Clause

package oneoff

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

// fake is a container whose command reads all of its input if reads is set, and otherwise waits for a signal.
type fake struct {
	reads            bool
	signalled        chan struct{}
	inputErr         error
	started, removed bool
}

func (f *fake) Start(context.Context) *Exit          { f.started = true; return nil }
func (f *fake) Signal(context.Context, string) error { close(f.signalled); return nil }
func (f *fake) Resize(context.Context, Size)         {}
func (f *fake) Remove()                              { f.removed = true }

func (f *fake) Wait(ctx context.Context, stdin io.Reader, stdout, _ io.Writer) Exit {
	if f.reads {
		_, f.inputErr = io.Copy(stdout, stdin)
		return Exit{}
	}
	select {
	case <-f.signalled:
	case <-ctx.Done():
	}
	return Exit{Code: 130}
}

func serve(t *testing.T, f *fake) net.Conn {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		Serve(t.Context(), far, f)
	}()
	return near
}

func start(t *testing.T, f *fake) *Client {
	conn := serve(t, f)
	if err := Start(conn); err != nil {
		t.Fatal(err)
	}
	return NewClient(conn)
}

func TestSignalOvertakesUnreadInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{signalled: make(chan struct{})}
		c := start(t, f)
		go func() {
			synctest.Wait() // until the window is full
			c.Signal("INT")
		}()
		if exit, err := c.Wait(t.Context(), rand.Reader, io.Discard, io.Discard); err != nil || exit.Code != 130 || !f.removed {
			t.Errorf("exit %+v, error %v, removed %v", exit, err, f.removed)
		}
	})
}

func TestBrokenInputDoesNotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, broken := &fake{reads: true}, errors.New("bad sector")
		stdin := io.MultiReader(strings.NewReader("DELETE FROM orders"), iotest.ErrReader(broken))
		_, err := start(t, f).Wait(t.Context(), stdin, io.Discard, io.Discard)
		synctest.Wait()
		if !errors.Is(err, broken) || f.inputErr == nil || !f.removed {
			t.Errorf("error %v, container %+v", err, f)
		}
	})
}

func TestManagerGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{}
		serve(t, f).Close()
		synctest.Wait()
		if f.started || !f.removed {
			t.Errorf("container %+v", f)
		}
	})
}

func TestInvalidFrames(t *testing.T) {
	for want, data := range map[string]string{
		"more than 65536": "\x00\xff\xff\xff\xff",
		"kind 99":         "\x63\x00\x00\x00\x00",
		"unacknowledged":  strings.Repeat("\x00\x00\x00\x00\x01x", window+1),
	} {
		c := start(t, &fake{})
		if _, err := io.WriteString(c.frames.conn, data); err != nil {
			t.Fatal(err)
		}
		exit, err := c.Wait(t.Context(), strings.NewReader(""), io.Discard, io.Discard)
		if err != nil || exit.Code != CodeFailed || !strings.Contains(exit.Error, want) {
			t.Errorf("exit %+v, error %v, want %q", exit, err, want)
		}
	}
}
