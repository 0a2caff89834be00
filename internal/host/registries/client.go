// SPDX-License-Identifier: BSD-2-Clause

// Package registries connects to image registries. Pulls, pushes, logins and build caches all use
// one Client, and so the same certificates, time limits and rules for plain HTTP.
package registries

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/internal/model/credentials"
	"satld/internal/util/fault"
)

// hub is the registry of names without one, and the only one that has mirrors.
const hub = "docker.io"

const userAgent = "satld"

// Config has the settings for registries. The zero value is valid.
type Config struct {
	Mirrors  []Mirror   // of Docker Hub, in the order in which they are asked
	Insecure []Insecure // loopback is always insecure
	// CertsDir has a directory for each registry, named HOST[:PORT], with authorities in *.crt, and client
	// certificates in pairs of *.cert and *.key. Changes apply to the next request.
	CertsDir string
	// Transport replaces the connections that the client would make. CertsDir then has no effect.
	Transport http.RoundTripper
}

// Mirror is the address of a registry that has the images of Docker Hub.
type Mirror struct{ scheme, host string }

// ParseMirror parses a URL such as https://mirror.example.com.
func ParseMirror(text string) (Mirror, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || !hostPort.MatchString(u.Host) {
		return Mirror{}, errors.New("must be a URL such as https://mirror.example.com")
	}
	m := Mirror{u.Scheme, u.Host}
	if !strings.EqualFold(strings.TrimSuffix(text, "/"), m.String()) {
		return Mirror{}, errors.New("must have only a scheme, a host and a port")
	}
	return m, nil
}

func (m Mirror) String() string { return m.scheme + "://" + m.host }

// Insecure selects registries that may use plain HTTP or a certificate that cannot be verified.
type Insecure struct {
	host    string // with the port that image names have
	network netip.Prefix
}

var hostPort = regexp.MustCompile(`^(?:` + reference.DomainRegexp.String() + `)$`)

// ParseInsecure parses HOST[:PORT] or a CIDR. As in Docker, a scheme before the host is ignored.
func ParseInsecure(text string) (Insecure, error) {
	if p, err := netip.ParsePrefix(text); err == nil {
		return Insecure{network: p.Masked()}, nil
	}
	host := strings.TrimSuffix(withoutScheme(text), "/")
	if !hostPort.MatchString(host) {
		return Insecure{}, errors.New("must be a host with an optional port, such as registry.lan:5000, or a network such as 192.168.0.0/16")
	}
	return Insecure{host: host}, nil
}

func withoutScheme(address string) string {
	return strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://")
}

var loopback = []Insecure{{network: netip.MustParsePrefix("::1/128")}, {network: netip.MustParsePrefix("127.0.0.0/8")}}

// Client connects to registries. It is safe for concurrent use.
type Client struct {
	cfg       atomic.Pointer[Config]
	dial      func(ctx context.Context, network, addr string) (net.Conn, error)
	resolve   func(ctx context.Context, network, host string) ([]netip.Addr, error)
	hostAddrs func() ([]net.Addr, error)

	mu         sync.Mutex
	transports map[trust]*http.Transport
	localAddrs []net.IP            // from which the transports have connected
	limited    map[quota]time.Time // until when
}

// New returns a client.
func New(cfg Config) *Client {
	c := &Client{
		dial: (&net.Dialer{Timeout: dialTimeout, KeepAlive: 30 * time.Second}).DialContext, resolve: net.DefaultResolver.LookupNetIP,
		hostAddrs: net.InterfaceAddrs, transports: make(map[trust]*http.Transport), limited: make(map[quota]time.Time),
	}
	c.Configure(cfg)
	return c
}

// Configure replaces the settings, from the next request on.
func (c *Client) Configure(cfg Config) { c.cfg.Store(&cfg) }

// Insecure reports whether a registry, given as HOST[:PORT], may be used without verified TLS. A name
// is looked up only for the networks of the configuration, and all its addresses must be in them.
func (c *Client) Insecure(ctx context.Context, host string) bool {
	named := slices.ContainsFunc(c.cfg.Load().Insecure, func(i Insecure) bool { return strings.EqualFold(i.host, host) })
	if named || literal(host).IsLoopback() {
		return true
	}
	if !slices.ContainsFunc(c.cfg.Load().Insecure, func(i Insecure) bool { return i.network.IsValid() }) {
		return false
	}
	return c.isAt(ctx, host, func(a netip.Addr) bool {
		return slices.ContainsFunc(c.cfg.Load().Insecure, func(i Insecure) bool { return i.network.Contains(a) })
	})
}

func (c *Client) plainMirror(host string) bool {
	return slices.Contains(c.cfg.Load().Mirrors, Mirror{"http", host})
}

// registry converts HOST[:PORT] to the library's type.
func (c *Client) registry(ctx context.Context, host string) (name.Registry, error) {
	if c.plainMirror(host) || c.Insecure(ctx, host) {
		return name.NewRegistry(host, name.Insecure) // plain HTTP if HTTPS fails
	}
	return name.NewRegistry(host)
}

// Reference converts a normalised name to the library's type.
func (c *Client) Reference(ctx context.Context, named reference.Named) (name.Reference, error) {
	return c.referenceAt(ctx, reference.Domain(named), named)
}

func (c *Client) referenceAt(ctx context.Context, host string, named reference.Named) (name.Reference, error) {
	registry, err := c.registry(ctx, host)
	if err != nil {
		return nil, fault.Invalid("invalid reference %q: %v", reference.FamiliarString(named), err)
	}
	repo := registry.Repo(reference.Path(named))
	switch n := named.(type) {
	case reference.Digested:
		return repo.Digest(n.Digest().String()), nil
	case reference.Tagged:
		return repo.Tag(n.Tag()), nil
	}
	return repo.Tag(name.DefaultTag), nil
}

// Options makes the library use this client for the registry of ref.
func (c *Client) Options(ctx context.Context, ref name.Reference, login credentials.Registry) []remote.Option {
	return []remote.Option{
		remote.WithContext(ctx), remote.WithTransport(c.libraryTransport(ref.Context().RegistryStr(), login)), remote.WithUserAgent(userAgent), remote.WithAuth(authenticator(login)),
	}
}

func authenticator(login credentials.Registry) authn.Authenticator {
	if login == (credentials.Registry{}) {
		return authn.Anonymous
	}
	return authn.FromConfig(authn.AuthConfig{
		Username: login.Username, Password: login.Password, IdentityToken: login.IdentityToken, RegistryToken: login.RegistryToken,
	})
}

// Describe returns the settings as `docker info` shows them.
func (c *Client) Describe() *registry.ServiceConfig {
	out := &registry.ServiceConfig{Mirrors: []string{}, IndexConfigs: make(map[string]*registry.IndexInfo)}
	for _, m := range c.cfg.Load().Mirrors {
		out.Mirrors = append(out.Mirrors, fmt.Sprint(m, "/"))
	}
	for _, i := range slices.Concat(loopback, c.cfg.Load().Insecure) {
		if i.host != "" {
			out.IndexConfigs[i.host] = &registry.IndexInfo{Name: i.host, Mirrors: []string{}}
			continue
		}
		addr := i.network.Addr()
		out.InsecureRegistryCIDRs = append(out.InsecureRegistryCIDRs, &registry.NetIPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(i.network.Bits(), addr.BitLen())})
	}
	out.IndexConfigs[hub] = &registry.IndexInfo{Name: hub, Mirrors: out.Mirrors, Secure: true, Official: true}
	return out
}
