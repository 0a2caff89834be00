// SPDX-License-Identifier: BSD-2-Clause

// Package route has the host names by which the gateway finds a service, and what a gateway must know to serve them.
//
// Rules: docs/reference/routes.md.
package route

import (
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

// The labels of routes.
const (
	// Label is the service label that lists the routes.
	Label = "satl.route"
	// LabelPort is the container label with the port that they lead to. It belongs to a version of the program, so each task has its own.
	LabelPort = "satl.route.port"
	// LabelCertificate marks a secret that holds a certificate and its key: "true".
	LabelCertificate = "satl.route.certificate"
	// EngineLabel has the ports of a node's gateway, separated by spaces, or Off. Release 0.7.0 lacks it.
	EngineLabel = "satl.gateway"
)

// Off is the value of EngineLabel on a node that runs no gateway.
const Off = "off"

// maxRoutes bounds the routes of one service, each of which may need a certificate.
const maxRoutes = 100

// Route leads the requests for a host and a path to a service.
type Route struct {
	Host  string // in lower-case ASCII; an IPv6 address has no brackets
	Path  string `json:",omitempty"` // a clean path without a final slash; "" for all
	Plain bool   `json:",omitempty"` // it is served over HTTP, and needs no certificate
}

// String returns the route as a URL.
func (r Route) String() string {
	u := url.URL{Scheme: "https", Host: r.hostInURL(), Path: r.Path}
	if r.Plain {
		u.Scheme = "http"
	}
	return strings.ReplaceAll(u.String(), ",", "%2C") // a comma separates routes
}

func (r Route) hostInURL() string {
	if strings.Contains(r.Host, ":") {
		return "[" + r.Host + "]"
	}
	return r.Host
}

// Overlaps reports whether two routes are for the same requests, whatever their schemes.
func (r Route) Overlaps(other Route) bool { return r.Host == other.Host && r.Path == other.Path }

// Covers reports whether a clean path is that of the route, or below it.
func (r Route) Covers(path string) bool {
	rest, below := strings.CutPrefix(path, r.Path)
	return below && (r.Path == "" || rest == "" || rest[0] == '/')
}

// Of returns the routes in the labels of a service. Release 0.7.0 has stored that label unchecked, so an invalid one means none.
func Of(labels map[string]string) []Route {
	text := labels[Label]
	if text == "" {
		return nil
	}
	routes, _ := Parse(text)
	return routes
}

// In reports whether the labels of a service give it a route.
func In(labels map[string]string) bool { return len(Of(labels)) > 0 }

// FirstHost returns the Host header of requests for the first route in the labels of a service, or "".
func FirstHost(labels map[string]string) string {
	if routes := Of(labels); len(routes) > 0 {
		return routes[0].hostInURL()
	}
	return ""
}

// Taken is a route that a service cannot have, because another one does.
type Taken struct {
	Route  Route
	Holder string
}

func (t Taken) String() string {
	return fmt.Sprintf("route %s belongs to service %s", t.Route, t.Holder)
}

// FindTaken returns a route that a service gains although another one has it, or nil. before and after are its labels,
// and others yields the names and the labels of all other services.
func FindTaken(before, after map[string]string, others iter.Seq2[string, map[string]string]) *Taken {
	had := Of(before)
	gained := slices.DeleteFunc(Of(after), func(r Route) bool { return slices.ContainsFunc(had, r.Overlaps) })
	if len(gained) == 0 {
		return nil
	}
	for name, labels := range others {
		for _, r := range Of(labels) {
			if slices.ContainsFunc(gained, r.Overlaps) {
				return &Taken{r, name}
			}
		}
	}
	return nil
}

// Parse parses a list of [http://]HOST[/PATH], separated by commas or spaces.
func Parse(list string) ([]Route, error) {
	items := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	if len(items) == 0 {
		return nil, errors.New("must name a host, such as shop.example.com")
	}
	if len(items) > maxRoutes {
		return nil, fmt.Errorf("has %d routes, but a service can have at most %d", len(items), maxRoutes)
	}
	routes := make([]Route, 0, len(items))
	for _, item := range items {
		r, err := parseOne(item)
		if err != nil {
			return nil, fmt.Errorf("has the route %q, which %w", item, err)
		}
		if slices.ContainsFunc(routes, r.Overlaps) {
			return nil, fmt.Errorf("has the route %q twice: a route with HTTPS also redirects HTTP", item)
		}
		routes = append(routes, r)
	}
	return routes, nil
}

var errForm = errors.New("is not of the form [http://]HOST[/PATH]")

func parseOne(text string) (Route, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	if strings.Contains(text, "*") {
		return Route{}, errors.New("has a wildcard: list each host, and write a path without *")
	}
	u, err := url.Parse(text)
	if err != nil || strings.ContainsAny(text, "?#") || u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
		return Route{}, errForm
	}
	if u.Port() != "" {
		return Route{}, fmt.Errorf("has a port: clients use those of the gateway, and the label %s names that of the tasks", LabelPort)
	}
	host, err := normalHost(u.Hostname())
	if err != nil {
		return Route{}, err
	}
	return Route{Host: host, Path: strings.TrimSuffix(path.Clean("/"+u.Path), "/"), Plain: u.Scheme == "http"}, nil
}

var hostNames = idna.New(idna.MapForLookup(), idna.VerifyDNSLength(true), idna.BidiRule())

func normalHost(host string) (string, error) {
	if addr, err := netip.ParseAddr(host); err == nil && addr.Zone() == "" {
		return addr.Unmap().String(), nil
	}
	name, err := hostNames.ToASCII(strings.TrimSuffix(host, "."))
	if err != nil || strings.HasSuffix(name, ".") || strings.Trim(name, "0123456789.") == "" {
		return "", errors.New("has no valid host name")
	}
	return name, nil
}

// ParsePort parses the value of LabelPort.
func ParsePort(text string) (uint16, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return 0, fmt.Errorf("must be a port from 1 to 65535, not %q", text)
	}
	return uint16(port), nil
}

// PortIn returns the port that the labels of a container name, or 0.
func PortIn(labels map[string]string) uint16 {
	text := labels[LabelPort]
	if text == "" {
		return 0
	}
	port, _ := ParsePort(text) // the API refuses an invalid one
	return port
}
