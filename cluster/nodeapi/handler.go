// SPDX-License-Identifier: BSD-2-Clause

package nodeapi

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errhttp"
)

// errorTrailer has the error of a sender that has already sent data, escaped as in a URL.
const errorTrailer = "Satl-Error"

// ErrTooOld is the answer to a path that a handler does not know.
var ErrTooOld = errdefs.ErrNotImplemented.WithMessage("its satld is too old for this request: update it")

// Write responds with out as JSON, or with err.
func Write(w http.ResponseWriter, out any, err error) {
	if err != nil {
		WriteError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out) // the leader may be gone
}

// WriteError responds with an error.
func WriteError(w http.ResponseWriter, err error) {
	status := errhttp.ToHTTP(err)
	if errdefs.IsAlreadyExists(err) {
		status = http.StatusConflict
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, err.Error()) // the leader may be gone
}

// WriteStream responds with what send writes. An error after the first data is in a trailer.
func WriteStream(w http.ResponseWriter, send func(io.Writer) error) {
	w.Header().Set("Trailer", errorTrailer)
	sent := &sentWriter{ResponseWriter: w}
	err := send(sent)
	switch {
	case err == nil:
	case sent.begun:
		w.Header().Set(errorTrailer, url.QueryEscape(err.Error()))
	default:
		w.Header().Del("Trailer")
		WriteError(w, err)
	}
}

// sentWriter notes whether a response has begun.
type sentWriter struct {
	http.ResponseWriter
	begun bool
}

// Write implements io.Writer.
func (w *sentWriter) Write(p []byte) (int, error) {
	w.begun = true
	return w.ResponseWriter.Write(p)
}
