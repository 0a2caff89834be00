// SPDX-License-Identifier: BSD-2-Clause

// Package nodeapi has what the HTTP handlers that nodes serve to managers have in common, see
// cluster.Config.NodeAPI: requests to them, and errors that keep their types.
package nodeapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errhttp"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/swarmspec"
)

const (
	// maxAnswer bounds the JSON in a node's answer, in bytes.
	maxAnswer = 16 << 20
	// maxErrorText bounds the text of an error, in bytes.
	maxErrorText = 64 << 10
)

// Cluster is the cluster as its leader sees it. *cluster.Node implements it.
type Cluster interface {
	Store() *store.MemoryStore
	NodeClient(nodeID string) (*http.Client, error)
}

// Node sends requests to a node.
type Node struct {
	*api.Node
	Client *http.Client
}

// Find returns a node that is not down.
func Find(c Cluster, id string) (n Node, err error) {
	c.Store().View(func(tx store.ReadTx) { n.Node = store.GetNode(tx, id) })
	switch {
	case n.Node == nil:
		return n, errdefs.ErrNotFound.WithMessage("the cluster has no such node: " + id)
	case n.Status.State == api.NodeStatus_DOWN: // after an election it is UNKNOWN for a moment
		return n, errdefs.ErrUnavailable.WithMessage(fmt.Sprintf("node %s is down", n.Host()))
	}
	n.Client, err = c.NodeClient(id)
	return n, err
}

// AskEach calls ask for the nodes of the given IDs, in parallel. It returns the answers in any order, and
// the errors of the other nodes.
func AskEach[T any](c Cluster, ids []string, ask func(Node) (T, error)) (answers []T, errs []error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			var answer T
			n, err := Find(c, id)
			if err == nil {
				answer, err = ask(n)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else {
				answers = append(answers, answer)
			}
		})
	}
	wg.Wait()
	return answers, errs
}

// Host returns the node's name for messages.
func (n Node) Host() string { return swarmspec.NodeName(n.Node) }

// lost returns the error for a connection that has ended early.
func (n Node) lost() error {
	return errdefs.ErrUnavailable.WithMessage(fmt.Sprintf("node %s stopped answering", n.Host()))
}

// isLost reports whether err is the end of a connection. The last one is that of a pipe, which leads to
// the connection between nodes.
func isLost(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.ErrClosedPipe)
}

// Ask sends a request with a JSON body and decodes the response into out. Both may be nil.
func (n Node) Ask(ctx context.Context, method, path string, query url.Values, in, out any) error {
	var body io.Reader
	header := http.Header{}
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
		header.Set("Content-Type", "application/json")
	}
	resp, err := n.send(ctx, method, path, query, header, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(out); err != nil {
		return fmt.Errorf("read the answer of node %s: %w", n.Host(), err)
	}
	return nil
}

// Upgrade posts a JSON body to a handler that takes over the connection, and returns that connection.
func (n Node) Upgrade(ctx context.Context, path string, in any) (io.ReadWriteCloser, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	header := http.Header{"Content-Type": {"application/json"}, "Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := n.send(ctx, http.MethodPost, path, nil, header, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	conn, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		resp.Body.Close()
		return nil, fmt.Errorf("node %s did not upgrade the connection: %s", n.Host(), resp.Status)
	}
	return conn, nil
}

// Do sends a request. The errors of the node's handler keep their types.
func (n Node) Do(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	return n.send(ctx, method, path, query, http.Header{}, body)
}

func (n Node) send(ctx context.Context, method, path string, query url.Values, header http.Header, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path+"?"+query.Encode(), body)
	if err != nil {
		return nil, err
	}
	r.Header = header
	resp, err := n.Client.Do(r)
	if err != nil {
		if e := new(url.Error); errors.As(err, &e) {
			err = e.Err // the rest is the URL, which means nothing to users
		}
		if isLost(err) {
			return nil, n.lost()
		}
		return nil, fmt.Errorf("ask node %s: %w", n.Host(), err)
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp, nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxErrorText))
	if err != nil {
		return nil, fmt.Errorf("read the answer of node %s: %w", n.Host(), err)
	}
	message := "node " + n.Host() + ": " + cmp.Or(string(text), resp.Status)
	if class, ok := errhttp.ToNative(resp.StatusCode).(interface{ WithMessage(string) error }); ok {
		return nil, class.WithMessage(message)
	}
	return nil, errdefs.ErrUnknown.WithMessage(message)
}

// Stream sends a request to a handler that responds with WriteStream. The caller must close the data.
func (n Node) Stream(ctx context.Context, method, path string, query url.Values) (io.ReadCloser, error) {
	resp, err := n.Do(ctx, method, path, query, nil)
	if err != nil {
		return nil, err
	}
	return stream{resp, n}, nil
}

// stream is the body of a response of WriteStream.
type stream struct {
	*http.Response
	from Node
}

// Read implements io.Reader. At the end of the data it returns the sender's error.
func (s stream) Read(p []byte) (int, error) {
	n, err := s.Body.Read(p)
	switch {
	case err == io.EOF:
		if text, e := url.QueryUnescape(s.Trailer.Get(errorTrailer)); text != "" || e != nil {
			err = fmt.Errorf("node %s: %s", s.from.Host(), cmp.Or(text, "unreadable error"))
		}
	case isLost(err):
		err = s.from.lost()
	}
	return n, err
}

func (s stream) Close() error { return s.Body.Close() }

// Relay passes the data of a Stream on as the body of a request to another node, and keeps its error.
type Relay struct {
	From  io.Reader
	Count func(n int) // is called for what was read

	mu    sync.Mutex
	ended bool
	err   error // other than io.EOF
}

// Read implements io.Reader.
func (r *Relay) Read(p []byte) (int, error) {
	n, err := r.From.Read(p)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended { // an HTTP client may still read the body of a request that has been answered
		return n, err
	}
	r.Count(n)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

// End returns the error of the data. Count is not called after it.
func (r *Relay) End() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	return r.err
}
