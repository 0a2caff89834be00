// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"satld/internal/util/textfile"
)

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// guard passes on the requests that may read the dashboard.
func (c Config) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // not every connection supports deadlines
		h := w.Header()
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		switch {
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			h.Set("Allow", "GET, HEAD")
			http.Error(w, "the dashboard is read-only", http.StatusMethodNotAllowed)
		case c.foreign(r):
			http.Error(w, "on loopback, the dashboard answers only to localhost and IP addresses: let a proxy send \"Host: localhost\"", http.StatusForbidden)
		case !c.authorized(r):
			h.Set("WWW-Authenticate", `Basic realm="satld", charset="UTF-8"`)
			http.Error(w, "the dashboard needs its password, with any user name", http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// belowToken serves next at /TOKEN/, if there is a token.
func (c Config) belowToken(next http.Handler) http.Handler {
	if c.Token == "" {
		return next
	}
	root := "/" + c.Token
	next = http.StripPrefix(root, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _, hasPage := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case !sameSecret(token, c.Token):
			http.Error(w, "open the whole address that `satl dashboard` has printed: it has a new token at each start", http.StatusForbidden)
		case !hasPage: // the links of the pages are relative
			http.Redirect(w, r, root+"/", http.StatusFound)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// foreign reports whether a request has reached loopback under an unknown name. Any web site can point its own
// name there, and then read the response (DNS rebinding). It cannot do that with an IP address.
func (c Config) foreign(r *http.Request) bool {
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && !local.IP.IsLoopback() {
		return false
	}
	host := strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return false
	}
	same := func(known string) bool { return strings.EqualFold(host, strings.TrimSuffix(known, ".")) }
	return !same("localhost") && !slices.ContainsFunc(c.Hosts, same)
}

func (c Config) authorized(r *http.Request) bool {
	_, password, _ := r.BasicAuth()
	return c.Password == "" || sameSecret(password, c.Password)
}

// sameSecret compares digests, so that the time does not tell the secret's length either.
func sameSecret(given, secret string) bool {
	got, want := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(secret))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// ReadPassword returns the password in a file: its only line, without spaces around it.
func ReadPassword(path string) (string, error) {
	const most = 1024
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, most+1))
	if err != nil {
		return "", err
	}
	if len(data) > most {
		return "", fmt.Errorf("the file has more than %d bytes", most)
	}
	if data, err = textfile.Decode(data); err != nil {
		return "", err
	}
	switch password := strings.TrimSpace(string(data)); {
	case password == "":
		return "", errors.New("the file is empty")
	case strings.Contains(password, "\n"):
		return "", errors.New("the file has more than one line")
	default:
		return password, nil
	}
}
