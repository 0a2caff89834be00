// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cmd/satl/internal/converge"
	"satld/internal/model/depends"
	"satld/internal/model/progress"
	"satld/internal/util/loop"
)

// AwaitDependency waits until a deployed service meets the condition of a one-off command, by the rules of deploys.
func (p Project) AwaitDependency(ctx context.Context, d depends.Dependency) error {
	var s progress.Service
	for began := time.Now(); ; {
		if err := p.look(ctx, d, &s, time.Since(began)); err != nil {
			return err
		}
		// The start order can hold it for ever, if it waits for a service that is broken.
		held := s.Seen.Waits() && s.Seen.Waited > heldLimit
		switch {
		case s.Meets(d.Condition):
			return nil
		case s.Result == satl.ResultFailed:
			return errors.New(s.Text)
		case s.Seen.Stuck(), held:
			return errors.New(s.Seen.Diagnosis.Summary)
		case !loop.Sleep(ctx, poll):
			return ctx.Err()
		}
	}
}

// heldLimit is how long a one-off command waits for a dependency that waits for its own.
const heldLimit = 10 * time.Minute

// look judges the present state of a dependency.
func (p Project) look(ctx context.Context, d depends.Dependency, s *progress.Service, waited time.Duration) error {
	services, err := p.Only([]string{d.Name}).Services(ctx)
	if len(services) == 0 {
		return cmp.Or(err, errors.New("it is not deployed"))
	}
	service := services[0]
	var status satl.Status
	if err := p.Daemon.Call(ctx, http.MethodGet, "/status?service="+service.ID, nil, &status); err != nil {
		return err
	}
	// Any version will do that serves, so neither a rollback nor a paused update is a failure.
	anyVersion := d.Condition != depends.Completed && service.JobStatus == nil
	if anyVersion {
		service.UpdateStatus = nil
	}
	s.Seen = progress.SightOf(&service, service)
	s.Seen.Now, s.Seen.Waited, s.Seen.ToEnd = status.At, waited, d.Condition == depends.Completed
	if len(status.Services) > 0 {
		s.Seen.Diagnosis = &status.Services[0]
	}
	return s.Judge(func(upToDate bool) ([]*api.Task, error) {
		return converge.TasksOf(ctx, p.Daemon, service.ID, upToDate && !anyVersion)
	})
}
