// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/identity"
	"github.com/moby/buildkit/solver/errdefs"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"satld/build/request"
)

// Output is where a build in a session puts its result.
type Output struct {
	Type  string // moby (the image store), local or tar
	Attrs map[string]string
}

// lastReports is how long reports may arrive after the end of a build.
const lastReports = 3 * time.Second

// BuildInSession builds for docker 18.09 to 20.10, whose own BuildKit client opens a session and sends the
// options separately. The context is archive; if that is nil, it is o.Remote or comes from the session. status
// gets BuildKit's reports about the progress in their binary form, which the client displays. The ID is "" if
// the result is no image.
func (b *Builder) BuildInSession(ctx context.Context, session string, archive io.ReadCloser, o request.Options, outputs []Output, status func([]byte) error) (id string, err error) {
	c, attrs, done, err := b.begin(ctx, archive, o)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, done()) }()
	if len(outputs) == 0 {
		outputs = []Output{{Type: imageOutput}}
	}
	req := &controlapi.SolveRequest{
		Ref: identity.NewID(), Session: session, Frontend: "dockerfile.v0", FrontendAttrs: attrs, Entitlements: o.Entitlements(),
		Cache: &controlapi.CacheOptions{}, Internal: skipHistory,
	}
	if o.InlineCache() {
		req.Cache.Exports = append(req.Cache.Exports, &controlapi.CacheOptionsEntry{Type: "inline"})
	}
	for _, out := range outputs {
		if err := checkOutput(out.Type); err != nil {
			return "", err
		}
		e := &controlapi.Exporter{Type: out.Type, Attrs: out.Attrs}
		if out.Type == imageOutput {
			e.Attrs = map[string]string{"name": strings.Join(o.Tags, ",")}
		}
		req.Exporters = append(req.Exporters, e)
	}
	reporting, stopReports := context.WithCancel(ctx)
	defer stopReports()
	reports, err := c.ControlClient().Status(reporting, &controlapi.StatusRequest{Ref: req.Ref})
	if err != nil {
		return "", fmt.Errorf("following build: %w", err)
	}
	var group errgroup.Group
	group.Go(func() error {
		res, err := c.ControlClient().Solve(ctx, req)
		// The reports end by themselves, unless the build failed before there were any.
		time.AfterFunc(lastReports, stopReports)
		if err == nil {
			id = res.ExporterResponse[exptypes.ExporterImageDigestKey]
		}
		return withSource(err)
	})
	group.Go(func() error {
		for {
			report, err := reports.Recv()
			if errors.Is(err, io.EOF) || reporting.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			data, err := proto.Marshal(report)
			if err != nil {
				return err
			}
			if err := status(data); err != nil {
				return err
			}
		}
	})
	err = group.Wait()
	return id, err
}

// withSource adds the lines of the Dockerfile that an error is about. The client shows nothing but the error's text.
func withSource(err error) error {
	var lines strings.Builder
	for _, s := range errdefs.Sources(err) {
		_ = s.Print(&lines) // to memory
	}
	if lines.Len() == 0 {
		return err
	}
	return fmt.Errorf("%s%w", lines.String(), err)
}
