// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"net/http"
	"net/http/httputil"
	"net/netip"
	"slices"
	"strings"
)

// client is who has sent a request.
type client struct {
	addr   netip.Addr
	secure bool // it has used HTTPS
}

// clientOf returns the client of a request. Only a trusted load balancer may name another one than itself.
func (p *Proxy) clientOf(r *http.Request) client {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // that of a TCP connection
	c := client{peer.Addr().Unmap().WithZone(""), r.TLS != nil}
	if !trusts(p.cfg.Trusted, c.addr) {
		return c
	}
	if schemes := listed(r.Header["X-Forwarded-Proto"]); len(schemes) > 0 {
		c.secure = strings.EqualFold(schemes[len(schemes)-1], "https")
	}
	// Each proxy appends its own client, so all before the last untrusted address may be forged.
	for _, hop := range slices.Backward(listed(r.Header["X-Forwarded-For"])) {
		addr, ok := parseHop(hop)
		if !ok {
			break
		}
		c.addr = addr
		if !trusts(p.cfg.Trusted, addr) {
			break
		}
	}
	return c
}

func trusts(trusted []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(trusted, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// listed returns the items of a header that is a list.
func listed(values []string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
}

// parseHop parses an item of X-Forwarded-For. Some load balancers add the port.
func parseHop(text string) (netip.Addr, bool) {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		text = withPort.Addr().String()
	}
	addr, err := netip.ParseAddr(text)
	return addr.Unmap().WithZone(""), err == nil
}

// forgeable has the headers besides X-Forwarded-* from which frameworks take the client's address or scheme, and
// Proxy, which CGI turns into the variable HTTP_PROXY.
var forgeable = []string{"Forwarded", "X-Real-Ip", "Client-Ip", "X-Client-Ip", "True-Client-Ip", "X-Url-Scheme", "Front-End-Https", "Proxy"}

var toDashes = strings.NewReplacer("_", "-", ".", "-")

// isForgeable reports whether a client must not send a header. CGI and its successors take an underscore for a
// dash, and PHP also a dot.
func isForgeable(name string) bool {
	if strings.Contains(name, "_") || strings.Contains(name, ".") {
		name = http.CanonicalHeaderKey(toDashes.Replace(name))
	}
	return strings.HasPrefix(name, "X-Forwarded-") || slices.Contains(forgeable, name)
}

// rewrite makes the request for a task.
func (p *Proxy) rewrite(r *httputil.ProxyRequest) {
	h := r.Out.Header
	for name := range h {
		if isForgeable(name) {
			delete(h, name)
		}
	}
	delete(h, "Expect") // the server has answered that by the time that the body is read
	if strings.Contains(strings.ToLower(h.Get("Upgrade")), "h2") {
		// A tunnel of HTTP/2 would carry requests with any path and any header past the gateway.
		delete(h, "Upgrade")
		delete(h, "Connection")
	}

	c := p.clientOf(r.In)
	values := []string{c.addr.String(), r.In.Host, "http"}
	if c.secure {
		values[2] = "https"
	}
	h["X-Forwarded-For"], h["X-Real-Ip"] = values[0:1:1], values[0:1:1]
	h["X-Forwarded-Host"], h["X-Forwarded-Proto"] = values[1:2:2], values[2:3:3]

	r.Out.URL.RawQuery = r.In.URL.RawQuery // ReverseProxy drops what Go cannot parse, such as a;b
}
