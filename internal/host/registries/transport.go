// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"satld/internal/model/credentials"
)

// Time limits for registries. A connection is tried three times, so a registry that drops packets
// is given up after three times dialTimeout.
const (
	dialTimeout  = 5 * time.Second
	tlsTimeout   = 10 * time.Second
	stallTimeout = time.Minute // without a byte of the answer to a read
)

// ErrBroken is the cause if a registry stops sending, or a download breaks too often.
var ErrBroken = errors.New("the registry stopped sending")

// Transport returns the transport for a login's requests to a registry, given as HOST[:PORT], and to the
// servers that it refers to. It does not authenticate them.
func (c *Client) Transport(registry string, login credentials.Registry) http.RoundTripper {
	return &rateLimited{client: c, registry: registry, user: login.Username}
}

// libraryTransport is Transport for go-containerregistry.
func (c *Client) libraryTransport(registry string, login credentials.Registry) http.RoundTripper {
	return aliasing{registry, c.Transport(registry, login)}
}

// send sends one request. It refuses plain HTTP except to insecure registries, whatever a registry redirects
// to or names as its token server. (The library would also use it for private addresses.)
func (c *Client) send(registry string, req *http.Request) (*http.Response, error) {
	host := req.URL.Host
	insecure := c.Insecure(req.Context(), host)
	allowsHTTP := insecure || c.plainMirror(host)
	if req.URL.Scheme != "https" && !allowsHTTP {
		return nil, fmt.Errorf("refusing plain HTTP to %s: it is not in satld's insecure_registries", host)
	}
	if err := c.checkReferral(req.Context(), registry, host); err != nil {
		return nil, err
	}
	base, err := c.connections(registry, host, insecure)
	if err != nil {
		return nil, err
	}
	w := new(watchdog)
	w.ctx, w.cancel = context.WithCancelCause(req.Context())
	var resp *http.Response
	send := func() (err error) {
		resp, err = base.RoundTrip(req.WithContext(w.ctx)) //nolint:bodyclose // the caller closes it
		return err
	}
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		err = w.watch(send)
	} else { // a registry can need many minutes to verify and store a blob
		err = send()
	}
	if err != nil {
		w.cancel(nil)
		if certs := c.cfg.Load().CertsDir; errors.As(err, new(x509.UnknownAuthorityError)) && certs != "" {
			err = fmt.Errorf("%w: put the authority's certificate in %s", err, filepath.Join(certs, registry, "ca.crt"))
		}
		if errors.As(err, new(tls.RecordHeaderError)) && !allowsHTTP {
			err = fmt.Errorf("%w: to use plain HTTP, add %s to satld's insecure_registries", err, host)
		}
		return nil, err
	}
	resp.Body = &watchedBody{resp.Body, w}
	return resp, nil
}

// watchdog ends a request if one of its steps takes too long.
type watchdog struct {
	ctx    context.Context //nolint:containedctx // of the request, for reads of its body
	cancel context.CancelCauseFunc
}

func (w *watchdog) watch(step func() error) error {
	timer := time.AfterFunc(stallTimeout, func() { w.cancel(fmt.Errorf("%w for %s", ErrBroken, stallTimeout)) })
	err := step()
	timer.Stop()
	if cause := context.Cause(w.ctx); err != nil && !errors.Is(err, io.EOF) && errors.Is(cause, ErrBroken) {
		return cause
	}
	return err
}

// watchedBody is a response body with a time limit on each read.
type watchedBody struct {
	body io.ReadCloser
	*watchdog
}

func (b *watchedBody) Read(p []byte) (n int, err error) {
	err = b.watch(func() error {
		n, err = b.body.Read(p)
		return err
	})
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
