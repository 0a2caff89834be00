// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
)

const (
	// maxBody limits a JSON request body, in bytes.
	maxBody = 4 << 20
	// maxEntries limits the entries of its lists: three bytes, "{},", can decode to hundreds.
	maxEntries = 250_000
	// smallBody is the size up to which a body does not wait for its turn.
	smallBody = 16 << 10
)

// decoding holds the turns of requests with larger bodies.
var decoding = make(turns, largeRequests)

// decodeJSON decodes the request body into out. It refuses an empty body, another
// Content-Type than JSON, trailing data, and strings that contain NUL.
func decodeJSON(w http.ResponseWriter, r *http.Request, out any) error {
	empty, err := decodeBody(w, r, out)
	if err == nil && empty {
		return errInvalid("invalid JSON: got EOF while reading request body")
	}
	return err
}

// decodeOptionalJSON is like decodeJSON, but accepts an empty body and then leaves
// out unchanged.
func decodeOptionalJSON(w http.ResponseWriter, r *http.Request, out any) error {
	_, err := decodeBody(w, r, out)
	return err
}

func decodeBody(w http.ResponseWriter, r *http.Request, out any) (empty bool, err error) {
	if r.Body == nil || r.Body == http.NoBody || r.ContentLength == 0 {
		return true, nil
	}
	contentType := r.Header.Get("Content-Type")
	media, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return false, errInvalid("malformed Content-Type header (%s): %v", contentType, err)
	}
	if media != "application/json" {
		return false, errInvalid("unsupported Content-Type header (%s): must be 'application/json'", contentType)
	}
	body := http.MaxBytesReader(w, r.Body, maxBody)
	var data bytes.Buffer
	if err := readInTime(w, &data, io.LimitReader(body, smallBody)); err != nil {
		return false, err
	}
	if data.Len() == smallBody {
		if err := decoding.take(r.Context()); err != nil {
			return false, err
		}
		defer decoding.release()
		if err := readInTime(w, &data, body); err != nil {
			return false, err
		}
	}
	if n := listEntries(data.Bytes()); n > maxEntries {
		return false, errInvalid(`the request has %d list entries, more than the limit "request entries" of %d`, n, maxEntries)
	}
	dec := json.NewDecoder(&data)
	if err := dec.Decode(out); err != nil {
		return false, jsonError(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return false, errInvalid("unexpected content after JSON")
	}
	return false, refuseNUL(out)
}

// readInTime appends a request's body to data, within bodyTimeout.
func readInTime(w http.ResponseWriter, data *bytes.Buffer, body io.Reader) error {
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Now().Add(bodyTimeout)) // not every connection supports deadlines
	defer func() { _ = c.SetReadDeadline(time.Time{}) }()
	if _, err := data.ReadFrom(body); err != nil {
		return jsonError(err)
	}
	return nil
}

// listEntries counts the entries of all lists in a JSON text. An empty list counts as one.
func listEntries(text []byte) (n int) {
	var open []byte // the enclosing brackets
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{':
			open = append(open, c)
		case c == '[':
			open = append(open, c)
			n++
		case len(open) == 0:
		case c == '}' || c == ']':
			open = open[:len(open)-1]
		case c == ',' && open[len(open)-1] == '[':
			n++
		}
	}
	return n
}

func jsonError(err error) error {
	if tooBig := new(http.MaxBytesError); errors.As(err, &tooBig) {
		return fmt.Errorf("request body is larger than %d bytes: %w", tooBig.Limit, err)
	}
	if errors.Is(err, io.EOF) {
		return errInvalid("invalid JSON: got EOF while reading request body")
	}
	return errdefs.ErrInvalidArgument.WithMessage("invalid JSON: " + err.Error())
}

// writeJSON sends v as JSON.
func writeJSON(w http.ResponseWriter, status int, v any) error {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	return encodeJSON(w, v)
}

// writeList sends a list as JSON with status 200. It encodes one element at a time, because
// the text can be six times as large as the list.
func writeList[T any](w http.ResponseWriter, list []T) error {
	w.Header().Set("Content-Type", "application/json")
	text := bytes.NewBufferString("[")
	for i := range list {
		if i > 0 {
			text.WriteByte(',')
		}
		if err := encodeJSON(text, &list[i]); err != nil {
			return err
		}
		text.Truncate(text.Len() - 1) // the encoder's newline
		if _, err := text.WriteTo(w); err != nil {
			return err
		}
	}
	text.WriteString("]\n")
	_, err := text.WriteTo(w)
	return err
}

func encodeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// flushWriter sends each write to the client at once.
type flushWriter struct {
	w http.ResponseWriter
	c *http.ResponseController
}

// newFlushWriter starts a streamed response with status 200. It sends the headers at
// once, so that the client knows that the stream is open.
func newFlushWriter(w http.ResponseWriter) *flushWriter {
	w.WriteHeader(http.StatusOK)
	f := &flushWriter{w: w, c: http.NewResponseController(w)}
	_ = f.c.Flush()
	return f
}

func (f *flushWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err == nil {
		err = f.c.Flush()
	}
	return n, err
}
