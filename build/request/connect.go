// SPDX-License-Identifier: BSD-2-Clause

// Package request is what clients of the builder share: docker's options and BuildKit's names for them, and the
// connection to the daemon.
package request

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/solver/errdefs"
	"github.com/moby/buildkit/util/progress/progressui"
)

// Hijacker opens connections for other protocols to a daemon: Docker's client.
type Hijacker interface {
	DialHijack(ctx context.Context, url, proto string, meta map[string][]string) (net.Conn, error)
}

// Connect returns a client of the builder of a daemon.
func Connect(ctx context.Context, daemon Hijacker) (*client.Client, error) {
	c, err := client.New(ctx, "", client.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return daemon.DialHijack(ctx, "/grpc", "h2c", nil)
	}), client.WithSessionDialer(func(ctx context.Context, proto string, meta map[string][]string) (net.Conn, error) {
		return daemon.DialHijack(ctx, "/session", proto, meta)
	}))
	if err != nil {
		return nil, fmt.Errorf("connecting to the builder: %w", err)
	}
	return c, nil
}

// Image is the output of a build that becomes an image of the node.
func Image(names []string) []client.ExportEntry {
	return []client.ExportEntry{{Type: "moby", Attrs: map[string]string{"name": strings.Join(names, ",")}}}
}

// Solve builds a Dockerfile, reports progress to out, and returns the ID of the image, if the result is one. If
// the build fails, it also prints the lines of the Dockerfile that did.
func Solve(ctx context.Context, c *client.Client, o client.SolveOpt, out io.Writer, mode progressui.DisplayMode) (id string, err error) {
	display, err := progressui.NewDisplay(out, mode)
	if err != nil {
		return "", err
	}
	o.Frontend = "dockerfile.v0"
	var res *client.SolveResponse
	err, showErr := showProgress(ctx, display, mode, func(reports chan *client.SolveStatus) (err error) {
		res, err = c.Solve(ctx, nil, o, reports)
		return err
	})
	if err != nil {
		for _, s := range errdefs.Sources(err) {
			_ = s.Print(out) // err is more important
		}
		return "", err
	}
	return res.ExporterResponse[exptypes.ExporterImageDigestKey], showErr
}
