// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"satld/api/satl"
)

// callTimeout is how long a receiver may take to answer.
const callTimeout = 10 * time.Second

// refusal is an answer with a status other than 2xx. Its body is not kept, because it may quote the URL.
type refusal struct {
	status     int
	retryAfter time.Duration
}

func (r refusal) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the receiver answers HTTP %d %s", r.status, http.StatusText(r.status)))
	switch {
	case r.status/100 == 3:
		text += "; redirects are not followed, so set the final URL"
	case r.ofContent():
		text += "; check the URL, and the type of a webhook"
	}
	return text
}

// ofContent reports whether the receiver refuses this request, and may take others.
func (r refusal) ofContent() bool {
	return r.status == http.StatusBadRequest || r.status == http.StatusRequestEntityTooLarge || r.status == http.StatusUnprocessableEntity
}

// post delivers a message.
func (n *Notifier) post(ctx context.Context, w satl.Webhook, m satl.Notification) error {
	if !w.Logs { // it may have been planned for another webhook
		m.Findings = slices.Clone(m.Findings)
		for i := range m.Findings {
			m.Findings[i].Evidence, m.Findings[i].Console = nil, nil
		}
	}
	header, body, err := encode(m, w.Type)
	if err != nil {
		return err
	}
	return n.call(ctx, w.Receiver, http.MethodPost, header, body)
}

// call sends a request on a connection of its own. Its errors quote no part of the URL.
func (n *Notifier) call(ctx context.Context, to satl.Receiver, method string, header http.Header, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, to.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is malformed")
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", "satld")
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if to.CA != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(to.CA))
	}
	client := http.Client{
		Transport: cmp.Or[http.RoundTripper](n.Transport, &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: 2 * callTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
		}),
		// A redirect turns a POST into a GET, whose success would hide that the message is lost.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return errors.New(whyUnanswered(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		return checkAccepted(resp.Body)
	}
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16) // without a number, the back-off applies
	return refusal{resp.StatusCode, time.Duration(seconds) * time.Second}
}

// checkAccepted looks for the refusals that healthchecks.io sends with status 200.
func checkAccepted(body io.Reader) error {
	text, _ := io.ReadAll(io.LimitReader(body, 32)) // if the body breaks off, the status counts
	switch strings.TrimSpace(string(text)) {
	case "OK (not found)":
		return errors.New("the receiver knows no check with this URL")
	case "OK (rate limited)":
		return errors.New("the receiver ignores calls that come so often")
	}
	return nil
}

// whyUnanswered describes the failure of a request in its own words. Those of net/http have the URL, its
// host, or what the server has sent.
func whyUnanswered(err error) string {
	peer := "the receiver"
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "proxyconnect" {
		peer = "the proxy"
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		if dns.IsNotFound {
			return "the host name of " + peer + " does not exist"
		}
		return "the host name of " + peer + " cannot be resolved"
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return "cannot reach " + peer + ": " + errno.Error()
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "the certificate of " + peer + " has expired, or is not valid yet"
	}
	switch request, _ := errors.AsType[*url.Error](err); {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "the certificate of " + peer + " is signed by an unknown authority: name that with --ca-file"
	case errors.As(err, new(x509.HostnameError)):
		return "the certificate of " + peer + " is for another host name"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "the certificate of " + peer + " is not valid"
	case errors.Is(err, http.ErrSchemeMismatch):
		return peer + " speaks HTTP, not HTTPS"
	case request != nil && request.Timeout():
		return fmt.Sprintf("%s does not answer within %v", peer, callTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return peer + " closes the connection without an answer"
	}
	return "the receiver gives no valid HTTP answer, or a proxy refuses to connect to it"
}
