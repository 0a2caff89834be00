// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"fmt"
	"net/http"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/internal/schedule"
)

// EnvMigrates is set in the tasks of a migration, to the name of its service.
const EnvMigrates = "MIGRATES"

const labelAfter = "satl.start.after"

// MigrationRetries is how often a failed migration is repeated.
const MigrationRetries = 3

// MigrationName returns the name of the job that migrates a service.
func MigrationName(service string) string { return service + "-migration" }

func (o *Operator) migrationSpec(service string, s schedule.Service) swarm.ServiceSpec {
	s = schedule.Service{schedule.Version: s[schedule.Version], schedule.Migration: s[schedule.Migration]}
	return swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: MigrationName(service), Labels: map[string]string{"com.docker.stack.namespace": service, "satl.preset": "none"}},
		Mode:        swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: o.Image(s), Env: []string{EnvRevision + "=" + s.String(), EnvMigrates + "=" + service}},
			RestartPolicy: &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure, MaxAttempts: new(uint64(MigrationRetries))},
		},
	}
}

// migrate writes the job that migrates a service to a version, as `docker stack deploy` does, and returns its name.
func (o *Operator) migrate(ctx context.Context, service string, s schedule.Service) (name string, err error) {
	name, spec := MigrationName(service), o.migrationSpec(service, s)
	var stored swarm.Service
	switch err = o.call(ctx, http.MethodGet, "/services/"+name, nil, &stored); {
	case notFound(err):
		err = o.call(ctx, http.MethodPost, "/services/create", spec, nil)
	case err == nil && service == JobName && migratesBeyond(stored, s):
		// The job's settings may come from a manager that lags. A user's file would not go back to them.
	case err == nil:
		err = o.call(ctx, http.MethodPost, fmt.Sprintf("/services/%s/update?version=%d", stored.ID, stored.Version.Index), spec, nil)
	}
	return name, err
}

// migratesBeyond reports whether a migration is for a later version than that of s.
func migratesBeyond(migration swarm.Service, s schedule.Service) bool {
	own, err := JobSettings(migration.Spec.TaskTemplate.ContainerSpec.Env)
	return err == nil && own[schedule.Version] > s[schedule.Version]
}
