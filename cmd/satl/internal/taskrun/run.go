// SPDX-License-Identifier: BSD-2-Clause

// Package taskrun runs a one-off command and attaches to it, for `satl service run` and `satl compose run`.
package taskrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service"
	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/exit"
	"satld/internal/model/oneoff"
)

// Options are the flags of `satl service run` and `satl compose run`.
type Options struct {
	Request                         oneoff.Request
	env                             opts.ListOpts
	entrypoint                      service.ShlexOpt
	interactive, tty, noTTY, remove bool
}

// NewCommand returns a `run` command without a RunE, and the options that its flags set.
func NewCommand(short string) (*cobra.Command, *Options) {
	cmd := &cobra.Command{
		Use:   "run [OPTIONS] SERVICE [COMMAND] [ARG...]",
		Short: short,
		Args:  cli.RequiresMinArgs(1),
	}
	o, flags := &Options{env: opts.NewListOpts(opts.ValidateEnv)}, cmd.Flags()
	flags.SetInterspersed(false)
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "no-TTY" { // Docker Compose's spelling
			name = "no-tty"
		}
		return pflag.NormalizedName(name)
	})
	flags.Var(&o.entrypoint, "entrypoint", "Replace the entrypoint")
	flags.VarP(&o.env, "env", "e", "Set a variable")
	flags.Uint64Var(&o.Request.Slot, "index", 0, "Slot of the replica whose data the command gets (default: the first)")
	flags.BoolVarP(&o.interactive, "interactive", "i", true, "Pass standard input to the command")
	flags.BoolVar(&o.Request.NoInit, "no-init", false, "Make the command the container's first process")
	flags.BoolVarP(&o.noTTY, "no-tty", "T", false, "Give the command no terminal")
	flags.StringVar(&o.Request.Node, "node", "", "Node to run on (default: one with the service's data or tasks)")
	flags.BoolVar(&o.remove, "rm", true, "Has no effect: the container is always removed")
	flags.BoolVarP(&o.tty, "tty", "t", true, "Give the command a terminal if satl runs in one")
	flags.StringVarP(&o.Request.User, "user", "u", "", "User of the command")
	flags.StringVarP(&o.Request.Dir, "workdir", "w", "", "Directory of the command")
	return cmd, o
}

// Run runs a command in a new container of the named service, and returns how it exited.
func (o *Options) Run(cmd *cobra.Command, docker command.Cli, name string, args []string) (oneoff.Exit, error) {
	if !o.remove {
		return oneoff.Exit{}, errors.New("--rm=false is not supported: the container is always removed")
	}
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	req := o.Request
	req.Command, req.Env, req.Entrypoint = args, o.env.GetSlice(), o.entrypoint.Value()
	if cmd.Flags().Changed("entrypoint") && len(req.Entrypoint) == 0 {
		req.Entrypoint = []string{""}
	}
	wantsTerminal := o.tty && !o.noTTY
	hasTerminal := docker.In().IsTerminal() && docker.Out().IsTerminal()
	if wantsTerminal && hasTerminal {
		req.Terminal = new(terminalSize(docker))
	}
	conn, err := upgrade(cmd.Context(), docker, apiclient.ObjectPath("services", name, "/run"), req)
	if err != nil {
		return oneoff.Exit{}, cmp.Or(context.Cause(cmd.Context()), err)
	}
	defer conn.Close()
	return attachOneOff(cmd.Context(), docker, oneoff.NewClient(conn), o.interactive, req.Terminal)
}

// upgrade starts a one-off command, and returns its connection.
func upgrade(ctx context.Context, docker command.Cli, path string, req oneoff.Request) (io.ReadWriteCloser, error) {
	resp, err := apiclient.Request(ctx, docker, http.MethodPost, path, apiclient.Upgrading{Request: req})
	if err != nil {
		return nil, err
	}
	conn, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		resp.Body.Close()
		return nil, fmt.Errorf("the connection to satld was not upgraded: %s", resp.Status)
	}
	return conn, nil
}

// Status returns the error that makes satl exit as a one-off command did.
func Status(ended oneoff.Exit, err error) error {
	switch {
	case errors.As(err, new(exit.SignalError)):
		return err
	case err != nil:
		return cli.StatusError{StatusCode: oneoff.CodeFailed, Status: err.Error()}
	case ended.Code != 0:
		return cli.StatusError{StatusCode: ended.Code, Status: ended.Error}
	}
	return nil
}
