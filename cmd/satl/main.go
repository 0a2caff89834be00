// SPDX-License-Identifier: BSD-2-Clause

// Command satl is satld's client. It has the commands of the docker CLI, and some of its
// own. By default it connects to satld's socket. It ignores docker's current context, runs no
// docker plugins or hooks, and sends no telemetry.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	dockerversion "github.com/docker/cli/cli/version"
	"github.com/sirupsen/logrus"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/command/health"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/exit"
	"satld/internal/host/display"
	"satld/internal/util/escape"
	"satld/internal/util/release"
)

// The build can replace version and commit (-ldflags -X main.version=...).
var (
	version = release.Version
	commit  = ""
)

func main() {
	connection.UnsetIgnored(os.Unsetenv)
	setDockerVersion()
	ctx := exit.WithSignals(context.Background())
	err := run(ctx, os.Args[1:])
	if text := exit.ErrorText(err); text != "" {
		display.Of(os.Stderr).Fail(text)
	}
	os.Exit(exit.Code(err))
}

// run executes one command line.
func run(ctx context.Context, args []string) error {
	docker, err := command.NewDockerCli(
		command.WithBaseContext(ctx),
		command.WithUserAgent(userAgent()),
	)
	if err != nil {
		return err
	}
	logrus.SetOutput(docker.Err())
	logrus.SetFormatter(plainLog{display.Of(docker.Err())})

	root, options := newRoot(docker)
	top := cli.NewTopLevelCommand(root, docker, options, root.Flags())
	top.SetArgs(args)
	cmd, rest, err := top.HandleGlobalFlags()
	if err != nil {
		if docker.Err().IsTerminal() {
			return withHint(err, flagHint(root, args, err))
		}
		return err
	}
	args = rest
	if len(args) > 0 && args[0] == "health" {
		health.UnshadowService(cmdtree.Find(root, "health"), args[1:])
	}
	if err = connection.Connect(docker, *options, root.Flags()); err == nil {
		cmd.SetArgs(args)
		if cmd, err = cmd.ExecuteContextC(ctx); docker.Err().IsTerminal() {
			err = withSuggestion(cmd, err)
			err = withHint(err, flagHint(root, args, err))
		}
		if cmd != cmdtree.Find(root, "system dial-stdio") { // its error is shown on another machine
			err = withHint(err, connection.Hint(docker, *options, exit.ErrorText(err)))
		}
	}
	if len(args) > 0 && args[0] == "status" {
		return exit.StatusError(err)
	}
	return err
}

// plainLog prints the log messages of libraries like satl's own warnings.
type plainLog struct{ stderr display.Stream }

// Format implements logrus.Formatter.
func (l plainLog) Format(e *logrus.Entry) ([]byte, error) {
	if len(e.Data) > 0 {
		return new(logrus.TextFormatter).Format(e)
	}
	label := strings.ToUpper(e.Level.String()) + ":"
	text := l.stderr.Fold(label + " " + escape.Text(e.Message))
	return []byte(l.stderr.Paint(display.Warning, label) + strings.TrimPrefix(text, label) + "\n"), nil
}

// setDockerVersion sets what `satl version` prints about the client.
func setDockerVersion() {
	dockerversion.PlatformName = "satl"
	dockerversion.Version = version
	dockerversion.GitCommit = cmp.Or(commit, release.Commit())
	dockerversion.BuildTime = cmp.Or(release.Setting("vcs.time"), "unknown")
}

func userAgent() string { return fmt.Sprintf("satl/%s (%s)", version, runtime.GOOS) }
