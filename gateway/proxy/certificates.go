// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/internal/model/route"
	"satld/internal/util/loop"
)

// issuanceWait is how long a handshake waits for the first certificate of its host. It is shorter than headerTimeout.
const issuanceWait = 8 * time.Second

// challengePath is where a CA asks for the answer to an HTTP-01 challenge (RFC 8555, section 8.3).
const challengePath = "/.well-known/acme-challenge/"

// challengeToken is compiled late, because the daemon and the shim are the same program, and never need it.
var challengeToken = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w-]{22,255}$`) })

// certificates has those of the table, by host.
type certificates struct {
	mu      sync.RWMutex
	byHost  map[string]certificate
	changed loop.Signal
}

type certificate struct {
	thumbprint string
	parsed     func() (*tls.Certificate, error) // nil while it is awaited
}

func (c *certificates) apply(change map[string]*route.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byHost == nil {
		c.byHost = make(map[string]certificate)
	}
	for host, next := range change {
		if next == nil {
			delete(c.byHost, host)
			continue
		}
		entry := certificate{thumbprint: next.Thumbprint}
		if len(next.PEM) > 0 {
			entry.parsed = sync.OnceValues(func() (*tls.Certificate, error) { // a restart must not wait for thousands
				pair, err := tls.X509KeyPair(next.PEM, next.PEM)
				return &pair, err
			})
		}
		c.byHost[host] = entry
	}
	c.changed.Notify()
}

func (c *certificates) of(host string) certificate {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byHost[host]
}

// answerChallenge returns the answer to a request of a CA, or "" for any other. It follows from the token and the
// account, so no node has to learn the token. It proves nothing for another account.
func (c *certificates) answerChallenge(host, path string) string {
	token, isChallenge := strings.CutPrefix(path, challengePath)
	if !isChallenge || !challengeToken().MatchString(token) {
		return ""
	}
	if thumbprint := c.of(host).thumbprint; thumbprint != "" {
		return token + "." + thumbprint
	}
	return ""
}

// certificateFor implements tls.Config.GetCertificate.
func (p *Proxy) certificateFor(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	host := strings.ToLower(hello.ServerName)
	if host == "" { // as for an IP address
		host, _ = splitHost(hello.Conn.LocalAddr().String())
	}
	if parsed := p.certificates.of(host).parsed; parsed != nil {
		return parsed()
	}
	if !slices.ContainsFunc((*p.hosts.Load())[host], func(b binding) bool { return !b.Plain }) {
		return anonymous()
	}
	ctx, cancel := context.WithTimeout(hello.Context(), issuanceWait)
	defer cancel()
	for {
		changed := p.certificates.changed.Next()
		if parsed := p.certificates.of(host).parsed; parsed != nil {
			return parsed()
		}
		if !loop.Wait(ctx, changed, -1) {
			return nil, fmt.Errorf("%s has no certificate yet", host)
		}
	}
}

// anonymous returns the certificate for unknown hosts, which names no site. A client that accepts it gets 404.
var anonymous = sync.OnceValues(func() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "unknown host"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(10, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
})
