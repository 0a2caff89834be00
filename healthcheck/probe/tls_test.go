// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/testcert"
)

// servedTLS starts a server for HTTP/1.1 and HTTP/2 over TLS.
func servedTLS(t *testing.T, config *tls.Config, h http.HandlerFunc) (port uint16) {
	s := httptest.NewUnstartedServer(h)
	s.TLS, s.EnableHTTP2, s.Config.ErrorLog = config, true, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return portOf(s.Listener.Addr())
}

func presenting(c *testcert.Cert) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{c.Certificate}}
}

func silent(_ net.Conn, in *bufio.Reader) { io.Copy(io.Discard, in) }

// expect makes an attempt, which must leave no goroutine, and checks its outcome and a part of its output.
func expect(t *testing.T, p Probe, outcome, output string) (r Result) {
	t.Helper()
	timeout := patience
	if outcome == "timed_out" {
		timeout = 200 * time.Millisecond
	}
	noneLeft(t, func() { r = p.Attempt(t.Context(), within(timeout, Plain)) })
	if r.Outcome != outcome || !strings.Contains(r.Output, output) || r.Passed() != (outcome == "200" || outcome == Serving) {
		t.Errorf("%+v, want %s with %q", r, outcome, output)
	}
	return r
}

func TestHTTPS(t *testing.T) {
	ca := testcert.New(t, "ca", nil, time.Hour)
	valid := testcert.New(t, "shop.test", testcert.New(t, "intermediate", ca, time.Hour), time.Hour)
	other := testcert.New(t, "other", nil, time.Hour)
	root := t.TempDir()
	for name, data := range map[string][]byte{
		"ca": ca.PEM, "other": other.PEM, "key": ca.KeyPEM, "der": ca.Leaf.Raw, "huge": make([]byte, MaxCA+1),
		"pasted": bytes.ReplaceAll(fmt.Appendf(nil, "\ufeff# Soci\xe9t\xe9\n%s%s\x00", other.PEM, ca.PEM), []byte("\n"), []byte("\r\n  ")),
	} {
		must(t, os.WriteFile(filepath.Join(root, name), data, 0o600))
	}
	must(t, os.Symlink(filepath.Join(root, "ca"), filepath.Join(root, "host")))
	ok := func(http.ResponseWriter, *http.Request) {}
	good, expired := servedTLS(t, presenting(valid), ok), servedTLS(t, presenting(testcert.New(t, "shop.test", ca, -time.Hour)), ok)
	mutual := presenting(valid)
	mutual.ClientAuth = tls.RequireAnyClientCert
	named := servedTLS(t, presenting(valid), func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.TLS.ServerName+" "+r.Host, http.StatusTeapot)
	})
	probe := func(port uint16, c *TLS) *HTTP {
		p := httpProbe(port)
		p.Target.Root, p.TLS = func() string { return root }, c
		return p
	}
	for _, c := range []struct {
		port            uint16
		tls             *TLS
		outcome, output string
	}{
		{good, &TLS{}, "200", "HTTP 200 OK"},
		{expired, &TLS{ServerName: "any"}, "200", ""},
		{good, &TLS{CA: "/ca"}, "200", ""},
		{good, &TLS{CA: "/der", ServerName: "shop.test"}, "200", ""},
		{good, &TLS{CA: "/pasted"}, "200", ""},
		{named, &TLS{ServerName: "shop.test"}, "418", "shop.test shop.test"},
		{good, &TLS{CA: "/ca", ServerName: "x.test"}, WrongName, "valid for shop.test, not x.test"},
		{good, &TLS{CA: "/other"}, UnknownCA, `issued by "CN=ca", which /other does not verify`},
		{expired, &TLS{CA: "/ca"}, CertExpired, `"CN=shop.test" has expired or is not valid yet: current time`},
		{good, &TLS{CA: "/key"}, InvalidCA, "CA file /key: it has no certificate"},
		{good, &TLS{CA: "/huge"}, InvalidCA, "longer than 1048576 bytes"},
		{good, &TLS{CA: "/host"}, InvalidCA, "no such file"},
		{good, &TLS{CA: "/"}, InvalidCA, "not a regular file"},
		{servedTLS(t, mutual, ok), &TLS{}, TLSFailed, "certificate required"},
		{served(t, ok), &TLS{}, NotTLS, "speaks plain HTTP"},
		{raw(t, silent), &TLS{}, "timed_out", "TLS handshake"},
		{good, nil, "400", "seems to expect TLS"},
		{raw(t, says("\x15\x03\x01\x00\x02\x02\x46")), nil, "malformed", "expects TLS"},
	} {
		expect(t, probe(c.port, c.tls), c.outcome, c.output)
	}

	p := probe(good, &TLS{CA: "/other"})
	p.Target.Shared = true
	if r := expect(t, p, UnknownCA, ""); r.Answer.Output != "" {
		t.Errorf("the record keeps what another server may have said: %+v", r.Answer)
	}
	must(t, os.Rename(filepath.Join(root, "ca"), filepath.Join(root, "other")))
	expect(t, p, "200", "")
}
