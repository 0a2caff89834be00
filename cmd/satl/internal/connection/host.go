// SPDX-License-Identifier: BSD-2-Clause

// Package connection selects the daemon from flags, the environment and contexts, and connects to it.
package connection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/connhelper/commandconn"
	"github.com/docker/cli/cli/connhelper/ssh"
	endpoint "github.com/docker/cli/cli/context/docker"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/output"
)

// Environment variables that select the daemon, in this order, unless a flag does.
const (
	EnvHost       = "SATL_HOST"
	EnvContext    = "SATL_CONTEXT"
	EnvDockerHost = "DOCKER_HOST"
)

// DefaultHost is where satld listens by default.
const DefaultHost = "unix:///var/run/satl.sock"

// ignoredEnv lists docker's environment variables that would make a command connect to
// another daemon, or enable features that satl does not have. satl does use DOCKER_CONFIG
// and DOCKER_AUTH_CONFIG, which hold registry logins.
var ignoredEnv = []string{
	"DOCKER_CONTEXT",
	"DOCKER_CONTENT_TRUST", "DOCKER_CONTENT_TRUST_SERVER",
	"DOCKER_CUSTOM_HEADERS", "DOCKER_BUILDKIT",
	"DOCKER_CLI_HOOKS", "DOCKER_CLI_HINTS", "DOCKER_HIDE_LEGACY_COMMANDS",
	"DOCKER_CLI_OTEL_EXPORTER_OTLP_ENDPOINT",
}

// UnsetIgnored removes the ignored variables from the environment with unset.
func UnsetIgnored(unset func(string) error) {
	for _, name := range ignoredEnv {
		_ = unset(name) // fails for invalid names only
	}
}

// Connect selects the daemon that the global flags, the environment or `satl context use` name.
func Connect(docker *command.DockerCli, options cliflags.ClientOptions, flags *pflag.FlagSet) error {
	if options.Context != "" && len(options.Hosts) > 0 {
		return errors.New("satl: use either -H or --context")
	}
	fromEnv := cmp.Or(os.Getenv(EnvHost), os.Getenv(EnvDockerHost))
	host, err := resolveHost(options.Hosts, fromEnv)
	if err != nil {
		return err
	}
	name := options.Context
	if len(options.Hosts) == 0 && os.Getenv(EnvHost) == "" {
		name = cmp.Or(name, os.Getenv(EnvContext))
	}
	named := name != "" || len(options.Hosts) > 0 || fromEnv != ""
	if !strings.HasPrefix(host, "tcp://") { // docker's variables are meant for another daemon
		options.TLS, options.TLSVerify = false, false
	}
	options.SetDefaultOptions(flags)
	// The default context is made of the options when it is needed, so they get the host afterwards.
	use := func(name string) error {
		options.Context, options.Hosts = cmp.Or(name, command.DefaultContextName), nil
		defer func() { options.Hosts = []string{host} }()
		return docker.Initialize(&options)
	}
	if err := use(name); err != nil {
		return err
	}
	if saved, _ := docker.ConfigFile().PluginConfig("satl", "context"); saved != "" && !named {
		return use(saved)
	}
	return nil
}

// resolveHost returns the address of the daemon from the flag, the environment or
// the default, in this order. An absolute path names a unix socket.
func resolveHost(flag []string, env string) (string, error) {
	host := cmp.Or(env, DefaultHost)
	if len(flag) > 0 {
		host = flag[0]
	}
	switch {
	case host == "":
		return "", errors.New("satl: -H is empty: pass an address such as unix:///var/run/satl.sock, or omit it")
	case filepath.IsAbs(host):
		return "unix://" + host, nil
	case !strings.Contains(host, "://"):
		return "", fmt.Errorf("satl: invalid host %q: use an absolute path, unix://, ssh:// or tcp://", host)
	}
	return host, nil
}

// DialOverSSH makes the client run satl on the host of an ssh:// address. docker's own would run docker
// there, which may lead to dockerd.
func DialOverSSH(docker *command.DockerCli, userAgent string) error {
	meta, err := docker.ContextStore().GetMetadata(docker.CurrentContext())
	if err != nil {
		return nil //nolint:nilerr // commands that need the daemon report it, and `satl context` must still work
	}
	at, err := endpoint.EndpointFromContext(meta)
	if err != nil || !strings.HasPrefix(at.Host, "ssh://") {
		return err
	}
	spec, err := ssh.ParseURL(at.Host)
	if err != nil {
		return fmt.Errorf("satl: %w", err)
	}
	remote := []string{"satl", "system", "dial-stdio"}
	if strings.Trim(spec.Path, "/") != "" {
		remote = append(remote, "--host=unix://"+spec.Path)
	}
	args, err := spec.Command([]string{"-T", "-o", "ConnectTimeout=30"}, remote...)
	if err != nil {
		return fmt.Errorf("satl: %w", err)
	}
	c, err := client.NewClientWithOpts(
		client.WithHost((&url.URL{Scheme: "http", Host: net.JoinHostPort(spec.Host, cmp.Or(spec.Port, "22"))}).String()), // for messages
		client.WithDialContext(func(ctx context.Context, _, _ string) (net.Conn, error) { return commandconn.New(ctx, "ssh", args...) }),
		client.WithUserAgent(userAgent), client.WithVersionFromEnv(), client.WithAPIVersionNegotiation(),
	)
	if err != nil {
		return err
	}
	return docker.Apply(command.WithAPIClient(c))
}

// NewContextUse replaces docker's command. satl shares the contexts with docker, but not the current one,
// which usually leads to dockerd.
func NewContextUse(docker command.Cli, complete cobra.CompletionFunc) *cobra.Command {
	return &cobra.Command{
		Use: "use CONTEXT", Short: "Set the context that satl uses", Args: cli.ExactArgs(1), ValidArgsFunction: complete,
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := docker.ContextStore().GetMetadata(args[0]); err != nil {
				return err
			}
			docker.ConfigFile().SetPluginConfig("satl", "context", args[0])
			if err := docker.ConfigFile().Save(); err != nil {
				return err
			}
			for _, name := range []string{EnvHost, EnvContext, EnvDockerHost} {
				if os.Getenv(name) != "" {
					output.PrintLine(docker.Err(), "WARNING: %s is set, and overrides the context", name)
				}
			}
			_, err := fmt.Fprintln(docker.Out(), args[0])
			return err
		},
	}
}
