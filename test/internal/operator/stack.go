// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"net/http"
	"strings"

	"satld/api/satl"
	"satld/test/internal/schedule"
)

// deployStack writes a service and its migration together, as the stack with the service's original name.
func (o *Operator) deployStack(ctx context.Context, name string, s schedule.Service, remove ...string) error {
	stack, in := schedule.Original(name), satl.DeployStack{Remove: remove}
	spec := o.spec(name, s)
	spec.Labels["com.docker.stack.namespace"] = stack
	if err := o.identify(ctx, &spec, s); err != nil {
		return err
	}
	if s.Has(schedule.Migration) {
		in.Services = append(in.Services, satl.DeployedService{Spec: o.migrationSpec(name, s)})
		spec.Labels[labelAfter] = strings.TrimPrefix(spec.Labels[labelAfter]+","+MigrationName(name), ",")
	}
	if err := o.attach(ctx, &spec.TaskTemplate, s); err != nil {
		return err
	}
	in.Services = append(in.Services, satl.DeployedService{Spec: spec})
	return o.call(ctx, http.MethodPost, "/satl/v1/stacks/"+stack+"/deploy", in, nil)
}

// rollBackStack returns a stack to the release that lies some steps back, or for 0 to the default one.
// It removes only the services that are in the way.
func (o *Operator) rollBackStack(ctx context.Context, name string, steps int) error {
	path, in := "/satl/v1/stacks/"+name, satl.RollbackStack{KeepAdded: true}
	if steps > 0 {
		var releases []satl.Release
		if err := o.call(ctx, http.MethodGet, path+"/releases", nil, &releases); err != nil {
			return err
		}
		in.Release = releases[max(len(releases)-1-steps, 0)].Number
	}
	return o.call(ctx, http.MethodPost, path+"/rollback", in, nil)
}
