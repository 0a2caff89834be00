// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/escape"
)

// escapeOutput makes docker's commands show control characters as text where they print for people. JSON and
// templates stay unchanged.
func escapeOutput(root *cobra.Command, docker *command.DockerCli) {
	wrap := func(when func(*cobra.Command) bool, option command.CLIOption, paths ...string) {
		for _, path := range paths {
			cmdtree.RunBefore(cmdtree.Find(root, path), func(cmd *cobra.Command, _ []string) error {
				if !when(cmd) {
					return nil
				}
				return docker.Apply(option)
			})
		}
	}
	stream := func(d *command.DockerCli) error {
		return d.Apply(command.WithOutputStream(output.Editor{To: d.Out(), Edit: escape.Text}))
	}
	fields := func(d *command.DockerCli) error { return d.Apply(command.WithAPIClient(escapingClient{d.Client()})) }
	wrap(output.IsPretty, stream, "service inspect", "node inspect", "secret inspect")
	wrap(output.IsPretty, fields, "config inspect")
	wrap(isDefaultFormat, fields, "history", "image history", "top", "container top", "diff", "container diff")
}

func isDefaultFormat(cmd *cobra.Command) bool {
	return output.FormatOf(cmd) == "" || output.FormatOf(cmd) == formatter.TableFormatKey
}

// escapingClient escapes fields of responses: before a table is aligned, and without the data of a config.
type escapingClient struct{ client.APIClient }

// ConfigInspectWithRaw implements client.APIClient.
func (c escapingClient) ConfigInspectWithRaw(ctx context.Context, name string) (swarm.Config, []byte, error) {
	config, raw, err := c.APIClient.ConfigInspectWithRaw(ctx, name)
	labels := make(map[string]string)
	for name, value := range config.Spec.Labels {
		labels[escape.Text(name)] = escape.Text(value)
	}
	config.Spec.Labels = labels
	return config, raw, err
}

// ImageHistory implements client.APIClient.
func (c escapingClient) ImageHistory(ctx context.Context, name string, options ...client.ImageHistoryOption) ([]image.HistoryResponseItem, error) {
	history, err := c.APIClient.ImageHistory(ctx, name, options...)
	for i, h := range history {
		history[i].CreatedBy, history[i].Comment = escape.Line(h.CreatedBy), escape.Line(h.Comment)
	}
	return history, err
}

// ContainerTop implements client.APIClient.
func (c escapingClient) ContainerTop(ctx context.Context, name string, args []string) (container.TopResponse, error) {
	top, err := c.APIClient.ContainerTop(ctx, name, args)
	for i, process := range top.Processes {
		top.Processes[i] = escape.Lines(process)
	}
	return top, err
}

// ContainerDiff implements client.APIClient.
func (c escapingClient) ContainerDiff(ctx context.Context, name string) ([]container.FilesystemChange, error) {
	changes, err := c.APIClient.ContainerDiff(ctx, name)
	for i, change := range changes {
		changes[i].Path = escape.Line(change.Path)
	}
	return changes, err
}
