// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"satld/gateway/proxy/internal/upstream"
)

const (
	// stallLimit is how long a client may send nothing of a body, or take nothing of a response.
	stallLimit = time.Minute
	// discardLimit is how long the server may read the rest of a body that nothing needs.
	discardLimit = 2 * time.Second
)

// limitClient applies stallLimit to a request. Call done before the handler returns.
func limitClient(w http.ResponseWriter, r *http.Request) (_ http.ResponseWriter, done func()) {
	if r.ContentLength == 0 && r.ProtoMajor == 1 {
		return w, func() {} // clientConn has the limit
	}
	control := http.NewResponseController(w)
	body := &requestBody{in: r.Body, control: control, mayIdle: upstream.IsGRPC(r)}
	r.Body = body
	if r.ProtoMajor == 1 {
		return w, func() {
			body.stop()
			if !body.complete.Load() {
				setDeadline(control.SetReadDeadline, discardLimit)
			}
		}
	}
	return &streamWriter{ResponseWriter: w, control: control}, func() {
		body.stop()
		if r.Context().Err() == nil { // the timer would keep a stream that its client has reset in memory
			setDeadline(control.SetWriteDeadline, stallLimit) // for what is still buffered
		}
	}
}

// setDeadline sets a deadline, or removes it for 0. That fails only if the connection is gone, and then so does the next use.
func setDeadline(set func(time.Time) error, after time.Duration) {
	var at time.Time
	if after != 0 {
		at = time.Now().Add(after)
	}
	_ = set(at)
}

// requestBody is the body of a request, which another goroutine reads. It must not be read after the handler has returned.
type requestBody struct {
	in      io.Reader
	control *http.ResponseController
	mayIdle bool // it is a stream of messages

	complete atomic.Bool
	failure  atomic.Pointer[error] // of the client
	stopped  atomic.Bool
	stopping sync.Once
	reading  sync.Mutex
}

// Read implements io.Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	b.reading.Lock()
	defer b.reading.Unlock()
	if b.complete.Load() {
		return 0, io.EOF
	}
	if !b.mayIdle && !b.stopped.Load() {
		setDeadline(b.control.SetReadDeadline, stallLimit)
	}
	if b.stopped.Load() { // after the deadline, which would undo that of stop
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.in.Read(p)
	switch {
	case errors.Is(err, io.EOF):
		b.complete.Store(true)
	case err != nil && !b.stopped.Load():
		b.failure.Store(new(err))
	}
	if !b.mayIdle {
		setDeadline(b.control.SetReadDeadline, 0) // the task may be the slow one
	}
	return n, err
}

// Close implements io.Closer.
func (b *requestBody) Close() error {
	b.stop()
	return nil
}

// stop interrupts a read, waits for its end, and refuses further ones.
func (b *requestBody) stop() {
	b.stopping.Do(func() {
		b.stopped.Store(true)
		if b.complete.Load() {
			b.reading.Lock()
		} else if !b.reading.TryLock() {
			setDeadline(b.control.SetReadDeadline, -time.Second)
			b.reading.Lock()
		}
		defer b.reading.Unlock()
	})
}

// bodyFailure returns why the client has not delivered the body of a request, or nil.
func bodyFailure(r *http.Request) error {
	b, ok := r.Body.(*requestBody)
	if !ok {
		return nil
	}
	if r.Context().Err() != nil { // net/http ends the context before the failed read returns
		b.reading.Lock()
		defer b.reading.Unlock()
	}
	if failure := b.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// closeIfUnread ends an HTTP/1 connection with a response that begins before its request has ended. net/http would
// otherwise discard the rest of the body first, which the task may still want.
func closeIfUnread(h http.Header, r *http.Request) {
	if b, ok := r.Body.(*requestBody); ok && r.ProtoMajor == 1 && !b.complete.Load() {
		h.Set("Connection", "close")
	}
}

// streamWriter limits each write to a stream of HTTP/2, which a client can stall while its connection works. It has
// its own timer, because each deadline of a stream is a message to the goroutine of its connection.
type streamWriter struct {
	http.ResponseWriter
	control *http.ResponseController

	mu      sync.Mutex
	writing bool // control must not be used once the handler may have returned
	stall   *time.Timer
}

// Write implements io.Writer.
func (w *streamWriter) Write(p []byte) (int, error) {
	w.beginWrite()
	defer w.endWrite()
	return w.ResponseWriter.Write(p)
}

// FlushError is for http.ResponseController.
func (w *streamWriter) FlushError() error {
	w.beginWrite()
	defer w.endWrite()
	return w.control.Flush()
}

func (w *streamWriter) beginWrite() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writing = true; w.stall == nil {
		w.stall = time.AfterFunc(stallLimit, w.abort)
	} else {
		w.stall.Reset(stallLimit)
	}
}

func (w *streamWriter) endWrite() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing = false
	w.stall.Stop()
}

func (w *streamWriter) abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writing {
		setDeadline(w.control.SetWriteDeadline, -time.Second)
	}
}
