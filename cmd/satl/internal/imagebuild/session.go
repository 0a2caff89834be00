// SPDX-License-Identifier: BSD-2-Clause

// Package imagebuild runs the client's side of image builds, for `satl build` and Compose projects.
package imagebuild

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/moby/buildkit/client"
	buildflags "github.com/moby/buildkit/cmd/buildctl/build"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth/authprovider"
	"github.com/moby/buildkit/session/sshforward/sshprovider"
	"github.com/moby/buildkit/util/progress/progressui"

	buildrequest "satld/build/request"
)

// Session is the client's side of one build.
type Session struct {
	Secrets      session.Attachable
	SSH, Outputs []string
	Progress     string
	Quiet        bool
}

// Build lets the daemon build, and returns the image's ID.
func (b Session) Build(ctx context.Context, docker command.Cli, o buildrequest.Options, from *Context) (id string, err error) {
	o.Remote, o.Dockerfile = from.remote, from.file
	o.Args = docker.ConfigFile().ParseProxyConfig(docker.Client().DaemonHost(), o.Args)
	solve := client.SolveOpt{
		LocalMounts: from.dirs, SharedKey: from.key, AllowedEntitlements: o.Entitlements(),
		Session: append(from.upload, authprovider.NewDockerAuthProvider(authprovider.DockerAuthProviderConfig{AuthConfigProvider: authprovider.LoadAuthConfig(docker.ConfigFile())})),
	}
	if solve.FrontendAttrs, err = o.Attrs(); err != nil {
		return "", err
	}
	if solve.Exports, err = b.exports(o.Tags); err != nil {
		return "", err
	}
	attach, err := b.attachments()
	if err != nil {
		return "", err
	}
	solve.Session = append(solve.Session, attach...)
	if _, err := docker.Client().Ping(ctx); err != nil { // with a better message than Connect
		return "", err
	}
	c, err := buildrequest.Connect(ctx, docker.Client())
	if err != nil {
		return "", err
	}
	defer c.Close()
	mode := progressui.DisplayMode(b.Progress)
	if b.Quiet {
		mode = progressui.QuietMode
	}
	var out io.Writer = os.Stderr // the display needs the terminal itself
	if !docker.Err().IsTerminal() {
		out = docker.Err()
	}
	id, err = buildrequest.Solve(ctx, c, solve, out, mode)
	from.help.Images = docker.Client()
	return id, from.help.Explain(ctx, err)
}

// attachments returns the secrets and SSH keys that steps may use.
func (b Session) attachments() (list []session.Attachable, err error) {
	list = append(list, b.Secrets)
	agents, err := buildflags.ParseSSH(b.SSH)
	if err == nil && len(agents) > 0 {
		var agent session.Attachable
		agent, err = sshprovider.NewSSHAgentProvider(agents)
		list = append(list, agent)
	}
	if err != nil {
		return nil, fmt.Errorf("--ssh: %w", err)
	}
	return list, nil
}

// exports returns where the result goes.
func (b Session) exports(names []string) ([]client.ExportEntry, error) {
	if len(b.Outputs) == 0 {
		return buildrequest.Image(names), nil
	}
	outputs := slices.Clone(b.Outputs)
	for i, o := range outputs {
		switch {
		case o == "-":
			outputs[i] = "type=tar"
		case !strings.Contains(o, "="):
			outputs[i] = "type=local,dest=" + o
		}
	}
	entries, err := buildflags.ParseOutput(outputs)
	if err != nil {
		return nil, fmt.Errorf("--output: %w", err)
	}
	return entries, nil
}

// Network returns a network as the options of a build name it.
func Network(name string) (string, error) {
	switch name {
	case "default", "bridge":
		return "", nil
	case "", "none", "host":
		return name, nil
	}
	return "", fmt.Errorf("builds do not support the network %s: use default, host or none", name)
}
