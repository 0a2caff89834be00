// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/model/route"
)

func TestPaths(t *testing.T) {
	r := onSockets(t, Config{})
	for name, routes := range map[string]string{"root": "http://shop.test", "api": "http://shop.test/api", "v2": "http://shop.test/api/v2"} {
		r.service(name, routes, r.task(func(w http.ResponseWriter, req *http.Request) { fmt.Fprint(w, name, " ", req.RequestURI) }).Endpoint)
	}
	for target, want := range map[string]string{
		"/": "root", "/apis": "root", "/API": "root", "/a/../b": "root", "/?a;b=%zz": "root",
		"/api": "api", "/api/": "api", "/api?x=/v2": "api", "/%61pi/a%2Fb": "api", "//api": "api", "/./api": "api", "/api/a/../b": "api",
		"/api/v2/x":     "v2",
		"/admin/../api": "", "/admin/..%2Fapi": "", "/api/../admin": "", "/api/%2e%2e/admin": "", "x:http://shop.test/api": "",
	} {
		a := r.connect(r.front, head("GET "+target)).answer()
		if want == "" && a.status != 404 || want != "" && a.body != want+" "+target {
			t.Errorf("%s: got %+v, want service %q", target, a, want)
		}
	}
}

func TestHostsAndRedirects(t *testing.T) {
	r := onSockets(t, Config{HTTPSPort: 8443})
	web := r.task(func(w http.ResponseWriter, req *http.Request) { fmt.Fprint(w, req.Host) })
	r.service("web", "http://shop.test http://[::1] http://part.test/a secure.test [::2]", web.Endpoint)
	for _, host := range []string{"shop.test", "SHOP.test.:8080", "[::1]:80"} {
		r.expect(r.get("http://"+host), 200, host)
	}
	for _, url := range []string{"http://other.test", "http://www.shop.test", "http://part.test/b"} {
		r.expect(r.get(url), 404, "")
	}
	for from, to := range map[string]string{
		"secure.test/a%2Fb?c=d": "secure.test/a%2Fb?c=d", "secure.test:80/": "secure.test/", "secure.test:8080/": "secure.test:8443/",
		"secure.test//other.test": "secure.test//other.test", "[::2]:8080/": "[::2]:8443/",
	} {
		if a := r.do("POST", "http://"+from, "x"); a.status != 308 || a.header.Get("Location") != "https://"+to {
			t.Errorf("%s: got %+v, want a redirect to %s", from, a, to)
		}
	}
}

func TestChallenges(t *testing.T) {
	r := onSockets(t, Config{})
	r.service("web", "secure.test http://shop.test", r.task(says("task")).Endpoint)
	r.proxy.Apply(Table{Certificates: map[string]*route.Certificate{"secure.test": {Thumbprint: "account"}}})
	token := strings.Repeat("a-_0", 8)
	r.expect(r.get("http://secure.test"+challengePath+token), 200, token+".account")
	r.expect(r.get("http://secure.test"+challengePath+token+"<b>"), 308, "")
	r.expect(r.get("http://shop.test"+challengePath+token), 200, "task")
	r.expect(r.get("http://other.test"+challengePath+token), 404, "")
}

// tellsClient answers with the headers that could name a client.
func tellsClient(w http.ResponseWriter, req *http.Request) {
	for _, name := range slices.Sorted(maps.Keys(req.Header)) {
		if name != "User-Agent" && name != "Accept-Encoding" {
			fmt.Fprintf(w, "%s=%s ", name, strings.Join(req.Header[name], ","))
		}
	}
}

func told(addr, scheme string) string {
	return fmt.Sprintf("X-Forwarded-For=%s X-Forwarded-Host=shop.test X-Forwarded-Proto=%s X-Real-Ip=%[1]s ", addr, scheme)
}

func TestClientCannotForge(t *testing.T) {
	for _, trusted := range [][]netip.Prefix{nil, {netip.MustParsePrefix("192.0.2.0/24")}} {
		r := onSockets(t, Config{Trusted: trusted})
		r.pool(r.task(tellsClient).Endpoint)
		for _, field := range []string{
			"X-Forwarded-For: 192.0.2.1", "x-forwarded-proto: https", "X-Forwarded-Host: a", "X-Forwarded-Port: 1", "Forwarded: for=a",
			"X-Real-IP: a", "True-Client-IP: a", "X_Forwarded_For: a", "x-forwarded_ssl: on", "X.Real.IP: a", "Proxy: a",
			"Connection: X-Forwarded-For, X-Real-Ip", "Connection: Upgrade\r\nUpgrade: h2c", "Connection: Upgrade\r\nUpgrade: websocket, H2C",
		} {
			if a := r.connect(r.front, head("GET /", field)).answer(); a.body != told("127.0.0.1", "http") {
				t.Errorf("%q: the task got %+v", field, a)
			}
		}
		r.expect(r.connect(r.front, "PROXY TCP4 192.0.2.1 192.0.2.2 1 80\r\n"+head("GET /")).answer(), 400, "")
	}
}

func TestTrustedLoadBalancer(t *testing.T) {
	r := onSockets(t, Config{Trusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	r.pool(r.task(tellsClient).Endpoint)
	const proxied = "PROXY TCP4 203.0.113.7 192.0.2.2 1 80\r\n"
	for text, want := range map[string]string{
		head("GET /"): told("127.0.0.1", "http"),
		head("GET /", "X-Forwarded-For: 192.0.2.1, 203.0.113.7, 127.0.0.9", "X-Forwarded-Proto: https"): told("203.0.113.7", "https"),
		head("GET /", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-For: [2001:db8::1]:5"):                 told("2001:db8::1", "http"),
		head("GET /", "X-Forwarded-For: 192.0.2.1, unknown", "X-Forwarded-Proto: https, http"):          told("127.0.0.1", "http"),
		proxied + head("GET /", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https"):               told("203.0.113.7", "http"),
	} {
		if a := r.connect(r.front, text).answer(); a.body != want {
			t.Errorf("%q: got %+v, want %s", text, a, want)
		}
	}
	r.service("web", shop, r.task(says("no redirect")).Endpoint)
	r.expect(r.connect(r.front, head("GET /", "X-Forwarded-Proto: https")).answer(), 200, "no redirect")
}

func TestIPv6(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp6", "[::1]:0")
	if err != nil {
		t.Skipf("no IPv6: %v", err)
	}
	r := onSockets(t, Config{})
	r.pool(r.task(tellsClient).Endpoint)
	r.expect(r.connect(r.serve(r.server, l, false), head("GET /")).answer(), 200, told("::1", "http"))
}

// certify gives shop.test a certificate, and returns a pool that trusts it.
func (r *rig) certify() *x509.CertPool {
	pair, err := anonymous() // for its key
	r.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	r.must(err)
	unknown, err := x509.ParseCertificate(pair.Certificate[0])
	r.must(err)
	template := &x509.Certificate{DNSNames: []string{shop}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, unknown.PublicKey, pair.PrivateKey)
	r.must(err)
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	r.proxy.Apply(Table{Certificates: map[string]*route.Certificate{shop: {PEM: text}}})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return roots
}

func TestHTTPS(t *testing.T) {
	r := onSockets(t, Config{})
	r.service("web", shop, r.task(tellsClient).Endpoint)
	addr, roots := r.serve(r.server, r.listen(), true), r.certify()
	for _, protocol := range []func(*http.Protocols, bool){(*http.Protocols).SetHTTP1, (*http.Protocols).SetHTTP2} {
		r.client = r.clientOf(addr, protocol)
		r.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
		r.expect(r.get("https://shop.test"), 200, told("127.0.0.1", "https"))
	}
	r.client = r.clientOf(addr, (*http.Protocols).SetHTTP1)
	r.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // it has no certificate
	r.expect(r.get("https://other.test"), 404, "")
}

func TestHandshakeWaitsForTheFirstCertificate(t *testing.T) {
	onPipes(t, func(r *rig) {
		r.service("web", shop)
		addr := r.serve(r.server, r.listen(), true)
		shake := func() <-chan error {
			c := tls.Client(r.connect(addr, ""), &tls.Config{ServerName: shop, InsecureSkipVerify: true}) //nolint:gosec // it has none yet
			result := make(chan error, 1)
			go func() { result <- c.HandshakeContext(r.Context()) }()
			return result
		}
		start := time.Now()
		if err := <-shake(); err == nil || time.Since(start) != issuanceWait {
			r.Fatalf("without a certificate: %v after %v", err, time.Since(start))
		}
		result := shake()
		time.Sleep(issuanceWait / 2)
		r.certify()
		r.must(<-result)
	})
}
