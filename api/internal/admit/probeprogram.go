// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/program"
	"satld/internal/model/taskopts"
)

// probeProgramWarnings warns about the commands of probes that the image cannot run. It is no error, because an
// entrypoint may install them. Without the image on this node there is no warning: a pull would delay the answer.
func (k *Checker) probeProgramWarnings(spec *swarm.ServiceSpec, probe healthcheck.Policy) (warnings []string) {
	commands := slices.DeleteFunc(probe.All(), func(s healthcheck.Settings) bool { return len(s.Argv) == 0 })
	if len(commands) == 0 {
		return nil
	}
	task, known := k.futureTask(spec.TaskTemplate.ContainerSpec)
	if !known {
		return nil
	}
	for _, s := range commands {
		defect := task.Predict(s.Argv)
		if defect == nil {
			continue
		}
		kind := "healthcheck"
		if s.Readiness {
			kind = "readiness probe"
		}
		cause, remedy := defect.Explain()
		if defect.Kind == program.Missing && defect.Program == "/bin/sh" {
			remedy = `Give the command as a list, which needs no shell, such as ["CMD", "/app", "check"].`
			if s.Readiness {
				remedy = `Give the command as a JSON array, which needs no shell, such as ["/app", "check"].`
			}
		}
		warnings = append(warnings, fmt.Sprintf("service %s: its %s cannot run unless the entrypoint provides for it: %s. %s", spec.Name, kind, cause, remedy))
	}
	return warnings
}

// futureTask returns where a task's commands are going to run. known is false if this node cannot tell.
func (k *Checker) futureTask(c *swarm.ContainerSpec) (task program.Container, known bool) {
	img, err := k.Images.Get(c.Image)
	if err != nil {
		return task, false
	}
	layers, err := k.Images.Layers(img.ID)
	if err != nil {
		return task, false
	}
	config := img.Config.Config
	paths := slices.DeleteFunc(slices.Concat(config.Env, c.Env), func(kv string) bool { return !strings.HasPrefix(kv, "PATH=") })
	dir := cmp.Or(c.Dir, config.WorkingDir)
	targets := slices.AppendSeq(mountTargets(c), maps.Keys(config.Volumes))
	if slices.ContainsFunc(slices.Concat(paths, targets), isTemplate) {
		return task, false
	}
	files := imageFiles{layers: layers}
	for _, target := range targets {
		// The image's links decide where a mount lands, also those that another mount hides later.
		resolved, err := program.FollowLinks(target, layers.Lstat)
		if err != nil {
			return task, false
		}
		files.mounts = append(files.mounts, resolved)
	}
	return program.Container{Files: files, Env: paths, Dir: dir, OS: img.Config.OS, Arch: img.Config.Architecture}, true
}

// mountTargets returns the paths at which a task does not see its image.
func mountTargets(c *swarm.ContainerSpec) []string {
	targets := []string{"/dev", "/proc", "/sys"}
	for _, m := range c.Mounts {
		targets = append(targets, m.Target)
	}
	for _, s := range c.Secrets {
		if s != nil && s.File != nil {
			targets = append(targets, executor.SecretPath(s.File.Name))
		}
	}
	for _, s := range c.Configs {
		if s != nil && s.File != nil {
			targets = append(targets, executor.ConfigPath(s.File.Name))
		}
	}
	options, _ := taskopts.Of(c.Labels) // admitOptions refuses invalid ones
	for _, tmpfs := range options.Tmpfs {
		target, _, _ := strings.Cut(tmpfs, ":")
		targets = append(targets, target)
	}
	return targets
}

// imageFiles are the files of a task that has no node yet, so the content of its mounts is unknown. It implements program.Files.
type imageFiles struct {
	layers fstree.Stack
	mounts []string // without links
}

func (f imageFiles) lstat(name string) (mode fs.FileMode, link string, err error) {
	if mounttable.IsBelowAny(f.mounts, name) {
		return 0, "", errors.ErrUnsupported
	}
	return f.layers.Lstat(name)
}

// Mode implements program.Files.
func (f imageFiles) Mode(name string) (fs.FileMode, error) {
	name, err := program.FollowLinks(name, f.lstat)
	if err != nil {
		return 0, err
	}
	mode, _, err := f.lstat(name)
	return mode, err
}

// Open implements program.Files.
func (f imageFiles) Open(name string) (io.ReadCloser, error) {
	name, err := program.FollowLinks(name, f.lstat)
	if err != nil {
		return nil, err
	}
	return f.layers.Open(name)
}
