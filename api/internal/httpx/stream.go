// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/moby/term"
	"golang.org/x/sys/unix"

	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

const (
	// headerWriteTimeout limits how long writing the response header may take.
	headerWriteTimeout = 10 * time.Second
	// lingerTimeout is how long a finished stream waits for the client to close.
	// Closing with unread input would reset the connection (ECONNRESET) and hide the
	// end of the output from the client.
	lingerTimeout = 10 * time.Second
	// HangupPeriod is the time between two checks whether an attached client has
	// disconnected. If the container prints nothing, no write fails to show it.
	HangupPeriod = time.Second
)

// Stream is a hijacked connection of an attach or an exec. Both directions can be
// used at the same time. If the client closes its sending side, only stdin ends.
//
// Writes have no timeout: a slow client would get truncated output that looks
// complete.
type Stream struct {
	conn net.Conn
	// in holds input that arrived with the request, then reads from conn.
	in *bufio.Reader

	headerSent time.Time
	headerRead sync.Once // see awaitHeaderRead

	reading sync.Mutex             // held while reading
	ended   atomic.Bool            // Read returns io.EOF, see endInput
	gone    atomic.Bool            // the client has disconnected or detached; output is discarded
	onGone  atomic.Pointer[func()] // see WhenGone
}

// Hijack takes over the connection of a request and sends the response header: 101
// if the client asked for an upgrade, otherwise 200, as Docker does. The caller must
// call Finish.
func Hijack(w http.ResponseWriter, r *http.Request, contentType string) (*Stream, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fmt.Errorf("hijack connection of %s: %w", r.URL.Path, err)
	}
	MarkStarted(w)
	st := &Stream{conn: conn, in: buffered.Reader}
	var head bytes.Buffer
	if r.Header.Get("Upgrade") != "" {
		fmt.Fprintf(&head, "HTTP/1.1 101 UPGRADED\r\nContent-Type: %s\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n", contentType)
	} else {
		fmt.Fprintf(&head, "HTTP/1.1 200 OK\r\nContent-Type: %s\r\n", types.MediaTypeRawStream)
	}
	_ = w.Header().WriteSubset(&head, map[string]bool{"Content-Type": true, "Content-Length": true, "Connection": true, "Upgrade": true})
	head.WriteString("\r\n")

	_ = conn.SetDeadline(time.Time{})
	_ = conn.SetWriteDeadline(time.Now().Add(headerWriteTimeout))
	if _, err := conn.Write(head.Bytes()); err != nil {
		conn.Close()
		return nil, fmt.Errorf("send header of %s response: %w", r.URL.Path, err)
	}
	_ = conn.SetWriteDeadline(time.Time{})
	st.headerSent = time.Now()
	return st, nil
}

// NewStream returns a stream over a connection that has no response header, such as a websocket.
func NewStream(conn net.Conn) *Stream { return &Stream{conn: conn, in: bufio.NewReader(conn)} }

// StreamType returns the media type of a stream. Since API 1.42 there is a separate type
// for multiplexed streams.
func StreamType(r *http.Request, tty bool) string {
	if !tty && SinceVersion(r, "1.42") {
		return types.MediaTypeMultiplexedStream
	}
	return types.MediaTypeRawStream
}

// Read implements io.Reader. It returns io.EOF when the client closes its sending
// side or when endInput is called.
func (st *Stream) Read(p []byte) (int, error) {
	if st.ended.Load() {
		return 0, io.EOF // without waiting for the lock, which Finish may hold
	}
	st.reading.Lock()
	defer st.reading.Unlock()
	if st.ended.Load() {
		return 0, io.EOF
	}
	n, err := st.in.Read(p)
	if st.ended.Load() {
		return 0, io.EOF
	}
	return n, err
}

// Write implements io.Writer. It never fails: if the client has disconnected, it discards
// the output, so that the process can continue.
func (st *Stream) Write(p []byte) (int, error) {
	if st.gone.Load() {
		return len(p), nil
	}
	st.headerRead.Do(st.awaitHeaderRead)
	if _, err := st.conn.Write(p); err != nil {
		st.Drop()
	}
	return len(p), nil
}

// Drop discards all further output.
func (st *Stream) Drop() {
	st.gone.Store(true)
	if do := st.onGone.Swap(nil); do != nil {
		(*do)()
	}
}

// WhenGone calls do once when the client has gone, which may have happened already.
func (st *Stream) WhenGone(do func()) {
	if st.onGone.Store(&do); st.gone.Load() {
		st.Drop()
	}
}

// Writers returns the destinations of stdout and stderr: one raw stream for a
// terminal, otherwise two multiplexed ones.
func (st *Stream) Writers(tty bool) (stdout, stderr io.Writer) {
	if tty {
		return st, st
	}
	return stdcopy.NewStdWriter(st, stdcopy.Stdout), stdcopy.NewStdWriter(st, stdcopy.Stderr)
}

// endInput makes pending and later calls of Read return io.EOF.
func (st *Stream) endInput() {
	st.ended.Store(true)
	_ = st.conn.SetReadDeadline(time.Unix(1, 0))
}

// Finish ends the output and closes the connection once the client has closed its
// side, or after lingerTimeout.
func (st *Stream) Finish() {
	st.endInput()
	defer st.conn.Close()
	half, ok := st.conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	st.reading.Lock() // the last reader is done
	defer st.reading.Unlock()
	_ = st.conn.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.Copy(io.Discard, st.conn)
}

// Watch calls hungUp when the client has closed the connection. It returns then, or
// when ctx ends.
func (st *Stream) Watch(ctx context.Context, hungUp func()) {
	for loop.Sleep(ctx, HangupPeriod) {
		if hasHungUp(st.conn) {
			hungUp()
			return
		}
	}
}

// hasHungUp reports whether the other side has closed both directions of a
// connection, not just its sending side.
func hasHungUp(conn net.Conn) bool {
	hup := false
	err := withSocket(conn, func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd)}}
		if n, err := unix.Poll(fds, 0); err == nil && n > 0 {
			hup = fds[0].Revents&(unix.POLLHUP|unix.POLLERR|unix.POLLNVAL) != 0
		}
	})
	return hup || err != nil
}

const (
	// headerReadTimeout is how long output waits for a client that does not read the response header.
	headerReadTimeout = time.Second
	// headerHeadStart is how long it waits if the system does not report what the client has read.
	headerHeadStart = 10 * time.Millisecond
)

// awaitHeaderRead waits until the client has read the response header. docker-py reads the header through a
// buffer and the output directly from the socket, so it loses output that arrives with the header.
func (st *Stream) awaitHeaderRead() {
	for time.Since(st.headerSent) < headerReadTimeout {
		unread, known := hasUnread(st.conn)
		if known && !unread || !known && time.Since(st.headerSent) > headerHeadStart {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// hasUnread reports whether the other side of a unix socket has yet to read something. Only Linux knows that.
func hasUnread(conn net.Conn) (unread, known bool) {
	err := withSocket(conn, func(fd uintptr) {
		queued, err := unix.IoctlGetInt(int(fd), unix.TIOCOUTQ)
		unread, known = queued > 0, err == nil
	})
	return unread, known && err == nil
}

// withSocket calls use with the descriptor of a connection. It does nothing if the connection has none.
func withSocket(conn net.Conn, use func(fd uintptr)) error {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(use)
}

// Hijackable is a response with the method that package websocket needs.
type Hijackable struct{ http.ResponseWriter }

// Hijack implements http.Hijacker.
func (w Hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// ErrDetached means that the client detached or disconnected. The container continues.
var ErrDetached = errors.New("detached")

// defaultDetachKeys is Docker's default sequence for leaving a terminal.
const defaultDetachKeys = "ctrl-p,ctrl-q"

// ParseDetachKeys parses a detachKeys parameter; "" is the default sequence.
func ParseDetachKeys(keys string) ([]byte, error) {
	b, err := term.ToBytes(cmp.Or(keys, defaultDetachKeys))
	if err != nil {
		return nil, fault.Invalid("Invalid detach keys (%s) provided", keys)
	}
	return b, nil
}

// DetachReader reads a terminal's input. When it sees the detach keys it closes
// Detached, and blocks until the process has ended: the process would take io.EOF for
// ctrl-d.
type DetachReader struct {
	in       io.Reader
	once     sync.Once
	Detached chan struct{}
	ended    <-chan struct{} // closed when the process has ended
}

// NewDetachReader returns a reader of in. The caller closes ended.
func NewDetachReader(in io.Reader, keys []byte, ended <-chan struct{}) *DetachReader {
	return &DetachReader{in: term.NewEscapeProxy(in, keys), Detached: make(chan struct{}), ended: ended}
}

func (d *DetachReader) Read(p []byte) (int, error) {
	n, err := d.in.Read(p)
	if _, escaped := errors.AsType[term.EscapeError](err); !escaped {
		return n, err
	}
	d.once.Do(func() { close(d.Detached) })
	<-d.ended
	return 0, io.EOF
}
