// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
)

// The limits for clients. client.go has those within a request.
const (
	maxHeaderBytes = 64 << 10
	headerTimeout  = 10 * time.Second // also for the TLS handshake
	idleTimeout    = 2 * time.Minute
	maxStreams     = 250 // on one connection of HTTP/2
)

var silentLog = log.New(io.Discard, "", 0)

// Server serves a Proxy on some listeners.
type Server struct {
	proxy      *Proxy
	plain, tls *http.Server
	admission  *admission
	serving    sync.WaitGroup

	mu        sync.Mutex
	listeners []net.Listener
}

// NewServer returns a server that keeps at most so many connections of clients.
func NewServer(p *Proxy, maxConnections int) *Server {
	s := &Server{proxy: p, plain: newHTTPServer(p), tls: newHTTPServer(p), admission: newAdmission(maxConnections, p.cfg.Trusted)}
	s.plain.Protocols.SetUnencryptedHTTP2(true) // for gRPC
	s.tls.Protocols.SetHTTP2(true)
	s.tls.TLSConfig = &tls.Config{GetCertificate: p.certificateFor, MinVersion: tls.VersionTLS12}
	return s
}

func newHTTPServer(h http.Handler) *http.Server {
	s := &http.Server{
		Handler: h, MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams}, Protocols: new(http.Protocols), ErrorLog: silentLog,
	}
	s.Protocols.SetHTTP1(true)
	return s
}

// Serve accepts the connections of a listener in the background, until Retire closes it. It passes any other end to failed.
func (s *Server) Serve(l net.Listener, withTLS bool, failed func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = append(s.listeners, l)
	l = withProxyProtocol(s.admission.listener(l), s.proxy.cfg.Trusted)
	s.serving.Go(func() {
		var err error
		if withTLS {
			err = s.tls.ServeTLS(l, "", "")
		} else {
			err = s.plain.Serve(l)
		}
		if !s.proxy.retired.Load() {
			failed(err)
		}
	})
}

// withProxyProtocol lets trusted load balancers begin a connection with a PROXY header.
func withProxyProtocol(l net.Listener, trusted []netip.Prefix) net.Listener {
	if len(trusted) == 0 {
		return l
	}
	return &proxyproto.Listener{Listener: l, ReadHeaderTimeout: headerTimeout, ConnPolicy: func(c proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
		if trusts(trusted, addrOf(c.Upstream)) {
			return proxyproto.USE, nil
		}
		return proxyproto.SKIP, nil
	}}
}

// Retire leaves new connections to another process with the same sockets. It closes no connection, because a request
// may be on its way. Instead, each one ends with its next response.
func (s *Server) Retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proxy.retired.Store(true)
	for _, l := range s.listeners {
		l.Close()
	}
	s.listeners = nil
	s.serving.Wait()
}

// Wait waits until a retired server has no connections, or ctx is done.
func (s *Server) Wait(ctx context.Context) { s.admission.awaitNone(ctx) }

// Shutdown closes the idle connections of a retired server, and the others after their requests. It returns when ctx is done at the latest.
func (s *Server) Shutdown(ctx context.Context) {
	var both sync.WaitGroup
	for _, server := range []*http.Server{s.plain, s.tls} {
		both.Go(func() { _ = server.Shutdown(ctx) }) // the only error is that of ctx
	}
	both.Wait()
}
