// SPDX-License-Identifier: BSD-2-Clause

//go:build unix

package request

import (
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/util/progress/progressui"

	"satld/test/terminal"
)

func TestStepOfAnotherBuildIsNotCounted(t *testing.T) {
	for want, result := range map[string]error{`\(1/1\) FINISHED\n => COPY own .*\n$`: nil, `\(1/2\)\n`: errors.New("it has failed")} {
		screen := terminal.Open(t, 80, 24)
		display, err := progressui.NewDisplay(screen.TTY, progressui.TtyMode)
		if err != nil {
			t.Fatal(err)
		}
		solveErr, showErr := showProgress(t.Context(), display, progressui.TtyMode, func(reports chan *client.SolveStatus) error {
			defer close(reports)
			now := time.Now()
			reports <- &client.SolveStatus{Vertexes: []*client.Vertex{{Digest: "own", Name: "COPY own"}, {Digest: "other", Name: "COPY other"}}}
			reports <- &client.SolveStatus{Vertexes: []*client.Vertex{{Digest: "own", Name: "COPY own", Started: &now, Completed: &now}}}
			return result
		})
		if got, _ := screen.Wait(); !errors.Is(solveErr, result) || showErr != nil || !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%v, %v, and the screen does not match %s:\n%s", solveErr, showErr, want, got)
		}
	}
}
