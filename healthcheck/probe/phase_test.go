// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net/http"
	"testing"
	"time"

	"satld/test/testutil"
)

// runnerFunc is a Runner that ignores the command.
type runnerFunc func(kill context.Context, started func()) (int, error)

func (f runnerFunc) RunProbe(kill context.Context, _ string, _ []string, _ io.Writer, started func()) (int, error) {
	return f(kill, started)
}

func TestPhases(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	secure, picky := httpProbe(raw(t, silent)), httpProbe(raw(t, says(ok)))
	secure.TLS, picky.Body = &TLS{}, Condition{Text: "ready"}
	command := func(f runnerFunc) Probe { return &Exec{Runner: f} }
	for want, c := range map[Phase]struct {
		probe Probe
		hangs bool
	}{
		"":            {probe: httpProbe(raw(t, says(ok)))},
		PhaseSetup:    {probe: &TCP{}},
		PhaseConnect:  {probe: httpProbe(testutil.FreePort(t))},
		PhaseTLS:      {secure, true},
		PhaseResponse: {probe: httpProbe(raw(t, says("SSH-2.0\r\n\r\n")))},
		PhaseStatus:   {probe: httpProbe(raw(t, says("HTTP/1.1 503 x\r\nContent-Length: 0\r\n\r\n")))},
		PhaseBody:     {probe: picky},
		PhaseFile:     {probe: &File{Root: t.TempDir(), Path: "/health"}},
		PhaseStart:    {probe: command(func(context.Context, func()) (int, error) { return -1, errors.New("not found") })},
		PhaseExit:     {probe: command(func(_ context.Context, started func()) (int, error) { started(); return 3, nil })},
		PhaseRun:      {command(func(kill context.Context, started func()) (int, error) { started(); <-kill.Done(); return 137, nil }), true},
	} {
		timeout := patience
		if c.hangs {
			timeout = testutil.Scaled(200 * time.Millisecond)
		}
		if r := c.probe.Attempt(t.Context(), within(timeout, Plain)); r.Phase != want {
			t.Errorf("want phase %q: %+v", want, r)
		}
	}
}

func TestPageText(t *testing.T) {
	for page, want := range map[string]string{
		"<html>\r\n<head><title>502 Bad Gateway</title></head>\r\n<body><h1>502 Bad Gateway</h1><hr>nginx</body></html><!-- padding -->": "502 Bad Gateway nginx",
		"<!DOCTYPE HTML>\n<title>Error</title><style>p{}</style><script>a<b</script><p>Cannot GET &#x2F;a":                               "Error: Cannot GET /a",
		"<!doctype html><title>DisallowedHost\n  at /</title><style>html * { padd":                                                       "DisallowedHost at /",
		"curl: (22) failed\n<h1>Not Found</h1><a hr":                                                                                     "curl: (22) failed\nNot Found",
		`{"db": "<none>"}` + "\n": `{"db": "<none>"}`,
	} {
		if got, _ := PageText(page); got != want {
			t.Errorf("%q: got %q, want %q", page, got, want)
		}
	}
	const page = "<html><title>No route</title></html>"
	r := httpProbe(raw(t, says("HTTP/1.1 404 x\r\nContent-Length: 36\r\n\r\n"+page))).Attempt(t.Context(), within(patience, Plain))
	if r.Output != "HTTP 404 Not Found: No route" || r.Answer.Text != "No route" || r.Answer.Body != page {
		t.Errorf("%+v with %+v", r, r.Answer)
	}
}

// Some generators make such certificates, and Go refuses them by default.
func TestNegativeSerialNumber(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7abcdef1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	der[bytes.Index(der, template.SerialNumber.Bytes())] |= 0x80
	port := servedTLS(t, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: &x509.Certificate{PublicKey: key.Public()}}}}, func(http.ResponseWriter, *http.Request) {})
	p := httpProbe(port)
	p.TLS = &TLS{}
	expect(t, p, "200", "HTTP 200 OK")
}
