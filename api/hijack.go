// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bufio"
	"bytes"
	"context"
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
	"golang.org/x/sys/unix"
)

const (
	// headerWriteTimeout limits how long writing the response header may take.
	headerWriteTimeout = 10 * time.Second
	// lingerTimeout is how long a finished stream waits for the client to close.
	// Closing with unread input would reset the connection (ECONNRESET) and hide the
	// end of the output from the client.
	lingerTimeout = 10 * time.Second
	// hangupPeriod is the time between two checks whether an attached client has
	// disconnected. If the container prints nothing, no write fails to show it.
	hangupPeriod = time.Second
)

// stream is a hijacked connection of an attach or an exec. Both directions can be
// used at the same time. If the client closes its sending side, only stdin ends.
//
// Writes have no timeout: a slow client would get truncated output that looks
// complete.
type stream struct {
	conn net.Conn
	// in holds input that arrived with the request, then reads from conn.
	in *bufio.Reader

	headerSent time.Time
	headerRead sync.Once // see awaitHeaderRead

	reading sync.Mutex             // held while reading
	ended   atomic.Bool            // Read returns io.EOF, see endInput
	gone    atomic.Bool            // the client has disconnected or detached; output is discarded
	onGone  atomic.Pointer[func()] // see whenGone
}

// hijack takes over the connection of a request and sends the response header: 101
// if the client asked for an upgrade, otherwise 200, as Docker does. The caller must
// call finish.
func hijack(w http.ResponseWriter, r *http.Request, contentType string) (*stream, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fmt.Errorf("hijack connection of %s: %w", r.URL.Path, err)
	}
	markStarted(w)
	st := &stream{conn: conn, in: buffered.Reader}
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

// streamType returns the media type of a stream. Since API 1.42 there is a separate type
// for multiplexed streams.
func streamType(r *http.Request, tty bool) string {
	if !tty && sinceVersion(r, "1.42") {
		return types.MediaTypeMultiplexedStream
	}
	return types.MediaTypeRawStream
}

// Read implements io.Reader. It returns io.EOF when the client closes its sending
// side or when endInput is called.
func (st *stream) Read(p []byte) (int, error) {
	if st.ended.Load() {
		return 0, io.EOF // without waiting for the lock, which finish may hold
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
func (st *stream) Write(p []byte) (int, error) {
	if st.gone.Load() {
		return len(p), nil
	}
	st.headerRead.Do(st.awaitHeaderRead)
	if _, err := st.conn.Write(p); err != nil {
		st.drop()
	}
	return len(p), nil
}

// drop discards all further output.
func (st *stream) drop() {
	st.gone.Store(true)
	if do := st.onGone.Swap(nil); do != nil {
		(*do)()
	}
}

// whenGone calls do once when the client has gone, which may have happened already.
func (st *stream) whenGone(do func()) {
	if st.onGone.Store(&do); st.gone.Load() {
		st.drop()
	}
}

// writers returns the destinations of stdout and stderr: one raw stream for a
// terminal, otherwise two multiplexed ones.
func (st *stream) writers(tty bool) (stdout, stderr io.Writer) {
	if tty {
		return st, st
	}
	return stdcopy.NewStdWriter(st, stdcopy.Stdout), stdcopy.NewStdWriter(st, stdcopy.Stderr)
}

// endInput makes pending and later calls of Read return io.EOF.
func (st *stream) endInput() {
	st.ended.Store(true)
	_ = st.conn.SetReadDeadline(time.Unix(1, 0))
}

// finish ends the output and closes the connection once the client has closed its
// side, or after lingerTimeout.
func (st *stream) finish() {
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

// watch calls hungUp when the client has closed the connection. It returns then, or
// when ctx ends.
func (st *stream) watch(ctx context.Context, hungUp func()) {
	tick := time.NewTicker(hangupPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if hasHungUp(st.conn) {
				hungUp()
				return
			}
		}
	}
}

// hasHungUp reports whether the other side has closed both directions of a
// connection, not just its sending side.
func hasHungUp(conn net.Conn) bool {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	hup := false
	err = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd)}}
		if n, err := unix.Poll(fds, 0); err == nil && n > 0 {
			hup = fds[0].Revents&(unix.POLLHUP|unix.POLLERR|unix.POLLNVAL) != 0
		}
	})
	return hup || err != nil
}
