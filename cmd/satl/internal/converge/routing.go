// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/progress"
)

// ErrUnrouted ends a command whose changes are stored, but have not reached the clients of its services. No version
// of a service is to blame, so nothing is rolled back for it.
var ErrUnrouted = errors.New("the change is deployed, but its traffic is not routed")

// quietRouting is how long a command waits for packet filters before it says so.
const quietRouting = 2 * time.Second

// Routing asks whether the packet filters of the nodes hold the rules of a command's services.
type Routing struct {
	docker command.Cli
	asked  time.Time
	told   map[string]bool
}

// NewRouting returns the Routing of a wait that begins now.
func NewRouting(docker command.Cli) *Routing {
	return &Routing{docker: docker, asked: time.Now(), told: map[string]bool{}}
}

// obstacles returns those of some services. Release 0.7.0 has none.
func (r *Routing) obstacles(ctx context.Context, services []string) ([]satl.Obstacle, error) {
	if len(services) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	var routing satl.Routing
	err := apiclient.Call(ctx, r.docker, http.MethodGet, "/routing?"+url.Values{"service": services}.Encode(), nil, &routing)
	if r.asked = time.Now(); errdefs.IsNotImplemented(err) {
		return nil, nil
	}
	return routing.Obstacles, err
}

// news returns the line about an obstacle, unless it was returned before.
func (r *Routing) news(o satl.Obstacle) string {
	line := "WARNING: " + output.Printable(o.Cause)
	if o.Passes() {
		line = "waiting: " + output.Printable(o.Cause)
	}
	if r.told[line] {
		return ""
	}
	r.told[line] = true
	return line
}

// Explain says now and then which packet filter holds up the tasks of pending services. It decides nothing.
func (r *Routing) Explain(ctx context.Context, board *Board, pending []string) {
	if time.Since(r.asked) < progress.Patience {
		return
	}
	obstacles, err := r.obstacles(ctx, pending)
	if err != nil { // the wait itself reports a daemon that is gone
		return
	}
	for _, o := range obstacles {
		if o.Kind == satl.FilterBehind || o.Kind == satl.FilterFails {
			board.Warn(r.news(o))
		}
	}
}

// Await waits until no obstacle of the services is left that ends by itself, or until the deadline, which may be zero. It
// returns the obstacles that keep the command from succeeding.
func (r *Routing) Await(ctx context.Context, services []string, deadline time.Time) ([]satl.Obstacle, error) {
	for polls, began := NewPolls(), time.Now(); ; polls.Pause(ctx) {
		obstacles, err := r.obstacles(ctx, services)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		r.print(polls.Note(err))
		late := !deadline.IsZero() && time.Now().After(deadline)
		if err != nil && (late || polls.Lost()) {
			return nil, fmt.Errorf("it is unknown whether the packet filters have the change: %w", err)
		}
		failed := slices.ContainsFunc(obstacles, func(o satl.Obstacle) bool { return o.Kind == satl.FilterFails })
		waits := slices.ContainsFunc(obstacles, satl.Obstacle.Passes) && !failed && !late
		for _, o := range obstacles {
			if o.Kind == satl.FilterUnknown || waits && time.Since(began) >= quietRouting {
				r.print(r.news(o))
			}
		}
		if err == nil && !waits {
			// A lost node must not fail every command, and an obstacle that passes is no cause beside one that stays.
			return slices.DeleteFunc(obstacles, func(o satl.Obstacle) bool { return o.Kind == satl.FilterUnknown || failed && o.Passes() }), nil
		}
	}
}

func (r *Routing) print(line string) {
	if warning, is := strings.CutPrefix(line, "WARNING: "); is {
		output.PrintLine(r.docker.Err(), "WARNING: %s", warning)
	} else if line != "" {
		output.PrintLine(r.docker.Err(), "%s", line)
	}
}

// Unrouted returns ErrUnrouted with the causes of the obstacles, or nil if there are none.
func Unrouted(obstacles []satl.Obstacle) error {
	if len(obstacles) == 0 {
		return nil
	}
	var causes []string
	for _, o := range obstacles {
		causes = append(causes, output.Printable(o.Cause))
	}
	return fmt.Errorf("%w: %s", ErrUnrouted, strings.Join(causes, "\n"))
}

// Concerning returns the first of the obstacles that concerns a service, or nil.
func Concerning(obstacles []satl.Obstacle, service string) *satl.Obstacle {
	if i := slices.IndexFunc(obstacles, func(o satl.Obstacle) bool { return slices.Contains(o.Services, service) }); i >= 0 {
		return &obstacles[i]
	}
	return nil
}
