// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distribution/reference"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// splitRegistry is a transport without sockets: a registry, its token server and its storage, each with a base URL.
type splitRegistry struct {
	front, tokens, storage string
	content                http.Handler
	referred               atomic.Int32 // requests that did not go to the front
}

func (s *splitRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	w, at := httptest.NewRecorder(), r.URL.Scheme+"://"+r.URL.Host
	if !strings.HasSuffix(s.front, "/"+r.URL.Host) {
		s.referred.Add(1)
	}
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	_, password, _ := r.BasicAuth()
	isDownload := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/")
	switch {
	case r.URL.Path == "/token" && password == me.Password:
		fmt.Fprint(w, `{"token": "granted"}`)
	case at == s.storage && r.Header.Get("Authorization") == "":
		s.content.ServeHTTP(w, r)
	case at != s.front:
		return nil, fmt.Errorf("unexpected request to %s", r.URL)
	case s.tokens != "" && r.Header.Get("Authorization") != "Bearer granted":
		w.Header().Set("WWW-Authenticate", `Bearer realm="`+s.tokens+`/token",service="registry"`)
		w.WriteHeader(http.StatusUnauthorized)
	case s.storage != "" && isDownload:
		http.Redirect(w, r, s.storage+r.URL.Path, http.StatusTemporaryRedirect)
	default:
		s.content.ServeHTTP(w, r)
	}
	resp := w.Result()
	if r.Method == http.MethodPost {
		resp.Header.Set("Location", s.storage+resp.Header.Get("Location"))
	}
	resp.Request = r
	return resp, nil
}

func TestReferrals(t *testing.T) {
	img := must(random.Image(100, 1))
	for name, c := range map[string]struct{ front, tokens, storage, insecure, refusal string }{
		"tokens on another port":   {front: "http://10.0.0.5:5000", tokens: "http://10.0.0.5:5001", insecure: "10.0.0.5:5000 10.0.0.5:5001"},
		"tokens on HTTP":           {front: "https://10.0.0.5", tokens: "http://auth.lan", insecure: "auth.lan"},
		"tokens behind a proxy":    {front: "https://example.com", tokens: "http://example.com"},
		"storage":                  {front: "http://10.0.0.5:5000", storage: "http://10.0.0.6:9000", insecure: "10.0.0.0/24"},
		"IPv6":                     {front: "https://registry.lan", tokens: "https://[fd00::6]", storage: "http://[fd00::7]:9000", insecure: "fd00::/64"},
		"private with TLS":         {front: "https://registry.lan", tokens: "https://10.0.0.6", storage: "https://10.0.0.7"},
		"loopback":                 {front: "http://localhost:5000", tokens: "http://127.0.0.1:5001"},
		"both listed":              {front: "https://example.com", storage: "http://10.0.0.6", insecure: "example.com 10.0.0.6"},
		"unlisted HTTP":            {front: "https://10.0.0.5", tokens: "http://10.0.0.6", refusal: "refusing plain HTTP"},
		"public to tokens":         {front: "https://example.com", tokens: "https://10.0.0.6", refusal: "private address"},
		"public to listed storage": {front: "https://example.com", storage: "http://10.0.0.6", insecure: "10.0.0.0/24", refusal: "private address"},
		"public to loopback":       {front: "https://example.com", storage: "http://localhost:9000", refusal: "private address"},
		"public to an alias":       {front: "https://example.com", storage: "https://10.0.0.6.https.invalid", refusal: "private address"},
		"private to loopback":      {front: "https://10.0.0.5", storage: "http://127.0.0.1:9000", refusal: "private address"},
		"private to link-local":    {front: "https://10.0.0.5", storage: "https://[fe80::6]", refusal: "private address"},
	} {
		t.Run(name, func(t *testing.T) {
			servers := &splitRegistry{front: c.front, tokens: c.tokens, storage: c.storage, content: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}
			cfg := Config{Transport: servers}
			for host := range strings.FieldsSeq(c.insecure) {
				cfg.Insecure = append(cfg.Insecure, must(ParseInsecure(host)))
			}
			client := New(cfg)
			client.resolve = func(_ context.Context, _, host string) ([]netip.Addr, error) {
				if strings.HasSuffix(host, ".lan") {
					return []netip.Addr{netip.MustParseAddr("10.0.0.5")}, nil
				}
				return []netip.Addr{netip.MustParseAddr("203.0.113.5")}, nil
			}
			image := withoutScheme(c.front) + "/web:1"
			ref := must(client.Reference(t.Context(), must(reference.ParseNormalizedNamed(image))))
			pushErr := WithRealURLs(remote.Write(ref, img, client.Options(t.Context(), ref, me)...))
			pullErr := read(t, client, image, func(s Source) error {
				body := must(s.Blob(t.Context(), must(img.Manifest()).Layers[0], func(time.Duration) { t.Error("the download is retried") }))
				defer body.Close()
				if _, err := io.ReadAll(body); err != nil {
					return err
				}
				_, err := must(must(s.Manifest(t.Context())).Image()).RawConfigFile()
				return err
			})
			for _, err := range []error{pushErr, pullErr} {
				if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
					t.Errorf("got %v, want the refusal %q", err, c.refusal)
				}
				if err != nil && (strings.Contains(err.Error(), ".invalid") || !strings.Contains(err.Error(), c.tokens)) {
					t.Errorf("the error lacks the real URL: %v", err)
				}
			}
			if n := servers.referred.Load(); c.refusal != "" && n > 0 {
				t.Errorf("%d requests followed the referral", n)
			}
		})
	}
}
