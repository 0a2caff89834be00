// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/model/credentials"
	"satld/internal/util/fault"
)

func TestStatusOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{fault.Invalid("x"), 400}, {fault.NotFound("x"), 404}, {fault.Conflict("x"), 409}, {fault.Forbidden("x"), 403},
		{fault.Unavailable("x"), 503}, {fault.NotSupported("x"), 501},
		{fmt.Errorf("removing x: %w", errdefs.ErrConflict), 409},
		{fmt.Errorf("x: %w", errdefs.ErrNotModified), 304},
		{fmt.Errorf("x: %w", errdefs.ErrUnauthenticated), 401},
		{fmt.Errorf("x: %w", errdefs.ErrAlreadyExists), 409},
		{status.Error(codes.InvalidArgument, "x"), 400}, {status.Error(codes.NotFound, "x"), 404},
		{status.Error(codes.AlreadyExists, "x"), 409}, {status.Error(codes.FailedPrecondition, "x"), 400},
		{status.Error(codes.Unknown, "x"), 500}, {status.Error(codes.Unavailable, "x"), 503},
		{status.Error(codes.DeadlineExceeded, "x"), 503}, {status.Error(codes.Canceled, "x"), 503},
		{fmt.Errorf("wrapped: %w", status.Error(codes.NotFound, "x")), 404},
		{&http.MaxBytesError{Limit: 1}, 413}, {fs.ErrPermission, 403}, {errors.New("x"), 500},
		{context.DeadlineExceeded, 503},
	} {
		if got := Status(c.err); got != c.want {
			t.Errorf("%v (%T): %d, want %d", c.err, c.err, got, c.want)
		}
	}
}

func TestDecodeJSON(t *testing.T) {
	type obj struct{ A int }
	for _, c := range []struct {
		name, contentType, body, want string
	}{
		{"ok", "application/json", `{"A":1}`, ""},
		{"charset", "application/json; charset=utf-8", `{"A":1}` + "\n ", ""},
		{"empty", "application/json", "", "invalid JSON: got EOF while reading request body"},
		{"blank", "application/json", "  ", "invalid JSON: got EOF while reading request body"},
		{"malformed", "application/json", `{"A":`, "invalid JSON: unexpected EOF"},
		{"type", "application/json", `{"A":"x"}`, "invalid JSON: json: cannot unmarshal string into Go struct field obj.A of type int"},
		{"trailing", "application/json", `{"A":1}{"A":2}`, "unexpected content after JSON"},
		{"trailing junk", "application/json", `{"A":1}x`, "unexpected content after JSON"},
		{"trailing bracket", "application/json", `{"A":1}]`, "unexpected content after JSON"},
		{"text", "text/plain", `{"A":1}`, "unsupported Content-Type header (text/plain): must be 'application/json'"},
		{"no type", "", `{"A":1}`, "malformed Content-Type header (): mime: no media type"},
		{"huge", "application/json", `{"A":1` + strings.Repeat(" ", MaxBody) + `}`, "request body is larger than 4194304 bytes: http: request body too large"},
	} {
		r := httptest.NewRequest("POST", "/", strings.NewReader(c.body))
		if c.contentType != "" {
			r.Header.Set("Content-Type", c.contentType)
		}
		var o obj
		got := ""
		if err := DecodeJSON(httptest.NewRecorder(), r, &o); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	if err := DecodeOptionalJSON(nil, httptest.NewRequest("POST", "/", nil), &obj{}); err != nil {
		t.Errorf("optional: %v", err)
	}
}

func TestListEntries(t *testing.T) {
	for text, want := range map[string]int{`{"a":1,"b":2}`: 0, `[{"a":1,"b":[1,2]},null]`: 4, `["\",[,","\\",1]`: 3, `]},`: 0} {
		if got := listEntries([]byte(text)); got != want {
			t.Errorf("listEntries(%s) = %d, want %d", text, got, want)
		}
	}
}

func TestQuery(t *testing.T) {
	r := httptest.NewRequest("GET", "/?a=1&b=no&c=yes&d=&n=7&bad=x&t=5.000000009&rel=1m", nil)
	if !QueryBool(r, "a") || QueryBool(r, "b") || !QueryBool(r, "c") || QueryBool(r, "d") || QueryBool(r, "z") {
		t.Error("queryBool")
	}
	if !QueryBoolDefault(r, "z", true) || QueryBoolDefault(r, "b", true) {
		t.Error("queryBoolDefault")
	}
	if _, err := QueryStrictBool(r, "bad"); Status(err) != 400 {
		t.Error(err)
	}
	if n, err := QueryInt(r, "n", 3); n != 7 || err != nil {
		t.Error(n, err)
	}
	if n, err := QueryInt(r, "z", 3); n != 3 || err != nil {
		t.Error(n, err)
	}
	if _, err := QueryInt(r, "bad", 3); Status(err) != 400 {
		t.Error(err)
	}
	now := time.Unix(1000, 0)
	if got, err := QueryTime(r, "t", now); err != nil || !got.Equal(time.Unix(5, 9)) {
		t.Error(got, err)
	}
	if got, err := QueryTime(r, "rel", now); err != nil || !got.Equal(time.Unix(940, 0)) {
		t.Error(got, err)
	}
	if got, err := QueryTime(r, "z", now); err != nil || !got.IsZero() {
		t.Error(got, err)
	}
	if _, err := QueryTime(r, "bad", now); Status(err) != 400 {
		t.Error(err)
	}
}

func TestParseFilters(t *testing.T) {
	for query, want := range map[string]string{
		"": "", "filters=": "",
		"filters=" + `{"name":{"web":true}}`:   "",
		"filters=" + `{"name":["web"]}`:        "",
		"filters=" + `{"nonsense":["x"]}`:      "invalid filter 'nonsense'",
		"filters=" + `{"nonsense":{"x":true}}`: "invalid filter 'nonsense'",
		"filters=" + `{"name":"web"}`:          `invalid filter: {"name":"web"}`,
		"filters=" + `junk`:                    "invalid filter: junk",
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.URL.RawQuery = query
		args, err := ParseFilters(r, "name")
		got := ""
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
		if strings.Contains(query, "web") && err == nil && !args.ExactMatch("name", "web") {
			t.Errorf("%s: value lost", query)
		}
	}
}

func FuzzParseFilters(f *testing.F) {
	for _, s := range []string{`{"name":{"web":true}}`, `{"name":["web"]}`, `null`, `[]`, `{"name":null}`, `{"name":{"a":false}}`, `{`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		r := httptest.NewRequest("GET", "/", nil)
		r.URL.RawQuery = "filters=" + strings.ReplaceAll(s, "&", "")
		args, err := ParseFilters(r, "name")
		if err != nil {
			if Status(err) != 400 {
				t.Errorf("%v is no 400", err)
			}
			return
		}
		args.Get("name")
		args.Match("name", "web")
	})
}

func TestRequestAuth(t *testing.T) {
	encode := func(s string) string { return base64.URLEncoding.EncodeToString([]byte(s)) }
	for header, want := range map[string]credentials.Registry{
		"":                              {},
		"!!":                            {},
		encode(`{}`):                    {},
		encode(`{"identitytoken":"t"}`): {IdentityToken: "t"},
		encode(`{"registrytoken":"t"}`): {RegistryToken: "t"},
		encode(`{"auth":"` + base64.StdEncoding.EncodeToString([]byte("u:p:q")) + `"}`): {Username: "u", Password: "p:q"},
	} {
		r, _ := http.NewRequest("GET", "/", nil)
		r.Header.Set("X-Registry-Auth", header)
		if got := RequestAuth(r); got != want {
			t.Errorf("%q: %+v", header, got)
		}
	}
}

func TestTurns(t *testing.T) {
	one := make(Turns, 1)
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	second := one.Serve(func(http.ResponseWriter, *http.Request) error { return nil })
	first := one.Serve(func(w http.ResponseWriter, r *http.Request) error { return second(w, r.WithContext(expired)) })
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
	if err := first(w, r); Status(err) != http.StatusServiceUnavailable {
		t.Errorf("a request during another one: %v, want 503", err)
	}
	if err := second(w, r); err != nil {
		t.Errorf("a request after another one: %v", err)
	}
}
