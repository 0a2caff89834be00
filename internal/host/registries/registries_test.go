// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/model/credentials"
	"satld/internal/util/pipe"
)

var me = credentials.Registry{Username: "me", Password: "secret"}

// internet has servers by their address, and no sockets.
type internet struct {
	t       *testing.T
	servers map[string]*pipe.Listener
}

func newInternet(t *testing.T) *internet { return &internet{t, make(map[string]*pipe.Listener)} }

// serve starts a server, with TLS and HTTP/2 unless config is nil. Its certificate is for example.com.
func (n *internet) serve(addr string, config *tls.Config, h http.HandlerFunc) *httptest.Server {
	n.servers[addr] = pipe.New()
	s := &httptest.Server{Listener: n.servers[addr], TLS: config, EnableHTTP2: true, Config: &http.Server{
		Handler: h, ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: time.Minute,
	}}
	if config != nil {
		s.StartTLS()
	} else {
		s.Start()
	}
	n.t.Cleanup(s.Close)
	return s
}

func (n *internet) client(cfg Config) *Client {
	c := New(cfg)
	c.dial = func(ctx context.Context, _, addr string) (net.Conn, error) {
		if l := n.servers[addr]; l != nil {
			return l.Dial(ctx, addr)
		}
		return nil, errors.New("no route to " + addr)
	}
	n.t.Cleanup(func() {
		for _, t := range c.transports {
			t.CloseIdleConnections()
		}
	})
	return c
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func insecure(host string) Config { return Config{Insecure: []Insecure{must(ParseInsecure(host))}} }

func read(t *testing.T, c *Client, ref string, f func(Source) error) error {
	return c.Read(t.Context(), must(reference.ParseNormalizedNamed(ref)), me, slog.New(slog.DiscardHandler), f)
}

// cutOff passes on some bytes of a response, and then calls end.
type cutOff struct {
	http.ResponseWriter
	left int
	end  func()
}

func (w *cutOff) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.left)])
	if w.left -= n; w.left == 0 {
		w.ResponseWriter.(http.Flusher).Flush()
		w.end()
		panic(http.ErrAbortHandler) // resets the stream
	}
	return n, err
}

func TestBrokenDownloadsContinue(t *testing.T) {
	data := make([]byte, 10_000)
	rand.Read(data)
	sum, size, err := v1.SHA256(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		each                   int // bytes of a response
		stall, noRanges, other bool
		ranges                 []string
		want                   string
	}{
		"reset":               {each: 4000, ranges: []string{"", "4000-9999", "8000-9999"}},
		"stalled":             {each: 4000, stall: true, ranges: []string{"", "4000-9999", "8000-9999"}},
		"more often than 5":   {each: 1001},
		"no ranges":           {each: 4000, noRanges: true, want: "the registry stopped sending after 4000 of 10000 bytes"},
		"no ranges, and once": {each: -1, noRanges: true, ranges: []string{"", "4000-9999"}},
		"other content":       {each: 4000, other: true, want: "other content than " + sum.String()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var ranges []string
				n := newInternet(t)
				n.serve("example.com:443", new(tls.Config), func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/v2/" {
						return
					}
					if r.ProtoMajor != 2 {
						t.Error("the request uses", r.Proto)
					}
					ranges = append(ranges, strings.TrimPrefix(r.Header.Get("Range"), "bytes="))
					content, left := data, c.each
					if left < 0 {
						left = 4000 * len(ranges) * len(ranges)
					}
					if c.noRanges {
						r.Header.Del("Range")
					}
					if c.other && len(ranges) > 1 {
						content = make([]byte, len(data))
					}
					http.ServeContent(&cutOff{w, left, func() {
						if c.stall {
							<-r.Context().Done()
						}
					}}, r, "", time.Time{}, bytes.NewReader(content))
				})
				var got []byte
				err := read(t, n.client(insecure("example.com")), "example.com/web:1", func(s Source) (err error) {
					body := must(s.Blob(t.Context(), v1.Descriptor{Digest: sum, Size: size}, func(time.Duration) {}))
					defer body.Close()
					got, err = io.ReadAll(body)
					return err
				})
				if c.want == "" && (err != nil || !bytes.Equal(got, data)) || c.want != "" && !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("got %d bytes, %v", len(got), err)
				}
				if c.ranges != nil && !slices.Equal(ranges, c.ranges) {
					t.Errorf("asked for %q", ranges)
				}
			})
		})
	}
}

func request(t *testing.T, c *Client, login credentials.Registry, method string) (status int, err error) {
	resp, err := (&http.Client{Transport: c.Transport("registry.lan", login)}).Do(must(http.NewRequestWithContext(t.Context(), method, "http://registry.lan/v2/", strings.NewReader("x"))))
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}

func TestOnlyWritesMayTakeLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t)
		n.serve("registry.lan:80", nil, func(http.ResponseWriter, *http.Request) { time.Sleep(time.Hour) })
		c := n.client(insecure("registry.lan"))
		if status, err := request(t, c, me, http.MethodPut); status != http.StatusOK {
			t.Errorf("PUT: %d, %v", status, err)
		}
		if _, err := request(t, c, me, http.MethodGet); !errors.Is(err, ErrBroken) {
			t.Errorf("GET: %v", err)
		}
		time.Sleep(time.Hour)
	})
}

func TestRetryAfter(t *testing.T) {
	for header, c := range map[string]struct {
		wait  time.Duration
		fails bool
	}{
		"7":                             {7 * time.Second, false},
		"0":                             {time.Second, false},
		"Sat, 01 Jan 2000 00:00:20 GMT": {20 * time.Second, false}, // virtual time starts at midnight
		"3600":                          {time.Hour, true},
		"":                              {time.Second, false},
		"4000000000":                    {6 * time.Hour, true},
	} {
		t.Run(header, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				var asked []time.Duration
				n := newInternet(t)
				n.serve("registry.lan:80", nil, func(w http.ResponseWriter, r *http.Request) {
					if body := must(io.ReadAll(r.Body)); string(body) != "x" {
						t.Errorf("got the body %q", body)
					}
					if asked = append(asked, time.Since(begun)); len(asked) == 1 {
						w.Header().Set("Retry-After", header)
						w.WriteHeader(http.StatusTooManyRequests)
					}
				})
				client := n.client(insecure("registry.lan"))
				status, err := request(t, client, me, http.MethodPut)
				want := []time.Duration{0, c.wait}
				if c.fails {
					if _, again := request(t, client, me, http.MethodPut); status != http.StatusTooManyRequests || !strings.Contains(fmt.Sprint(again), "wait for another "+c.wait.String()) {
						t.Errorf("got %d, %v, and then %v", status, err, again)
					}
					if status, err := request(t, client, credentials.Registry{Username: "other"}, http.MethodPut); status != http.StatusOK {
						t.Errorf("another user got %d, %v", status, err)
					}
					time.Sleep(c.wait - maxRateWait)
					status, err = request(t, client, me, http.MethodPut)
					want = []time.Duration{0, 0, c.wait}
				}
				if status != http.StatusOK || !slices.Equal(asked, want) {
					t.Errorf("got %d, %v; asked after %v", status, err, asked)
				}
			})
		})
	}
}

func TestTooManyRequestsWithoutRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		var asked []time.Duration
		n := newInternet(t)
		n.serve("registry.lan:80", nil, func(w http.ResponseWriter, _ *http.Request) {
			asked = append(asked, time.Since(begun)/time.Second)
			w.WriteHeader(http.StatusTooManyRequests)
		})
		client := n.client(insecure("registry.lan"))
		status, err := request(t, client, me, http.MethodGet)
		_, again := request(t, client, me, http.MethodGet)
		if status != http.StatusTooManyRequests || !slices.Equal(asked, []time.Duration{0, 1, 3, 7}) || !strings.Contains(fmt.Sprint(again), "wait for another 1m0s") {
			t.Errorf("got %d, %v, and then %v; asked after %d s", status, err, again, asked)
		}
	})
}

// askingLogin accepts only me, and records who has sent credentials.
func askingLogin(sent *sync.Map) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user, password, ok := r.BasicAuth()
		if ok {
			sent.Store(r.Host, true)
		}
		if user != me.Username || password != me.Password {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
	}
}

// A password travels in clear text only to the registries that the operator has named.
func TestLoginOverPlainHTTP(t *testing.T) {
	for _, c := range []struct {
		host, setting string
		allowed       bool
	}{
		{"192.168.1.5:5000", "other.lan", false},
		{"registry.local:5000", "other.lan", false},
		{"registry.lan:5000", "registry.lan", false},
		{"192.168.1.5:5000", "192.168.2.0/24", false},
		{"192.168.1.5:5000", "192.168.1.0/24", true},
		{"registry.lan:5000", "http://registry.lan:5000/", true},
		{"[fd00::1]:5000", "[fd00::1]:5000", true},
		{"127.0.0.1:5000", "other.lan", true},
	} {
		t.Run(c.host+" "+c.setting, func(t *testing.T) {
			var sent sync.Map
			n := newInternet(t)
			n.serve(c.host, nil, askingLogin(&sent))
			client := n.client(insecure(c.setting))
			err := client.Login(t.Context(), "http://"+c.host+"/v2/", me)
			if _, leaked := sent.Load(c.host); leaked != c.allowed || (err == nil) != c.allowed || !c.allowed && !strings.Contains(err.Error(), "insecure_registries") {
				t.Errorf("the password was sent: %v; error: %v", leaked, err)
			}
			if err := client.Login(t.Context(), c.host, credentials.Registry{Username: "me"}); errdefs.IsUnauthorized(err) != c.allowed {
				t.Errorf("with a wrong password: %v", err)
			}
		})
	}
}

func TestCertificates(t *testing.T) { synctest.Test(t, testCertificates) }

func testCertificates(t *testing.T) {
	n := newInternet(t)
	server := n.serve("example.com:5000", &tls.Config{ClientAuth: tls.RequireAnyClientCert}, askingLogin(new(sync.Map)))
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey))})
	certs := t.TempDir()
	dir := filepath.Join(certs, "example.com:5000")
	c := n.client(Config{CertsDir: certs})
	for _, step := range []struct {
		file string
		data []byte
		want string
	}{
		{"README", nil, "put the authority's certificate in " + dir + "/ca.crt"},
		{"ca.crt", server.Certificate().Raw, dir + "/ca.crt has no certificate in PEM format"},
		{"ca.crt", cert, "login attempt to example.com:5000 failed"},
		{"client.cert", cert, dir + "/client.key must be a client certificate and its key"},
		{"client.key", key, "<nil>"},
	} {
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, step.file), step.data, 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := c.Login(t.Context(), "example.com:5000", me); !strings.Contains(fmt.Sprint(err), step.want) {
			t.Errorf("with %s: %v, want %q", step.file, err, step.want)
		}
	}
}

// The files of a registry also count for its token server and its storage, but for no other registry.
func TestCertificatesOfOtherServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t)
		registry := func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "Bearer granted" {
				w.Header().Set("WWW-Authenticate", `Bearer realm="https://example.com:5001/token",service="test"`)
				w.WriteHeader(http.StatusUnauthorized)
			} else if r.URL.Path != "/v2/" {
				http.Redirect(w, r, "https://example.com:9000/blob", http.StatusTemporaryRedirect)
			}
		}
		server := n.serve("example.com:5000", new(tls.Config), registry)
		n.serve("example.com:6000", new(tls.Config), registry)
		n.serve("example.com:5001", &tls.Config{ClientAuth: tls.RequireAnyClientCert}, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"token":"granted"}`) })
		n.serve("example.com:9000", new(tls.Config), func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "layer") })
		cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey))})
		certs := t.TempDir()
		dir := filepath.Join(certs, "example.com:5000")
		for file, data := range map[string][]byte{"ca.crt": cert, "client.cert": cert, "client.key": key} {
			if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, file), data, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		c := n.client(Config{CertsDir: certs})
		sum, size, err := v1.SHA256(strings.NewReader("layer"))
		if err == nil {
			err = read(t, c, "example.com:5000/web:1", func(s Source) error {
				body := must(s.Blob(t.Context(), v1.Descriptor{Digest: sum, Size: size}, func(time.Duration) {}))
				defer body.Close()
				_, err := io.ReadAll(body)
				return err
			})
		}
		if err != nil {
			t.Error(err)
		}
		if err := c.Login(t.Context(), "example.com:6000", me); !strings.Contains(fmt.Sprint(err), "unknown authority") {
			t.Errorf("another registry: %v", err)
		}
	})
}

func TestMirrors(t *testing.T) {
	var sent sync.Map
	n := newInternet(t)
	n.serve("private.lan:80", nil, askingLogin(&sent))
	n.serve("mirror.lan:80", nil, func(http.ResponseWriter, *http.Request) {})
	n.serve("index.docker.io:443", new(tls.Config), askingLogin(&sent))
	n.serve("example.com:443", new(tls.Config), askingLogin(&sent))
	c := n.client(Config{
		Mirrors:  []Mirror{must(ParseMirror("https://down.lan")), must(ParseMirror("http://private.lan/")), must(ParseMirror("http://mirror.lan"))},
		Insecure: []Insecure{{host: "index.docker.io"}, {host: "example.com"}},
	})
	for _, want := range [][]string{
		{"nginx:1", "private.lan/library/nginx:1", "mirror.lan/library/nginx:1"},
		{"me/own:1", "private.lan/me/own:1", "mirror.lan/me/own:1", "index.docker.io/me/own:1"},
		{"example.com/web:1", "example.com/web:1"},
	} {
		asked := want[:1:1]
		err := read(t, c, want[0], func(s Source) error {
			_, err := s.Head(t.Context())
			if asked = append(asked, s.ref.Name()); len(asked) == len(want) {
				return nil
			}
			return err
		})
		if err != nil || !slices.Equal(asked, want) {
			t.Errorf("asked %q, %v", asked, err)
		}
	}
	_, mirror := sent.Load("private.lan")
	if _, hub := sent.Load("index.docker.io"); mirror || !hub {
		t.Errorf("the password went to the mirror: %v, to Docker Hub: %v", mirror, hub)
	}
	if got := c.Describe(); len(got.Mirrors) != 3 || got.Mirrors[1] != "http://private.lan/" || got.IndexConfigs["example.com"].Secure {
		t.Errorf("described as %+v", got)
	}
}

func TestInvalidSettings(t *testing.T) {
	for _, text := range []string{"", "mirror.lan", "ftp://m", "https://", "https://me:pw@m", "https://m/path", "https://m?x", "https://m:port"} {
		if _, err := ParseMirror(text); err == nil {
			t.Errorf("the mirror %q is accepted", text)
		}
	}
	for _, text := range []string{"", "a b", "*.lan", "r.lan/team", "10.0.0.0/33", "r:port", "../x"} {
		if _, err := ParseInsecure(text); err == nil {
			t.Errorf("the insecure registry %q is accepted", text)
		}
	}
}
