// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/executor/internal/spec"
	"satld/image"
	"satld/internal/util/loop"
)

// CommitRequest holds the parameters of `docker commit`.
type CommitRequest struct {
	Ref             string // name of the image; may be empty
	Author, Comment string
	Config          *container.Config // settings that replace those of the container; may be nil
	Changes         []string          // Dockerfile instructions, applied to Config
	Pause           bool              // freeze a running container meanwhile
}

// Commit creates an image from a container, with its changes as one more layer.
func (a *containerAPI) Commit(ctx context.Context, ref string, req CommitRequest) (id string, err error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return "", err
	}
	config, err := commitConfig(req.Config, req.Changes)
	if err != nil {
		return "", err
	}
	rec := c.record()
	own, err := toImageConfig(rec.Config)
	if err != nil {
		return "", err
	}
	if img, err := a.images.Get(rec.ImageID); err == nil {
		if !spec.HasEnv(img.Config.Config.Env, "PATH") { // spec.FillFrom adds it to each container
			own.Env = slices.DeleteFunc(own.Env, func(kv string) bool { return kv == "PATH="+spec.DefaultPath })
		}
		own = mergeConfig(own, img.Config.Config) // for what a container does not take over
	}
	config = mergeConfig(config, own)
	if req.Pause && (rec.State == Running || rec.Frozen) {
		resume, err := a.freeze(ctx, c)
		if err != nil {
			return "", err
		}
		defer resume()
	}
	var img image.Image
	err = a.files.useRoot(ctx, c.id, func(*Container, string) error {
		img, err = a.images.Commit(ctx, c.id, image.Commit{
			Ref: req.Ref, Config: config, Author: req.Author, Comment: req.Comment, CreatedBy: strings.Join(rec.Args, " "),
		})
		return err
	})
	if err != nil {
		return "", err
	}
	a.events.publish(rec, dockerevents.ActionCommit, "comment", req.Comment, "imageID", img.ID, "imageRef", req.Ref)
	return img.ID, nil
}

// freeze pauses a container until resume is called. The container keeps its traffic: new connections
// wait for that short time. If the container ends instead, freeze succeeds. freeze and resume do not
// wait for an ended container: its end may wait for a volume, whose snapshot waits here.
func (a *containerAPI) freeze(ctx context.Context, c *Container) (resume func(), err error) {
	unlock, err := a.pausing.LockContext(ctx, c.id)
	if err != nil {
		return nil, err
	}
	_, done := c.run()
	c.change(func(r *Record) { r.Frozen = true }) // saved with the pause
	running, cancel := endsWith(ctx, done)
	defer cancel()
	unguard := a.guardPause(running, c)
	if err := a.Pause(running, c.id); err != nil {
		defer unlock()
		defer unguard()
		c.change(func(r *Record) { r.Frozen = false })
		if loop.Wait(ctx, done, endedTimeout) {
			return func() {}, nil
		}
		return nil, err
	}
	return func() {
		defer unlock()
		defer unguard()
		running, cancel := endsWith(context.WithoutCancel(ctx), done)
		defer cancel()
		err := a.Unpause(running, c.id)
		c.change(func(r *Record) { r.Frozen = r.Frozen && r.State == Paused }) // it may have ended
		if err != nil && c.record().State == Paused {
			a.log.with(c.record()).Error("cannot resume container after a commit or snapshot", "err", err)
		}
	}, nil
}

// guardPause makes a pause end without this daemon, until unguard is called. If that fails, the backup matters more, and
// the next daemon resumes the container.
func (a *containerAPI) guardPause(ctx context.Context, c *Container) (unguard func()) {
	unguard, err := a.runtime.ResumeIfAbandoned(ctx, c.runtimeID())
	if err != nil {
		if ctx.Err() == nil {
			a.log.with(c.record()).Warn("container stays paused if satld ends during this commit or snapshot", "err", err)
		}
		return func() {}
	}
	return unguard
}

// endedTimeout is how long a failed pause may wait for the news that the container has ended.
const endedTimeout = time.Second

// commitConfig returns the settings that a client gives for an image.
func commitConfig(from *container.Config, changes []string) (v1.Config, error) {
	config, err := toImageConfig(from)
	if err != nil {
		return v1.Config{}, err
	}
	return config, image.ApplyChanges(&config, changes)
}

// toImageConfig translates a container's settings to an image's, which have the same form.
func toImageConfig(from *container.Config) (config v1.Config, err error) {
	if from == nil {
		return v1.Config{}, nil
	}
	data, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(data, &config)
	}
	if err != nil {
		return v1.Config{}, fmt.Errorf("translate settings of container: %w", err)
	}
	return config, nil
}

// mergeConfig fills in what is not set in config, as Docker does.
func mergeConfig(config, from v1.Config) v1.Config {
	config.Env = missingEnv(config.Env, from.Env)
	config.Labels = union(config.Labels, from.Labels)
	config.ExposedPorts = union(config.ExposedPorts, from.ExposedPorts)
	config.Volumes = union(config.Volumes, from.Volumes)
	if len(config.Entrypoint) == 0 {
		if len(config.Cmd) == 0 {
			config.Cmd = from.Cmd
		}
		if config.Entrypoint == nil {
			config.Entrypoint = from.Entrypoint
		}
	}
	config.User = cmp.Or(config.User, from.User)
	config.WorkingDir = cmp.Or(config.WorkingDir, from.WorkingDir)
	config.StopSignal = cmp.Or(config.StopSignal, from.StopSignal)
	config.Healthcheck = mergeHealthcheck(config.Healthcheck, from.Healthcheck)
	if config.Shell == nil {
		config.Shell = from.Shell
	}
	return config
}

func mergeHealthcheck(h, from *v1.HealthConfig) *v1.HealthConfig {
	if h == nil || from == nil {
		return cmp.Or(h, from)
	}
	merged := *h
	if len(merged.Test) == 0 {
		merged.Test = from.Test
	}
	merged.Interval = cmp.Or(merged.Interval, from.Interval)
	merged.Timeout = cmp.Or(merged.Timeout, from.Timeout)
	merged.StartPeriod = cmp.Or(merged.StartPeriod, from.StartPeriod)
	merged.Retries = cmp.Or(merged.Retries, from.Retries)
	return &merged
}

// missingEnv adds the variables that env does not set.
func missingEnv(env, from []string) []string {
	env = slices.Clone(env)
	for _, kv := range from {
		if name, _, _ := strings.Cut(kv, "="); !spec.HasEnv(env, name) {
			env = append(env, kv)
		}
	}
	return env
}

// union adds the entries whose names m does not have.
func union[V any](m, from map[string]V) map[string]V {
	if len(m) == 0 {
		return from
	}
	out := maps.Collect(maps.All(from))
	maps.Copy(out, m)
	return out
}
