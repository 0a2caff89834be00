// SPDX-License-Identifier: BSD-2-Clause

// Command satl is satld's client. It has the commands of the docker CLI, and some of its
// own. By default it connects to satld's socket. It ignores docker's current context, runs no
// docker plugins or hooks, and sends no telemetry.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	dockerversion "github.com/docker/cli/cli/version"
	"github.com/sirupsen/logrus"

	"satld/internal/util/escape"
	"satld/internal/util/release"
)

// The build can replace version and commit (-ldflags -X main.version=...).
var (
	version = release.Version
	commit  = ""
)

func main() {
	unsetIgnored(os.Unsetenv)
	setDockerVersion()
	ctx := withSignals(context.Background())
	err := run(ctx, os.Args[1:])
	if text := errorText(err); text != "" {
		fmt.Fprintln(os.Stderr, text)
	}
	os.Exit(exitCode(err))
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
	logrus.SetFormatter(plainLog{})

	root, options := newRoot(docker)
	top := cli.NewTopLevelCommand(root, docker, options, root.Flags())
	top.SetArgs(args)
	cmd, args, err := top.HandleGlobalFlags()
	if err != nil {
		return err
	}
	if len(args) > 0 && args[0] == "health" {
		unshadowService(find(root, "health"), args[1:])
	}
	if err = connect(docker, *options, root.Flags()); err == nil {
		cmd.SetArgs(args)
		err = cmd.ExecuteContext(ctx)
	}
	if len(args) > 0 && args[0] == "status" {
		return statusError(err)
	}
	return err
}

// plainLog prints the log messages of libraries like satl's own warnings.
type plainLog struct{}

// Format implements logrus.Formatter.
func (plainLog) Format(e *logrus.Entry) ([]byte, error) {
	if len(e.Data) > 0 {
		return new(logrus.TextFormatter).Format(e)
	}
	return fmt.Appendf(nil, "%s: %s\n", strings.ToUpper(e.Level.String()), escape.Text(e.Message)), nil
}

// errorText returns the text to print for an error, or "" if a signal ended the command.
func errorText(err error) string {
	if err == nil || errdefs.IsCanceled(err) || errors.As(err, new(signalError)) {
		return ""
	}
	return escape.Text(rebrandError(err.Error()))
}

// exitCode returns the exit status for an error, as docker does: 125 for a usage error,
// that of the container for run and exec, and 128 + N if signal N ended the command.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	var ended signalError
	if errors.As(err, &ended) {
		return 128 + int(ended.signal)
	}
	if errdefs.IsCanceled(err) {
		return 0
	}
	var status cli.StatusError
	if errors.As(err, &status) && status.StatusCode != 0 {
		return status.StatusCode
	}
	return 1
}

// signalError is the cause of a context that a signal ended.
type signalError struct{ signal syscall.Signal }

func (signalError) Error() string { return "" }

// withSignals returns a context that the first SIGINT or SIGTERM cancels. The third
// ends the process.
func withSignals(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 3)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		s, _ := (<-signals).(syscall.Signal)
		cancel(signalError{s})
		<-signals
		<-signals
		fmt.Fprintln(os.Stderr, "\ngot 3 SIGTERM/SIGINTs, forcefully exiting")
		os.Exit(1)
	}()
	return ctx
}

// setDockerVersion sets what `satl version` prints about the client.
func setDockerVersion() {
	dockerversion.PlatformName = "satl"
	dockerversion.Version = version
	dockerversion.GitCommit = cmp.Or(commit, release.Commit())
	dockerversion.BuildTime = cmp.Or(release.Setting("vcs.time"), "unknown")
}

func userAgent() string { return fmt.Sprintf("satl/%s (%s)", version, runtime.GOOS) }
