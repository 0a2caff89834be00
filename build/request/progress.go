// SPDX-License-Identifier: BSD-2-Clause

package request

import (
	"context"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/util/progress/progressui"
	"github.com/opencontainers/go-digest"
)

// showProgress displays the reports of solve, which must close its channel.
//
// If two builds at a time have an equal step, BuildKit runs only one of them, and announces the other as well. That
// one never starts, so the display would count it as missing and never say FINISHED.
func showProgress(ctx context.Context, display progressui.Display, mode progressui.DisplayMode, solve func(chan *client.SolveStatus) error) (solveErr, showErr error) {
	reports, shown, done := make(chan *client.SolveStatus), make(chan *client.SolveStatus), make(chan error, 1)
	go func() {
		_, err := display.UpdateFrom(context.WithoutCancel(ctx), shown) // until the end of the build
		done <- err
	}()
	solved := make(chan error, 1)
	go func() { solved <- solve(reports) }()
	started := map[digest.Digest]bool{}
	for report := range reports {
		for _, step := range report.Vertexes {
			started[step.Digest] = started[step.Digest] || step.Started != nil
		}
		shown <- report
	}
	if solveErr = <-solved; solveErr == nil && mode != progressui.RawJSONMode {
		shown <- hideUnstarted(started)
	}
	close(shown)
	return solveErr, <-done
}

// hideUnstarted puts steps into a group, which the display neither shows nor counts until one of them starts.
func hideUnstarted(started map[digest.Digest]bool) *client.SolveStatus {
	report := &client.SolveStatus{}
	for step, has := range started {
		if !has {
			report.Vertexes = append(report.Vertexes, &client.Vertex{Digest: step, ProgressGroup: &pb.ProgressGroup{Id: "unstarted"}})
		}
	}
	return report
}
