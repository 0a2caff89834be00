// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/test/internal/schedule"
)

// stopOrStart changes a spec as cmd/satl/internal/command/compose/lifecycle.go does.
func (o *Operator) stopOrStart(ctx context.Context, s schedule.Step) error {
	stored, err := o.named(ctx, cmp.Or(s.Service, JobName))
	if err != nil {
		return err
	}
	spec := &stored.Spec
	if s.Op == schedule.ComposeStop {
		err = markStopped(spec)
	} else {
		err = markStarted(spec, uint64(schedule.Default.With(s.Settings...)[schedule.Replicas]))
	}
	if err != nil {
		return err
	}
	return o.call(ctx, http.MethodPost, fmt.Sprintf("/services/%s/update?version=%d", stored.ID, stored.Version.Index), spec, nil)
}

func markStopped(spec *swarm.ServiceSpec) error {
	switch {
	case spec.Mode.Replicated != nil:
	case spec.Labels["satl.update.canaries"] != "":
		return errors.New("it is global and has canaries")
	case spec.Mode.Global == nil && spec.Labels["satl.schedule"] == "":
		return errors.New("it runs only once")
	}
	facts.Stop(spec)
	return nil
}

func markStarted(spec *swarm.ServiceSpec, replicas uint64) error {
	if !facts.OfRequest(spec).Stopped {
		return errors.New("it is not stopped")
	}
	facts.Start(spec, replicas)
	return nil
}
