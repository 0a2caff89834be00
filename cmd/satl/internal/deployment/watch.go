// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/progress"
)

// RemovalPoll is the pause between two polls for something to stop or go.
const RemovalPoll = 200 * time.Millisecond

// watched is a service that a deploy waits for.
type watched struct {
	progress.Service
	planned *deploy.Service

	current   swarm.Service // as it was last read
	version   swarm.Version // the last one that is known to have the deploy's spec
	written   time.Time     // zero until it is
	started   bool          // it has had a process
	concluded bool          // the outcome is the leader's, and final
}

// deployWatch follows the services of a deploy, and prints each change of their states.
type deployWatch struct {
	Deployment
	daemon    deploy.Daemon
	plan      *deploy.Plan
	services  []*watched
	failures  *converge.Failures
	deadline  time.Time // zero without a limit
	outage    error     // why the daemon's answers are missing
	routing   *converge.Routing
	status    satl.DeployStatus
	asked     time.Time // when the request for status was sent
	abandoned bool      // the client has stopped waiting for a dependency that may still recover
}

func newDeployWatch(d Deployment) *deployWatch {
	w := &deployWatch{Deployment: d, daemon: NewDaemon(d.Docker), routing: converge.NewRouting(d.Docker)}
	if d.Flags.timeout > 0 {
		w.deadline = time.Now().Add(time.Duration(d.Flags.timeout))
	}
	return w
}

// limit returns a context that outlasts the deadline. That ends only the wait, so that a short one leaves no half of a stack.
func (w *deployWatch) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.deadline.IsZero() {
		return context.WithCancel(ctx)
	}
	return context.WithDeadlineCause(ctx, w.deadline.Add(converge.OutageLimit), errors.New("the outcome of the deploy is unknown: satld has not answered in time"))
}

func (w *deployWatch) watch(plan *deploy.Plan) {
	w.plan, w.failures = plan, converge.NewFailures(w.Docker)
	for _, s := range plan.Services {
		unwritten := progress.Service{Name: s.Name, Outcome: progress.Outcome{Result: satl.ResultSkipped}}
		w.services = append(w.services, &watched{Service: unwritten, planned: s})
	}
}

// named returns a service of the plan.
func (w *deployWatch) named(name string) *watched {
	return w.services[slices.IndexFunc(w.services, func(s *watched) bool { return s.Name == name })]
}

// ids returns those of the written services that match.
func (w *deployWatch) ids(match func(*watched) bool) (ids []string) {
	for _, s := range w.services {
		if s.planned.ID != "" && match(s) {
			ids = append(ids, s.planned.ID)
		}
	}
	return ids
}

// await polls until no service is awaited any more, the deploy has ended, or the time is up.
func (w *deployWatch) await(ctx context.Context, awaited func(*watched) bool) {
	board, polls := converge.NewBoard(w.Docker, w.failures, w.Quiet, "the deploy"), converge.NewPolls()
	defer func() {
		if w.Wait && ctx.Err() == nil {
			board.Clear() // the summary takes its place
			return
		}
		board.Keep()
		w.failures.PrintHeld()
	}()
	// A service that serves is left alone while others are pending, and checked again at the end. That last
	// poll also gets the cause of a failure that came between the status and the tasks of the one before.
	for all := false; ; {
		news, err := w.poll(ctx, all)
		if ctx.Err() != nil {
			return
		}
		w.outage = err
		for _, s := range w.services {
			if err == nil || !s.Pending() { // else its timer would begin again
				board.Show(&s.Service)
			}
		}
		board.Report(news)
		board.Warn(polls.Note(err))
		w.routing.Explain(ctx, board, w.ids((*watched).Pending))
		open := slices.ContainsFunc(w.services, func(s *watched) bool { return !s.concluded && awaited(s) })
		over := w.abandoned || w.status.State == satl.DeploySuperseded
		waiting := w.undecided() || open && !over
		late := !w.deadline.IsZero() && time.Now().After(w.deadline) && !w.undecided()
		switch {
		case !waiting && all && err == nil:
			return
		case late && (waiting || all), polls.Lost():
			for _, s := range w.services {
				if s.Pending() {
					s.Result = satl.ResultTimedOut
				}
			}
			return
		case waiting || err != nil:
			polls.Pause(ctx)
		}
		all = !waiting
	}
}

// poll renews the outcomes of the pending services, and with all also of those that have succeeded. It returns
// the causes of failures that are new.
func (w *deployWatch) poll(ctx context.Context, all bool) (news string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	current, err := w.daemon.ServiceList(ctx, swarm.ServiceListOptions{Filters: deploy.Filter(w.Stack.Name)})
	if err != nil {
		return "", err
	}
	if news, err = w.judgeAll(ctx, current, all); err != nil {
		return "", err
	}
	// This comes last, because services that the leader has just undone would look like failures.
	if err := w.askLeader(ctx, len(current) > 0); err != nil {
		return news, err
	}
	return news, w.giveUp(ctx)
}

// giveUp ends a wait without a limit when it can no longer help. The leader goes on with the deploy if the services recover.
func (w *deployWatch) giveUp(ctx context.Context) error {
	if !w.Wait || !w.deadline.IsZero() {
		return nil
	}
	var all []*progress.Service
	for _, s := range w.services {
		all = append(all, &s.Service)
	}
	gaveUp, err := converge.GiveUp(ctx, w.Docker, all)
	if gaveUp {
		w.abandoned = slices.ContainsFunc(all, (*progress.Service).Pending)
	}
	return err
}

func (w *deployWatch) judgeAll(ctx context.Context, current []swarm.Service, all bool) (news string, _ error) {
	var due []*watched
	var ids []string
	for _, s := range w.services {
		i := slices.IndexFunc(current, func(c swarm.Service) bool { return c.ID == s.planned.ID })
		switch {
		case s.written.IsZero():
		case s.concluded && i >= 0:
			s.current, s.Seen.Service = current[i], progress.SightOf(nil, current[i]).Service
		case s.concluded:
		case i < 0:
			s.Outcome = progress.Removed()
		case s.Pending(), all && s.Result.Succeeded():
			s.current, s.Seen = current[i], progress.SightOf(s.planned.Before, current[i])
			due = append(due, s)
			fallthrough
		default:
			ids = append(ids, s.planned.ID)
		}
	}
	if len(ids) == 0 {
		return "", nil
	}
	status, err := converge.Status(ctx, w.Docker, ids)
	if err != nil {
		return "", err
	}
	read := time.Now()
	for _, s := range due {
		s.Seen.Waited, s.Seen.ToEnd = read.Sub(s.written), s.planned.OneOff
		s.Seen.Diagnose(status)
		if err := w.judge(ctx, s); err != nil {
			return "", err
		}
	}
	news = w.failures.News(ctx, status)
	for _, s := range w.services {
		if s.concluded {
			continue
		}
		s.started = s.started || s.Seen.Started()
		s.Problem = cmp.Or(w.failures.Problems[s.planned.ID], s.Problem)
		for _, other := range s.planned.After {
			s.FailBlocked(&w.named(other.Name).Service)
		}
		if s.Whole {
			s.Problem = nil
		}
	}
	return news, nil
}

// judge renews the outcome of a service.
func (w *deployWatch) judge(ctx context.Context, s *watched) (err error) {
	service := s.current
	if service.Version != s.version && !s.Seen.RolledBack() {
		// An update does not return its version, and scaling raises it too. So compare the specs to detect another deploy.
		preview, err := w.plan.Compare(ctx, s.planned, service)
		switch {
		case err != nil && !errdefs.IsInvalidArgument(err):
			return err
		case len(preview.Changes) > 0 && s.planned.WasStopped(service):
			// Or else 0 of 0 tasks would count as a success.
			s.Outcome = progress.Outcome{Result: satl.ResultFailed, Text: "it was stopped, or scaled to 0", Whole: true}
			return nil
		case preview.Restarts && len(preview.Changes) > 0:
			if w.rollbackHasBegun(ctx, s) {
				return nil
			}
			s.Outcome = progress.Outcome{Result: satl.ResultFailed, Text: "another update has replaced this one", Whole: true}
			return nil
		}
		s.version = service.Version
	}
	before := s.Outcome
	err = converge.Judge(ctx, w.daemon, &s.Service)
	if s.Raw && w.rollbackHasBegun(ctx, s) {
		s.Outcome = progress.Outcome{Result: satl.ResultPending, Text: before.Text}
	}
	return err
}

// rollbackHasBegun reports whether a rollback has overtaken a poll. The next poll then handles it.
func (w *deployWatch) rollbackHasBegun(ctx context.Context, s *watched) bool {
	now, _, err := w.daemon.ServiceInspectWithRaw(ctx, s.planned.ID, swarm.ServiceInspectOptions{})
	begun := err == nil && progress.SightOf(s.planned.Before, now).RolledBack()
	if begun {
		s.Result = satl.ResultPending
	}
	return begun
}
