// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"satld/internal/util/fault"
)

var errReferral = errors.New("refusing to follow")

func hostname(host string) string { return (&url.URL{Host: host}).Hostname() }

// literal returns the address in HOST[:PORT]. It is invalid for any name but localhost.
func literal(host string) netip.Addr {
	if strings.EqualFold(hostname(host), "localhost") {
		return netip.IPv6Loopback()
	}
	addr, _ := netip.ParseAddr(hostname(host))
	return addr.WithZone("").Unmap()
}

// internal reports whether an address cannot be reached from the internet.
func internal(a netip.Addr) bool {
	return a.IsPrivate() || a.IsValid() && !a.IsGlobalUnicast()
}

// checkReferral returns an error unless a registry may send satld to a host, as its token server or its storage.
func (c *Client) checkReferral(ctx context.Context, registry, host string) error {
	target := literal(host)
	if !internal(target) || hostname(host) == hostname(registry) {
		return nil
	}
	listed := slices.ContainsFunc(c.cfg.Load().Insecure, func(i Insecure) bool {
		return strings.EqualFold(i.host, host) || i.network.Contains(target)
	})
	switch {
	case listed && c.Insecure(ctx, registry):
	case target.IsPrivate() && c.isAt(ctx, registry, internal):
	case target.IsLoopback() && c.isAt(ctx, registry, netip.Addr.IsLoopback):
	default:
		return fmt.Errorf("%w %s to the private address %s: to allow that, add both to satld's insecure_registries", errReferral, registry, host)
	}
	return nil
}

// isAt reports whether all addresses of HOST[:PORT] match.
func (c *Client) isAt(ctx context.Context, host string, match func(netip.Addr) bool) bool {
	if addr := literal(host); addr.IsValid() {
		return match(addr)
	}
	addrs, err := c.resolve(ctx, "ip", hostname(host))
	return err == nil && !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !match(a.Unmap()) })
}

// aliasing is the transport under go-containerregistry. That library refuses every referral to a private address,
// and from HTTPS to a token server on HTTP, and has no option for either. So it is shown an alias such as
// https://10.0.0.5.http.invalid:5001 for http://10.0.0.5:5001, and Client.send decides by the real URL.
type aliasing struct {
	registry string
	next     http.RoundTripper
}

var (
	realmParameter = regexp.MustCompile(`(?i)\brealm="(https?://[^"]+)"`)
	httpsOrigin    = regexp.MustCompile(`https://[\w.-]+(:\d+)?`)
	// aliasHost has the host, the scheme, "6" for an IPv6 address with dashes for its colons, and the port.
	aliasHost = regexp.MustCompile(`^(.+)\.(https?)(6?)\.invalid(:\d+)?$`)
)

func (t aliasing) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(withoutAlias(req))
	if err != nil {
		return nil, err
	}
	if to, err := url.Parse(resp.Header.Get("Location")); err == nil { // else the library reports it
		if internal(literal(to.Host)) && to.Hostname() != hostname(t.registry) {
			resp.Header.Set("Location", alias(*req.URL.ResolveReference(to)))
		}
	}
	challenges := resp.Header["Www-Authenticate"]
	for i, challenge := range challenges {
		if m := realmParameter.FindStringSubmatch(challenge); m != nil {
			challenges[i] = strings.Replace(challenge, m[0], `realm="`+t.realm(m[1])+`"`, 1)
		}
	}
	return resp, nil
}

// realm returns the URL of a token server in a form that the library accepts.
func (t aliasing) realm(text string) string {
	u, err := url.Parse(text)
	switch {
	case err != nil: // the library reports it
	case u.Host == t.registry:
		u.Scheme = "https" // the library then uses the scheme that works for the registry
		return u.String()
	case u.Scheme == "http", internal(literal(u.Host)):
		return alias(*u)
	}
	return text
}

func alias(u url.URL) string {
	host := u.Hostname() + "." + u.Scheme
	if strings.Contains(host, ":") {
		host = strings.ReplaceAll(host, ":", "-") + "6"
	}
	u.Scheme, u.Host = "https", strings.TrimSuffix(host+".invalid:"+u.Port(), ":")
	return u.String()
}

// unalias returns the real scheme and HOST[:PORT] for the host of an alias.
func unalias(name string) (scheme, host string, ok bool) {
	m := aliasHost.FindStringSubmatch(name)
	if m == nil {
		return "", "", false
	}
	host, scheme, ipv6, port := m[1], m[2], m[3] != "", m[4]
	if ipv6 {
		host = "[" + strings.ReplaceAll(host, "-", ":") + "]"
	}
	return scheme, host + port, true
}

func withoutAlias(req *http.Request) *http.Request {
	scheme, host, ok := unalias(req.URL.Host)
	if !ok {
		return req
	}
	req = req.Clone(req.Context())
	req.URL.Scheme, req.URL.Host, req.Host = scheme, host, host
	return req
}

// WithRealURLs takes the aliases out of the text of an error of go-containerregistry. The error may be nil.
func WithRealURLs(err error) error {
	return fault.Reword(err, func(text string) string { return httpsOrigin.ReplaceAllStringFunc(text, realOrigin) })
}

func realOrigin(origin string) string {
	if scheme, host, ok := unalias(strings.TrimPrefix(origin, "https://")); ok {
		return scheme + "://" + host
	}
	return origin
}
