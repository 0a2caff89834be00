// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/template"

	"satld/executor/internal/spec"
	storelimits "satld/internal/store/limits"
	"satld/jail"
)

// dependencyTimeout is how long a task waits for a missing secret or config after a manager
// has sent the full set. After that, the secret or config is considered removed.
const dependencyTimeout = 5 * time.Second

// withFiles calls use with the task's secrets and configs. Tasks with large
// templates take turns, so that their output does not add up.
func (c *controller) withFiles(ctx context.Context, use func([]jail.File) error) error {
	var size int64
	err := c.awaitFiles(ctx, func(spec *api.ContainerSpec, given *taskDependencies) error {
		_, size = storelimits.FilesSize(spec, c.task().ServiceAnnotations.Labels, storelimits.Dependencies{
			Secret: func(id string) *api.Secret { s, _ := given.secrets.Get(id); return s }, // files reports a missing one
			Config: func(id string) *api.Config { s, _ := given.configs.Get(id); return s },
		})
		return nil
	})
	if err != nil {
		return err
	}
	if size = min(size, storelimits.TaskFiles.Bytes); size > 0 { // older versions took any template
		if err := c.executor.dependencies.expanding.Acquire(ctx, size); err != nil {
			return err
		}
		defer c.executor.dependencies.expanding.Release(size)
	}
	files, err := c.files(ctx)
	if err != nil {
		return err
	}
	return use(files)
}

// files returns the task's secrets and configs with their contents.
func (c *controller) files(ctx context.Context) (files []jail.File, err error) {
	err = c.awaitFiles(ctx, func(s *api.ContainerSpec, given *taskDependencies) (err error) {
		files, err = spec.TaskFiles(s, template.NewTemplatedDependencyGetter(given, c.task(), c.executor.description()))
		return err
	})
	return files, err
}

// awaitFiles calls use with the task's secrets and configs, if it has any. It waits for missing
// ones: a new daemon has none until a manager sends them.
func (c *controller) awaitFiles(ctx context.Context, use func(*api.ContainerSpec, *taskDependencies) error) error {
	spec := c.task().Spec.GetContainer()
	if len(spec.Secrets)+len(spec.Configs) == 0 {
		return nil
	}
	d := c.executor.dependencies
	given := d.forTask(c.task())
	var gone <-chan time.Time
	for {
		d.mu.Lock()
		missing, changed, sent := firstMissing(spec, given), d.changed.Next(), d.sent
		if missing == "" {
			err := use(spec, given)
			d.mu.Unlock()
			return err
		}
		d.mu.Unlock()
		switch {
		case !sent:
			c.log().Info("waiting for a manager to send secrets and configs", "missing", missing)
		case gone == nil:
			gone = time.After(dependencyTimeout)
		}
		select {
		case <-changed:
		case <-gone:
			return fmt.Errorf("%s no longer exists", missing)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// firstMissing returns the first secret or config that a task lacks, or "".
func firstMissing(spec *api.ContainerSpec, given *taskDependencies) string {
	for _, r := range spec.Secrets {
		if s, err := given.secrets.Get(r.SecretID); err != nil || s == nil {
			return "secret " + r.SecretName
		}
	}
	for _, r := range spec.Configs {
		if s, err := given.configs.Get(r.ConfigID); err != nil || s == nil {
			return "config " + r.ConfigName
		}
	}
	return ""
}
