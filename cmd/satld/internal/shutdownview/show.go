// SPDX-License-Identifier: BSD-2-Clause

// Package shutdownview shows what `satld shutdown` waits for.
package shutdownview

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/util/loop"
)

const (
	// poll is the time between two requests for the progress.
	poll = 200 * time.Millisecond
	// mostNamed is how many containers a row names.
	mostNamed = 3
)

var awaited = map[satl.ShutdownStep]string{
	satl.ShutdownSuccessors:  "other nodes take over",
	satl.ShutdownNotice:      "load balancers get notice",
	satl.ShutdownStopping:    "stopping",
	satl.ShutdownConnections: "open connections end",
}

// Show shows the progress of a daemon's shutdown until ended is closed, and reports true, or until ctx is done.
func Show(ctx context.Context, out io.Writer, daemon *http.Client, ended <-chan struct{}) bool {
	board := display.NewBoard(display.Of(out), display.Hints{
		Terminal: "Ctrl-C ends the wait, and the shutdown continues. To call it off, restart satld.",
		Log:      "If this command is ended, the shutdown continues.",
	})
	defer board.Clear()
	asking, cancel := context.WithCancel(ctx)
	asked := loop.Go(func() { follow(asking, board, daemon) })
	hasEnded := loop.Wait(ctx, ended, -1)
	cancel()
	<-asked
	return hasEnded
}

func follow(ctx context.Context, board *display.Board, daemon *http.Client) {
	node := display.Row{Name: "node", State: "shutdown", Tone: display.Busy, Since: time.Now()}
	board.Set(node.Name, node)
	for loop.Sleep(ctx, poll) {
		// An earlier daemon has no progress, and the request for the shutdown reports one that is gone.
		if p, err := read(ctx, daemon); err == nil && p.Step != satl.ShutdownNone && p.Step != satl.ShutdownEnded {
			board.Set(node.Name, withProgress(node, p))
		}
	}
}

func read(ctx context.Context, daemon *http.Client) (p satl.ShutdownProgress, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://satld/satl/v1/shutdown", nil)
	if err != nil {
		return p, err
	}
	resp, err := daemon.Do(req)
	if err != nil {
		return p, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return p, fmt.Errorf("read the progress of the shutdown: %s", resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&p)
	return p, err
}

func withProgress(row display.Row, p satl.ShutdownProgress) display.Row {
	what, n := cmp.Or(awaited[p.Step], string(p.Step)), len(p.Containers)
	if p.Step == satl.ShutdownStopping && n > 0 {
		if what += " " + strings.Join(p.Containers[:min(n, mostNamed)], ", "); n > mostNamed {
			what += fmt.Sprintf(" and %d more", n-mostNamed)
		}
	}
	row.Text, row.Awaits = fmt.Sprintf("%d running", n), what
	row.Since, row.Limit = time.Now().Add(-p.Elapsed), p.Limit
	if p.Limit >= time.Second {
		row.Awaits += ", waiting"
	}
	row.Lines = []string{"shutdown: " + what}
	return row
}
