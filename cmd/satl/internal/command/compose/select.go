// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
)

// selectNamed selects the named services of a project, or all. Each must be deployed or in the file.
func selectNamed(ctx context.Context, docker command.Cli, source *compose.Source, names []string) (lifecycle.Project, error) {
	selected := deployment.DeployedProject(docker, source.Name).Only(names)
	if len(names) == 0 {
		return selected, nil
	}
	deployed, err := deployment.StackServices(ctx, docker, source.Name)
	if err != nil {
		return selected, err
	}
	for _, name := range names {
		if slices.ContainsFunc(deployed, func(s swarm.Service) bool { return deploy.Key(s.Spec) == name }) {
			continue
		}
		if _, err := loadQuietly(ctx, source, name); err != nil {
			if _, found := findTarget(name, deployed); found || !source.HasFile() {
				return selected, notDeployed(source.Name, name, deployed)
			}
			return selected, fmt.Errorf("project %s has no deployed service %s: %w", source.Name, name, err)
		}
		output.PrintLine(docker.Err(), "WARNING: project %s has no deployed service %s", source.Name, name)
	}
	return selected, nil
}

// selectActive is selectNamed, but without names it selects only what the file has in the active profiles. It also
// calls checkSharedName. p is nil without a file.
func selectActive(ctx context.Context, docker command.Cli, source *compose.Source, names []string, deletesData bool) (selected lifecycle.Project, p *compose.Project, err error) {
	if source.HasFile() {
		if p, err = loadQuietly(ctx, source); err != nil {
			return selected, nil, err
		}
	}
	if err := checkSharedName(ctx, docker, source, p, deletesData); err != nil {
		return selected, nil, err
	}
	selected, err = selectNamed(ctx, docker, source, names)
	if p != nil && len(names) == 0 {
		selected.Has = p.Selects
	}
	return selected, p, err
}

// loadQuietly loads a project without the warnings, which are about deploying it.
func loadQuietly(ctx context.Context, source *compose.Source, services ...string) (*compose.Project, error) {
	defer muteWarnings()()
	return source.Load(ctx, services)
}

func muteWarnings() (restore func()) {
	level := logrus.GetLevel()
	logrus.SetLevel(logrus.ErrorLevel)
	return func() { logrus.SetLevel(level) }
}

// stopTimeout is the flag --timeout of the commands that stop tasks.
type stopTimeout struct {
	cmd     *cobra.Command
	seconds *int32
}

func addStopTimeout(cmd *cobra.Command) stopTimeout {
	return stopTimeout{cmd, cmd.Flags().Int32P("timeout", "t", 0, "Kill a task this many `seconds` after its stop signal (default: its stop_grace_period; -1: never)")}
}

func (t stopTimeout) isSet() bool { return t.cmd.Flags().Changed("timeout") }

// during calls do, which must wait until the tasks have stopped.
func (t stopTimeout) during(ctx context.Context, p lifecycle.Project, do func() error) error {
	if !t.isSet() {
		return do()
	}
	return p.WithStopOverride(ctx, satl.StopOverride{Grace: time.Duration(*t.seconds) * time.Second}, do)
}
