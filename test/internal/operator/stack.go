// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/test/internal/schedule"
)

// deployStack writes a service and its migration together, as the stack with the service's original name.
func (o *Operator) deployStack(ctx context.Context, name string, s schedule.Service, remove ...string) error {
	stack, in := schedule.Original(name), satl.DeployStack{Remove: remove}
	spec, led := o.spec(name, s), s[schedule.Stacked] >= schedule.Led
	spec.Labels["com.docker.stack.namespace"] = stack
	if err := o.identify(ctx, &spec, s); err != nil {
		return err
	}
	if s.Has(schedule.Migration) {
		in.Services = append(in.Services, satl.DeployedService{Spec: o.migrationSpec(name, s)})
		if led {
			spec.Labels[depends.LabelCompose] = depends.Format([]depends.Dependency{{Name: MigrationName(name), Condition: depends.Completed}})
		} else {
			spec.Labels[labelAfter] = strings.TrimPrefix(spec.Labels[labelAfter]+","+MigrationName(name), ",")
		}
	}
	if err := o.attach(ctx, &spec.TaskTemplate, s); err != nil {
		return err
	}
	in.Services = append(in.Services, satl.DeployedService{Spec: spec})
	if !led {
		return o.call(ctx, http.MethodPost, "/satl/v1/stacks/"+stack+"/deploy", in, nil)
	}
	start := satl.StartDeploy{Services: in.Services, Remove: remove}
	if s[schedule.Stacked] == schedule.Atomically {
		start.Atomic, start.Timeout = true, schedule.AtomicTimeout
	}
	return o.call(ctx, http.MethodPost, "/satl/v1/stacks/"+stack+"/deploys", start, nil)
}

// rollBackStack returns a stack to the release that lies some steps back, or for 0 to the default one.
// Unless it is led, it removes only the services that are in the way.
func (o *Operator) rollBackStack(ctx context.Context, name string, steps int, led bool) error {
	path, in := "/satl/v1/stacks/"+name, satl.RollbackStack{KeepAdded: true, Finish: led}
	var releases []satl.Release
	if steps > 0 || led {
		if err := o.call(ctx, http.MethodGet, path+"/releases", nil, &releases); err != nil {
			return err
		}
	}
	if steps > 0 {
		if r := releases[max(len(releases)-1-steps, 0)]; !led || !mixesVersions(r) {
			in.Release = r.Number
		}
	}
	for _, r := range releases {
		chosen := r.Number == in.Release || in.Release == 0 && r.Target
		if chosen && len(r.Services) == 1 && r.Services[0].Name == MigrationName(name) {
			in.Finish = false // that would remove the service, which is a step of its own
		}
	}
	return o.call(ctx, http.MethodPost, path+"/rollback", in, nil)
}

// mixesVersions reports whether a deploy has ended between the migration and its service. The operator asks for no such release.
func mixesVersions(r satl.Release) bool {
	return slices.ContainsFunc(r.Services, func(s satl.ReleasedService) bool { return s.Image != r.Services[0].Image })
}
