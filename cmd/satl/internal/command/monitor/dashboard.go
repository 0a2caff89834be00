// SPDX-License-Identifier: BSD-2-Clause

package monitor

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"path"
	"strconv"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/apiclient"
	"satld/dashboard"
)

// newDashboard returns `satl dashboard`.
func newDashboard(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dashboard [OPTIONS]",
		Short: "Serve the dashboard to a browser on this machine",
		Long: "Serve the dashboard to a browser on this machine, until interrupted.\n\n" +
			"It reads through satl's connection to a manager, so the daemon needs no open port. " +
			"The address has a random token, without which other users of this machine get nothing.",
		Args: cli.NoArgs,
	}
	port := cmd.Flags().Uint16P("port", "p", 0, "Port on 127.0.0.1 (default: a free one)")
	file := cmd.Flags().String("password-file", "", "File with a password to ask for, instead of a token in the address")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		cfg := dashboard.Config{API: func(ctx context.Context, path string, body, out any) error {
			if body != nil {
				return apiclient.CallAPI(ctx, docker, http.MethodPost, path, body, out)
			}
			return apiclient.CallAPI(ctx, docker, http.MethodGet, path, nil, out)
		}}
		if cmd.Flags().Changed("password-file") {
			if cfg.Password, err = dashboard.ReadPassword(*file); err != nil {
				return fmt.Errorf("read the password from %q: %w", *file, err)
			}
		} else {
			cfg.Token = rand.Text()
		}
		ctx := cmd.Context()
		if err := apiclient.Call(ctx, docker, http.MethodGet, "/status", nil, nil); err != nil {
			return err
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(int(*port)))
		if err != nil {
			return err
		}
		fmt.Fprintf(docker.Out(), "http://%s/\n", path.Join(l.Addr().String(), cfg.Token))
		fmt.Fprintln(docker.Err(), "Open this address in a browser. Press Ctrl-C to stop.")
		server := &http.Server{Handler: dashboard.New(cfg), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute}
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(l); ctx.Err() == nil {
			return fmt.Errorf("serve the dashboard: %w", err)
		}
		return nil
	}
	return cmd
}
