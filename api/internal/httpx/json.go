// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/util/fault"
)

const (
	// MaxBody limits a JSON request body, in bytes.
	MaxBody = 4 << 20
	// MaxEntries limits the entries of its lists: three bytes, "{},", can decode to hundreds.
	MaxEntries = 250_000
	// smallBody is the size up to which a body does not wait for its turn.
	smallBody = 16 << 10
	// bodyTimeout limits how long a client may take to send a JSON body.
	bodyTimeout = 30 * time.Second
)

// decoding holds the turns of requests with larger bodies.
var decoding = make(Turns, LargeRequests)

// DecodeJSON decodes the request body into out. It refuses an empty body, another
// Content-Type than JSON, trailing data, and strings that contain NUL.
func DecodeJSON(w http.ResponseWriter, r *http.Request, out any) error {
	empty, err := decodeBody(w, r, out)
	if err == nil && empty {
		return fault.Invalid("invalid JSON: got EOF while reading request body")
	}
	return err
}

// WithBody returns a handler that decodes the request body with DecodeJSON, and passes it to h.
func WithBody[T any](h func(http.ResponseWriter, *http.Request, T) error) HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		var in T
		if err := DecodeJSON(w, r, &in); err != nil {
			return err
		}
		return h(w, r, in)
	}
}

// DecodeOptionalJSON is like DecodeJSON, but accepts an empty body and then leaves
// out unchanged.
func DecodeOptionalJSON(w http.ResponseWriter, r *http.Request, out any) error {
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
		return false, fault.Invalid("malformed Content-Type header (%s): %v", contentType, err)
	}
	if media != "application/json" {
		return false, fault.Invalid("unsupported Content-Type header (%s): must be 'application/json'", contentType)
	}
	body := http.MaxBytesReader(w, r.Body, MaxBody)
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
	if n := listEntries(data.Bytes()); n > MaxEntries {
		return false, fault.Invalid(`the request has %d list entries, more than the limit "request entries" of %d`, n, MaxEntries)
	}
	dec := json.NewDecoder(&data)
	if err := dec.Decode(out); err != nil {
		return false, jsonError(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return false, fault.Invalid("unexpected content after JSON")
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
		return fault.Invalid("invalid JSON: got EOF while reading request body")
	}
	return errdefs.ErrInvalidArgument.WithMessage("invalid JSON: " + err.Error())
}

// WriteJSON sends v as JSON.
func WriteJSON(w http.ResponseWriter, status int, v any) error {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	return EncodeJSON(w, v)
}

// WriteList sends a list as JSON with status 200. It encodes one element at a time, because
// the text can be six times as large as the list.
func WriteList[T any](w http.ResponseWriter, list []T) error {
	w.Header().Set("Content-Type", "application/json")
	text := bytes.NewBufferString("[")
	for i := range list {
		if i > 0 {
			text.WriteByte(',')
		}
		if err := EncodeJSON(text, &list[i]); err != nil {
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

// EncodeJSON writes v and a newline, without escaping HTML.
func EncodeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// FlushWriter sends each write to the client at once.
type FlushWriter struct {
	w http.ResponseWriter
	c *http.ResponseController
}

// NewFlushWriter starts a streamed response with status 200. It sends the headers at
// once, so that the client knows that the stream is open.
func NewFlushWriter(w http.ResponseWriter) *FlushWriter {
	w.WriteHeader(http.StatusOK)
	f := &FlushWriter{w: w, c: http.NewResponseController(w)}
	_ = f.c.Flush()
	return f
}

func (f *FlushWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err == nil {
		err = f.c.Flush()
	}
	return n, err
}

// refuseNUL refuses requests with a NUL in any string. The kernel ends command
// lines, environment variables, paths and names there, so a task would run something
// else, or fail at every start. Binary contents are []byte in Docker's types and may
// contain NUL.
func refuseNUL(request any) error {
	if field, found := findNUL(reflect.ValueOf(request)); found {
		return fault.Invalid("invalid %s: contains a NUL byte", strings.TrimPrefix(field, "."))
	}
	return nil
}

// findNUL returns the path of the first string with a NUL, such as
// ".TaskTemplate.ContainerSpec.Args[1]".
func findNUL(v reflect.Value) (field string, found bool) {
	switch v.Kind() {
	case reflect.String:
		return "", strings.IndexByte(v.String(), 0) >= 0
	case reflect.Pointer, reflect.Interface:
		return findNUL(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if !f.IsExported() && !f.Anonymous {
				continue
			}
			if field, found := findNUL(v.Field(i)); found {
				return fieldName(f) + field, true
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return "", false // binary contents
		}
		for i := range v.Len() {
			if field, found := findNUL(v.Index(i)); found {
				return fmt.Sprintf("[%d]%s", i, field), true
			}
		}
	case reflect.Map:
		for _, key := range sortedKeys(v) {
			if strings.IndexByte(key.String(), 0) >= 0 {
				return fmt.Sprintf("[%q]", key), true
			}
			if field, found := findNUL(v.MapIndex(key)); found {
				return fmt.Sprintf("[%q]%s", key, field), true
			}
		}
	}
	return "", false
}

// fieldName returns the JSON name of a field, and "" for an embedded struct, whose
// fields belong to its parent.
func fieldName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	switch {
	case name != "":
		return "." + name
	case f.Anonymous:
		return ""
	}
	return "." + f.Name
}

// sortedKeys returns the sorted keys of a map, so that errors are reproducible.
func sortedKeys(v reflect.Value) []reflect.Value {
	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	return keys
}
