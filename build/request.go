// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"io"

	"github.com/moby/buildkit/client"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth"
	"github.com/moby/buildkit/util/progress/progressui"
	"google.golang.org/grpc"

	"satld/build/request"
	"satld/image"
)

// Options are those of a build without buildx.
type Options = request.Options

// skipHistory keeps the builds of clients without buildx out of BuildKit's history. Only buildx can show that, and
// each record waits for the disk several times.
const skipHistory = true

// Build builds an image as a client of its own solver, and returns the ID. It writes progress to out.
func (b *Builder) Build(ctx context.Context, archive io.ReadCloser, o Options, out io.Writer) (id string, err error) {
	if o.Remote != "" {
		archive = nil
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
	id, err = request.Solve(ctx, c, client.SolveOpt{
		FrontendAttrs: attrs, Session: []session.Attachable{credentialServer{of: o.Auth}}, AllowedEntitlements: o.Entitlements(), CacheExports: caches, Exports: request.Image(o.Tags),
		Internal: skipHistory,
	}, out, progressui.PlainMode)
	return id, withExitCode(err)
}

// begin returns a client of the solver and the options for the Dockerfile frontend. The context is archive, unless
// that is nil. The caller must call done after the build.
func (b *Builder) begin(ctx context.Context, archive io.ReadCloser, o Options) (c *client.Client, attrs map[string]string, done func() error, err error) {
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

// ExitError is the failure of a step's command.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

func withExitCode(err error) error {
	var exit *gatewayapi.ExitError
	if errors.As(err, &exit) {
		return &ExitError{int(exit.ExitCode), err}
	}
	return err
}

// credentialServer answers for a client that sent its credentials with the request.
type credentialServer struct {
	auth.UnimplementedAuthServer
	of func(host string) image.Auth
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
