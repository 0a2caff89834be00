// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
	"satld/test/testutil"
)

const (
	pebbleHost      = "10.77.0.100"
	pebbleDirectory = "https://" + pebbleHost + wfe.DirectoryPath
	briefLife       = 15 // seconds
)

// pebble is Let's Encrypt's test CA, in the client's namespace of a site.
type pebble struct {
	trustFile       string // has the certificate of its API
	root, briefRoot *x509.Certificate
	brief           atomic.Bool // certificates last for briefLife, and chain to briefRoot

	mu     sync.Mutex
	leads  map[string]string // the address of each name
	orders map[string]int    // by name
}

func startPebble(s *harness.Site) *pebble {
	t := s.T
	p := &pebble{trustFile: filepath.Join(t.TempDir(), "pebble.pem"), leads: make(map[string]string), orders: make(map[string]int)}
	output := new(testutil.Buffer)
	logger := log.New(output, "", log.Ltime)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Pebble:\n%s", output)
		}
	})

	// Pebble has no other way to turn off its random delays, and a parallel test cannot use t.Setenv.
	nettest.Must(t, os.Setenv("PEBBLE_VA_NOSLEEP", "1"))
	store := db.NewMemoryStore()
	validator := va.New(logger, p.relay(s), 0, false, p.serveNames(t), store)
	// A CA of Pebble chooses among its profiles at random, so each life has its own.
	newCA := func(life uint64) (http.Handler, *x509.Certificate) {
		signer := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: life}})
		front := wfe.New(logger, store, validator, signer, []string{"pebble.test"}, false, false, 0, 0)
		return front.Handler(), signer.GetRootCert(0).Cert
	}
	var lasting, brief http.Handler
	lasting, p.root = newCA(90 * 24 * 3600)
	brief, p.briefRoot = newCA(briefLife)

	own := selfSigned(t, pebbleHost, time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
	nettest.Must(t, os.WriteFile(p.trustFile, encodePEM("CERTIFICATE", own.Leaf.Raw), 0o600))
	server := &httptest.Server{TLS: &tls.Config{Certificates: []tls.Certificate{own}}, Config: &http.Server{
		ReadHeaderTimeout: time.Minute,
		Handler: p.countOrders(t, func(w http.ResponseWriter, r *http.Request) {
			if p.brief.Load() {
				brief.ServeHTTP(w, r)
			} else {
				lasting.ServeHTTP(w, r)
			}
		}),
	}}
	nettest.Must(t, nettest.Open(t, harness.NetnsDir+s.ClientNS()).Do(func() (err error) {
		server.Listener, err = net.Listen("tcp4", pebbleHost+":443")
		return err
	}))
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return p
}

// countOrders counts the orders that Pebble accepts. It refuses some nonces on purpose.
func (p *pebble) countOrders(t *testing.T, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/order-plz" {
			next(w, r)
			return
		}
		var request bytes.Buffer
		r.Body = io.NopCloser(io.TeeReader(r.Body, &request))
		next(w, r)
		if w.Header().Get("Location") == "" {
			return
		}
		var signed struct{ Payload string }
		var order struct{ Identifiers []struct{ Value string } }
		err := json.Unmarshal(request.Bytes(), &signed)
		if err == nil {
			err = json.NewDecoder(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(signed.Payload))).Decode(&order)
		}
		if err != nil {
			t.Errorf("decode an order: %v", err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, name := range order.Identifiers {
			p.orders[name.Value]++
		}
	}
}

func (p *pebble) ordersOf(name string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.orders[name]
}

// point makes a name lead to an address of the site.
func (p *pebble) point(name, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leads[name] = addr
}

func (p *pebble) lookUp(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leads[name]
}

// relay returns a port on loopback that passes each validation to port 80 of the node that its name leads to.
// Pebble dials from the namespace of the tests, which has no route to the site.
func (p *pebble) relay(s *harness.Site) (port int) {
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			name, _, _ := strings.Cut(r.In.Host, ":")
			r.Out.Host, r.Out.URL.Scheme, r.Out.URL.Host = name, "http", p.lookUp(name)
		},
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return harness.DialIn(ctx, s.ClientNS(), network, addr)
		}},
	})
	s.T.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).Port
}

// serveNames returns the address of a DNS server that resolves the names of point to the relay, and no others.
func (p *pebble) serveNames(t *testing.T) string {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	nettest.Must(t, err)
	server := &dns.Server{Listener: listener, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, asked *dns.Msg) {
		m, q := new(dns.Msg).SetReply(asked), asked.Question[0]
		if q.Qtype == dns.TypeA && p.lookUp(strings.TrimSuffix(q.Name, ".")) != "" {
			m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(m) // Pebble reports a missing answer
	})}
	go func() { _ = server.ActivateAndServe() }() // reports the closed listener
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}

func selfSigned(t *testing.T, host string, from, until time.Time) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	nettest.Must(t, err)
	template := &x509.Certificate{NotBefore: from, NotAfter: until}
	template.Subject.CommonName = host
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	nettest.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	nettest.Must(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
