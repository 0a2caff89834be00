// SPDX-License-Identifier: BSD-2-Clause

package container

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	containercmd "github.com/docker/cli/cli/command/container"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// exitNotFound is the exit status of a command that does not exist.
const exitNotFound = 127

// ExplainExec replaces docker's two exec commands by ones that use ForExec.
func ExplainExec(root *cobra.Command, docker command.Cli) {
	for _, name := range []string{"exec", "container exec"} {
		old := cmdtree.Find(root, name)
		parent, exec := old.Parent(), containercmd.NewExecCommand(ForExec(docker)) //nolint:staticcheck // no replacement
		parent.RemoveCommand(old)
		parent.AddCommand(exec)
	}
}

// ForExec makes docker's exec say what to do about a program that the image lacks. The daemon's text stays as it is.
func ForExec(docker command.Cli) command.Cli { return execCli{docker, new(container.ExecOptions)} }

type execCli struct {
	command.Cli
	options *container.ExecOptions // of the last exec
}

// Client implements command.Cli.
func (c execCli) Client() client.APIClient { return execClient{c.Cli.Client(), c.options} }

type execClient struct {
	client.APIClient
	options *container.ExecOptions
}

func (c execClient) ContainerExecCreate(ctx context.Context, name string, o container.ExecOptions) (container.ExecCreateResponse, error) {
	*c.options = o
	return c.APIClient.ContainerExecCreate(ctx, name, o)
}

func (c execClient) ContainerExecInspect(ctx context.Context, id string) (container.ExecInspect, error) {
	e, err := c.APIClient.ContainerExecInspect(ctx, id)
	neverRan := err == nil && e.ExitCode == exitNotFound && e.Pid == 0 // a shell that ran can exit like this too
	if !neverRan || len(c.options.Cmd) == 0 {
		return e, err
	}
	return e, cli.StatusError{StatusCode: exitNotFound, Status: missingProgram(*c.options)}
}

func missingProgram(o container.ExecOptions) (text string) {
	switch program := o.Cmd[0]; {
	case strings.Contains(program, " "):
		text = fmt.Sprintf("The image has no program %q: leave out the quotes, or put sh -c before them.", program)
	case path.Base(program) == "sh":
		text = "The image has no shell: name one of its programs, or add a shell to the image."
	case slices.Contains([]string{"bash", "zsh", "ash", "dash", "fish", "csh", "tcsh"}, path.Base(program)):
		text = fmt.Sprintf("The image has no %s: use sh instead, which most images have.", program)
	default:
		text = fmt.Sprintf("The image has no %s, or not the interpreter in its first line: check the name, give its full path, or add it to the image.", program)
	}
	if o.WorkingDir != "" { // the runtime has the same status for both
		text = fmt.Sprintf("Check that the directory %s exists. Otherwise: %s", o.WorkingDir, text)
	}
	return text
}
