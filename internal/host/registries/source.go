// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"satld/internal/model/credentials"
	"satld/internal/util/fault"
)

// Source reads one image from its registry or from a mirror.
type Source struct {
	client    *Client
	ref       name.Reference
	transport http.RoundTripper // authenticates
}

// Read calls read with each source of an image until it succeeds: the mirrors, which get no credentials,
// and then the registry. It returns the error of the last one.
func (c *Client) Read(ctx context.Context, named reference.Named, login credentials.Registry, log *slog.Logger, read func(Source) error) error {
	from := func(host string, login credentials.Registry) error {
		ref, err := c.referenceAt(ctx, host, named)
		if err != nil {
			return err
		}
		t, err := c.authenticate(ctx, ref.Context().Registry, login, ref.Scope(transport.PullScope))
		if err != nil {
			return err
		}
		return read(Source{c, ref, t})
	}
	if reference.Domain(named) == hub {
		for _, m := range c.cfg.Load().Mirrors {
			err := WithRealURLs(from(m.host, credentials.Registry{}))
			if err == nil || ctx.Err() != nil {
				return err
			}
			log.Warn("mirror did not send image", "mirror", m.String(), "image", reference.FamiliarString(named), "err", err)
		}
	}
	return WithRealURLs(from(reference.Domain(named), login))
}

// authenticate returns a transport that adds the registry's token to requests, and renews it.
func (c *Client) authenticate(ctx context.Context, registry name.Registry, login credentials.Registry, scopes ...string) (http.RoundTripper, error) {
	t := transport.NewRetry(c.libraryTransport(registry.RegistryStr(), login), transport.WithRetryPredicate(transient), transport.WithRetryStatusCodes(
		http.StatusRequestTimeout, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout))
	return transport.NewWithContext(ctx, registry, authenticator(login), transport.NewUserAgent(t, userAgent), scopes)
}

func transient(err error) bool {
	var e interface{ Temporary() bool }
	return errors.As(err, &e) && e.Temporary() || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// Head returns the digest, type and size of the image's manifest. Unlike Manifest, it does not count as a pull on Docker Hub.
func (s Source) Head(ctx context.Context) (*v1.Descriptor, error) {
	return remote.Head(s.ref, remote.WithContext(ctx), remote.WithTransport(s.transport))
}

// Manifest fetches the image's manifest. The result can fetch those below it, and the config.
func (s Source) Manifest(ctx context.Context) (*remote.Descriptor, error) {
	return remote.Get(s.ref, remote.WithContext(ctx), remote.WithTransport(s.transport))
}

// Child returns the source of a manifest that the image's manifest list names.
func (s Source) Child(digest v1.Hash) Source {
	s.ref = s.ref.Context().Digest(digest.String())
	return s
}

// Login checks that a registry accepts a login. server is its host or URL; "" is Docker Hub.
func (c *Client) Login(ctx context.Context, server string, login credentials.Registry) error {
	host, _, _ := strings.Cut(withoutScheme(server), "/")
	registry, err := c.registry(ctx, host)
	if err != nil {
		return fault.Invalid("invalid registry address %q: %v", server, err)
	}
	err = WithRealURLs(c.ping(ctx, registry, login))
	var refused *transport.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refused) && (refused.StatusCode == http.StatusUnauthorized || refused.StatusCode == http.StatusForbidden):
		return errdefs.ErrUnauthenticated.WithMessage("login attempt to " + registry.Name() + " failed: unauthorized: incorrect username or password")
	}
	return fault.Unavailable("login attempt to %s failed: %v", registry, err)
}

func (c *Client) ping(ctx context.Context, registry name.Registry, login credentials.Registry) error {
	t, err := c.authenticate(ctx, registry, login)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, registry.Scheme()+"://"+registry.RegistryStr()+"/v2/", nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Transport: t}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return transport.CheckError(resp, http.StatusOK)
}
