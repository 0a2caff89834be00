// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/distribution/reference"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth"
	"google.golang.org/grpc"

	"satld/build/request"
	"satld/internal/model/credentials"
)

// skipHistory keeps the builds of clients without buildx out of BuildKit's history. Only buildx can show that, and
// each record waits for the disk several times.
const skipHistory = true

// Build builds an image as a client of its own solver, and returns the ID. It writes progress to out, as
// Docker's classic builder does.
func (b *Builder) Build(ctx context.Context, archive io.ReadCloser, o request.Options, out io.Writer) (id string, err error) {
	if o.Remote != "" {
		archive = nil
	}
	e, err := b.get()
	if err != nil {
		return "", err
	}
	if len(o.CacheFrom) > 0 && !o.NoCache {
		if err := b.findCacheSource(ctx, o); err != nil {
			fmt.Fprintf(out, "[Warning] building without cache: no image of --cache-from is available: %v\n", err)
			o.CacheFrom, o.NoCache = nil, true
		}
	}
	c, attrs, done, err := b.begin(ctx, archive, o)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, done()) }()
	if archive != nil {
		attrs[classicContext] = ""
	}
	var caches []client.CacheOptionsEntry
	if o.InlineCache() {
		caches = append(caches, client.CacheOptionsEntry{Type: "inline"})
	}
	return e.reports.solve(ctx, c, client.SolveOpt{
		FrontendAttrs: attrs, Session: []session.Attachable{credentialServer{of: o.Auth}}, AllowedEntitlements: o.Entitlements(), CacheExports: caches, Exports: request.Image(o.Tags),
		Internal: skipHistory,
	}, out)
}

// findCacheSource returns an error unless an image of o.CacheFrom is on this node or in its registry. For
// Docker's classic builder these images replace the node's cache, so without them every step runs.
func (b *Builder) findCacheSource(ctx context.Context, o request.Options) (missing error) {
	for _, ref := range o.CacheFrom {
		if _, err := b.cfg.Images.Get(ref); err == nil {
			return nil
		}
		named, err := reference.ParseNormalizedNamed(ref)
		if err == nil {
			var login credentials.Registry
			if o.Auth != nil {
				login = o.Auth(registryHost(named))
			}
			_, _, err = b.cfg.Images.Digest(ctx, ref, login)
		}
		if err == nil {
			return nil
		}
		missing = errors.Join(missing, fmt.Errorf("%s: %w", ref, err))
	}
	return missing
}

// begin returns a client of the solver and the options for the Dockerfile frontend. The context is archive, unless
// that is nil. The caller must call done after the build.
func (b *Builder) begin(ctx context.Context, archive io.ReadCloser, o request.Options) (c *client.Client, attrs map[string]string, done func() error, err error) {
	if attrs, err = o.Attrs(); err != nil {
		return nil, nil, nil, err
	}
	e, err := b.get()
	if err != nil {
		return nil, nil, nil, err
	}
	if c, err = e.dial(ctx); err != nil {
		return nil, nil, nil, err
	}
	if archive == nil {
		return c, attrs, c.Close, nil
	}
	upload := e.uploads.add(archive)
	attrs["context"] = upload
	return c, attrs, func() error {
		e.uploads.remove(upload)
		return c.Close()
	}, nil
}

// credentialServer answers for a client that sent its credentials with the request.
type credentialServer struct {
	auth.UnimplementedAuthServer
	of func(host string) credentials.Registry
}

// Register implements session.Attachable.
func (s credentialServer) Register(server *grpc.Server) { auth.RegisterAuthServer(server, s) }

// Credentials implements auth.AuthServer.
func (s credentialServer) Credentials(_ context.Context, r *auth.CredentialsRequest) (*auth.CredentialsResponse, error) {
	if s.of == nil {
		return &auth.CredentialsResponse{}, nil
	}
	a := s.of(r.Host)
	if a.IdentityToken != "" {
		return &auth.CredentialsResponse{Secret: a.IdentityToken}, nil
	}
	return &auth.CredentialsResponse{Username: a.Username, Secret: a.Password}, nil
}
