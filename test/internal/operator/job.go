// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/internal/schedule"
)

const (
	// JobName is the name of the job of schedule.DeployJob, and of its stack.
	JobName = "job"
	// EnvJob is set in its tasks. Their EnvRevision has all its settings.
	EnvJob = "JOB"
)

// JobSettings reads the settings of the job from its environment.
func JobSettings(env []string) (schedule.Service, error) {
	return schedule.ParseService(strings.TrimPrefix(env[0], EnvRevision+"="))
}

func (o *Operator) deployJob(ctx context.Context, changes []schedule.Setting) error {
	s, path := schedule.Default, "/services/create"
	var stored swarm.Service
	err := o.call(ctx, http.MethodGet, "/services/"+JobName, nil, &stored)
	if err == nil {
		path = fmt.Sprintf("/services/%s/update?version=%d", stored.ID, stored.Version.Index)
		s, err = JobSettings(stored.Spec.TaskTemplate.ContainerSpec.Env)
	}
	if err != nil && !notFound(err) {
		return err
	}
	s = s.With(changes...)
	var after []string
	if s.Has(schedule.AfterWeb) {
		after = append(after, "web")
	}
	if s.Has(schedule.Migration) {
		migration, err := o.migrate(ctx, JobName, s)
		if err != nil {
			return err
		}
		after = append(after, migration)
	}
	return o.call(ctx, http.MethodPost, path, o.jobSpec(s, after), nil)
}

func (o *Operator) jobSpec(s schedule.Service, after []string) swarm.ServiceSpec {
	spec := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: JobName, Labels: map[string]string{"com.docker.stack.namespace": JobName, "satl.preset": "none"}},
		Mode:        swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{MaxConcurrent: new(uint64(2)), TotalCompletions: new(uint64(s[schedule.Replicas]))}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: o.Image(s), Env: []string{EnvRevision + "=" + s.String(), EnvJob + "=true"}},
			RestartPolicy: &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone},
			Placement:     &swarm.Placement{}, // as from a Compose file
			ForceUpdate:   uint64(s[schedule.Force]),
		},
	}
	if s.Has(schedule.Global) {
		spec.Mode = swarm.ServiceMode{GlobalJob: &swarm.GlobalJob{}}
	}
	if s.Has(schedule.Attempts) {
		spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure, MaxAttempts: new(uint64(s[schedule.Attempts]))}
	}
	if s.Has(schedule.Every) {
		spec.Labels["satl.schedule"] = fmt.Sprintf("@every %dm", s[schedule.Every])
	}
	if s.Has(schedule.Timeout) {
		spec.Labels["satl.job.timeout"] = fmt.Sprintf("%ds", s[schedule.Timeout])
	}
	if len(after) > 0 {
		spec.Labels[labelAfter] = strings.Join(after, ",")
	}
	return spec
}
