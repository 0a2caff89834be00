// SPDX-License-Identifier: BSD-2-Clause

package nodeapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
)

// transport answers requests, or fails.
type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

func newNode(t transport) Node {
	return Node{Node: &api.Node{ID: "n2"}, Client: &http.Client{Transport: t}}
}

// TestLostConnection checks each error that the end of a connection between nodes can cause: which one it
// is depends on what was being read or written.
func TestLostConnection(t *testing.T) {
	for _, lost := range []error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe} {
		n := newNode(func(*http.Request) (*http.Response, error) { return nil, fmt.Errorf("connection broken: %w", lost) })
		if err := n.Ask(t.Context(), "POST", "/x", nil, nil, nil); err == nil || err.Error() != "node n2 stopped answering" {
			t.Errorf("%v: the error is %v", lost, err)
		}
	}
}

// TestStreamError checks that an error arrives with its text, before the first data and after it.
func TestStreamError(t *testing.T) {
	for _, before := range []string{"", "data"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			WriteStream(w, func(to io.Writer) error {
				if before != "" {
					if _, err := io.WriteString(to, before); err != nil {
						return err
					}
				}
				return errdefs.ErrNotFound.WithMessage("100% gone")
			})
		}))
		defer server.Close()
		n := newNode(func(r *http.Request) (*http.Response, error) {
			r.URL.Host = strings.TrimPrefix(server.URL, "http://")
			return http.DefaultTransport.RoundTrip(r)
		})
		data, err := n.Stream(t.Context(), "GET", "/x", nil)
		got := ""
		if err == nil {
			var b []byte
			b, err = io.ReadAll(data)
			got = string(b)
			data.Close()
		}
		if got != before || err == nil || !strings.Contains(err.Error(), "node n2: 100% gone") || before == "" && !errdefs.IsNotFound(err) {
			t.Errorf("read %q, and the error is %v", got, err)
		}
	}
}

// TestRelay reads on after the end of a request, as an HTTP client may.
func TestRelay(t *testing.T) {
	total, broken := 0, errors.New("broken")
	r := &Relay{From: io.MultiReader(strings.NewReader("data"), errorReader{broken}), Count: func(n int) { total += n }}
	for _, want := range []int{2, 2} {
		if n, err := r.Read(make([]byte, 2)); n != 2 || err != nil || total != want {
			t.Errorf("read %d bytes, %v; counted %d", n, err, total)
		}
		if err := r.End(); err != nil {
			t.Error(err)
		}
	}
	r = &Relay{From: errorReader{broken}, Count: func(int) {}}
	if _, err := io.ReadAll(r); err != broken || r.End() != broken {
		t.Errorf("the error is %v, and at the end %v", err, r.End())
	}
}

type errorReader struct{ error }

func (e errorReader) Read([]byte) (int, error) { return 0, e.error }
