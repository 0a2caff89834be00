// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"io"
	"sync"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	gateway "github.com/moby/buildkit/frontend/gateway/client"
	"github.com/moby/buildkit/identity"

	"satld/build/classic"
)

// reportOption is the option of the frontend that has the ID of a build's report.
const reportOption = "satl.report"

// reports connects the builds of clients without BuildKit with the frontend, because BuildKit's progress
// does not say which instruction an operation belongs to. The zero value is ready to use.
type reports struct {
	running sync.Map // *classic.Report by ID
}

// solve builds a Dockerfile, reports its progress to out, and returns the ID of the image.
func (r *reports) solve(ctx context.Context, c *client.Client, o client.SolveOpt, out io.Writer) (string, error) {
	id, report := identity.NewID(), classic.NewReport(out)
	r.running.Store(id, report)
	defer r.running.Delete(id)
	o.Frontend, o.FrontendAttrs[reportOption] = "dockerfile.v0", id
	status := make(chan *client.SolveStatus)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for s := range status {
			report.Update(s)
		}
	})
	res, err := c.Solve(ctx, nil, o, status)
	reporting.Wait()
	if err := report.End(err); err != nil {
		return "", err
	}
	return res.ExporterResponse[exptypes.ExporterImageDigestKey], nil
}

// frontend returns a frontend that announces the operations of a build to its report, if it has one.
func (r *reports) frontend(build gateway.BuildFunc) gateway.BuildFunc {
	return func(ctx context.Context, c gateway.Client) (*gateway.Result, error) {
		if report, ok := r.running.Load(c.BuildOpts().Opts[reportOption]); ok {
			c = reportingClient{c, report.(*classic.Report)}
		}
		return build(ctx, c)
	}
}

type reportingClient struct {
	gateway.Client
	report *classic.Report
}

// Solve implements gateway.Client.
func (c reportingClient) Solve(ctx context.Context, req gateway.SolveRequest) (*gateway.Result, error) {
	if err := c.report.Expect(req.Definition, c.BuildOpts().Opts["target"]); err != nil {
		return nil, err
	}
	return c.Client.Solve(ctx, req)
}
