// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/buildkit/client"
	buildflags "github.com/moby/buildkit/cmd/buildctl/build"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth/authprovider"
	"github.com/moby/buildkit/session/sshforward/sshprovider"
	"github.com/moby/buildkit/util/progress/progressui"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	buildrequest "satld/build/request"
)

// buildCommand has the flags of `satl build` that docker's own command lacks: those of buildx and of SatL.
type buildCommand struct {
	docker *command.DockerCli
	flags  *pflag.FlagSet // docker's, and these

	secrets, ssh, outputs []string
	progress, pkgABI      string
	push                  bool
	login                 loginFlags
}

// extendBuild makes `satl build` build in a session, as buildx does: the daemon asks for the files that changed,
// for secrets and for credentials.
func extendBuild(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"build", "image build"} {
		c := find(root, path)
		b := &buildCommand{docker: docker, flags: c.Flags()}
		f := b.flags
		f.Var(opts.NewListOptsRef(&b.secrets, nil), "secret", `Secret for RUN --mount=type=secret ("id=mysecret[,src=/local/secret]")`)
		f.Var(opts.NewListOptsRef(&b.ssh, nil), "ssh", `SSH agent socket or keys for RUN --mount=type=ssh ("default|<id>[=<socket>|<key>[,<key>]]")`)
		f.VarP(opts.NewListOptsRef(&b.outputs, nil), "output", "o", `Output instead of an image ("DIR" or "type=local|tar,dest=PATH")`)
		f.StringVar(&b.progress, "progress", "auto", `Type of progress output ("auto", "plain", "tty", "rawjson", "quiet")`)
		f.StringVar(&b.pkgABI, "pkg-abi", "", `ABI of the packages that PKG installs, such as FreeBSD:15:amd64 (default: that of the image)`)
		f.BoolVar(&b.push, "push", false, "Push the image to its registry after the build")
		b.login.add(f)
		addStoreFlags(f)
		f.Lookup("file").Usage = `Name of the build file (default: the first of Satlfile, Dockerfile and Containerfile in PATH)`
		for _, name := range []string{"compress", "rm", "force-rm", "disable-content-trust"} {
			f.Lookup(name).Hidden = true // without effect
		}
		for _, name := range []string{"isolation", "security-opt", "squash"} {
			f.Lookup(name).Hidden = true // refused
		}
		c.Use, c.Short, c.Args, c.RunE = "build [OPTIONS] [PATH | URL | -]", "Build an image from a Satlfile or Dockerfile", cli.RequiresMaxArgs(1), b.run
		c.Long = c.Short + ". Without PATH, the context is the directory of the build file."
	}
}

func (b *buildCommand) run(cmd *cobra.Command, args []string) error {
	for _, name := range []string{"isolation", "security-opt", "squash"} {
		if b.flags.Changed(name) {
			return fmt.Errorf("satl: builds do not support --%s", name)
		}
	}
	warnOfStoreFlags(b.flags, b.docker.Err())
	o, err := b.options()
	if err != nil {
		return err
	}
	if b.push && len(o.Tags) == 0 {
		return errors.New("satl: --push needs the name of the image (--tag)")
	}
	if b.login.stdin && (slices.Contains(args, "-") || b.text("file") == "-") {
		return errors.New("satl: --password-stdin and the context or build file both need standard input")
	}
	if err := b.login.apply(b.docker, o.Tags...); err != nil {
		return err
	}
	from, err := findContext(strings.Join(args, ""), b.text("file"), b.docker.In())
	if err != nil {
		return err
	}
	defer from.close()
	secrets, err := buildflags.ParseSecret(b.secrets)
	if err != nil {
		return fmt.Errorf("--secret: %w", err)
	}
	s := buildSession{secrets: secrets, ssh: b.ssh, outputs: b.outputs, progress: b.progress, quiet: b.isSet("quiet")}
	id, err := s.build(cmd.Context(), b.docker, o, from)
	if err != nil {
		return err
	}
	if id == "" { // the result is no image
		return nil
	}
	if file := b.text("iidfile"); file != "" {
		if err := os.WriteFile(file, []byte(id), 0o666); err != nil {
			return fmt.Errorf("writing image ID: %w", err)
		}
	}
	if b.isSet("quiet") {
		fmt.Fprintln(b.docker.Out(), id)
	}
	if !b.push {
		return nil
	}
	if b.isSet("quiet") { // the output is only the ID
		if err := command.WithOutputStream(io.Discard)(b.docker); err != nil {
			return err
		}
	}
	for _, name := range o.Tags {
		if err := runOther(cmd, find(cmd.Root(), "push"), []string{name}); err != nil {
			return fmt.Errorf("pushing %s: %w", name, err)
		}
	}
	return nil
}

// buildSession is the client's side of one build.
type buildSession struct {
	secrets      session.Attachable
	ssh, outputs []string
	progress     string
	quiet        bool
}

// build lets the daemon build, and returns the image's ID.
func (b buildSession) build(ctx context.Context, docker command.Cli, o buildrequest.Options, from *buildContext) (id string, err error) {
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
	mode := progressui.DisplayMode(b.progress)
	if b.quiet {
		mode = progressui.QuietMode
	}
	var out io.Writer = os.Stderr // the display needs the terminal itself
	if !docker.Err().IsTerminal() {
		out = docker.Err()
	}
	return buildrequest.Solve(ctx, c, solve, out, mode)
}

// attachments returns the secrets and SSH keys that steps may use.
func (b buildSession) attachments() (list []session.Attachable, err error) {
	list = append(list, b.secrets)
	agents, err := buildflags.ParseSSH(b.ssh)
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
func (b buildSession) exports(names []string) ([]client.ExportEntry, error) {
	if len(b.outputs) == 0 {
		return buildrequest.Image(names), nil
	}
	outputs := slices.Clone(b.outputs)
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

// buildNetwork returns a network as the options of a build name it.
func buildNetwork(name string) (string, error) {
	switch name {
	case "default", "bridge":
		return "", nil
	case "", "none", "host":
		return name, nil
	}
	return "", fmt.Errorf("builds do not support the network %s: use default, host or none", name)
}

// options returns the values of docker's flags.
func (b *buildCommand) options() (o buildrequest.Options, err error) {
	o = buildrequest.Options{
		Target: b.text("target"), Platform: b.text("platform"), Tags: b.list("tag"), NoCache: b.isSet("no-cache"), Pull: b.isSet("pull"),
		Args:   opts.ConvertKVStringsToMapWithNil(b.list("build-arg")),
		Labels: opts.ConvertKVStringsToMap(b.list("label")), ExtraHosts: b.list("add-host"),
		ShmSize: b.flags.Lookup("shm-size").Value.(*opts.MemBytes).Value(), Ulimits: b.flags.Lookup("ulimit").Value.(*opts.UlimitOpt).GetList(),
		CgroupParent: b.text("cgroup-parent"),
	}
	if b.pkgABI != "" {
		o.Args["PKG_ABI"] = &b.pkgABI
	}
	if o.Network, err = buildNetwork(b.text("network")); err != nil {
		return o, fmt.Errorf("satl: %w", err)
	}
	l := &o.Limits
	l.MemoryBytes, l.MemorySwap = b.flags.Lookup("memory").Value.(*opts.MemBytes).Value(), b.flags.Lookup("memory-swap").Value.(*opts.MemSwapBytes).Value()
	l.CPUs, l.MemoryNodes = b.text("cpuset-cpus"), b.text("cpuset-mems")
	shares, err1 := b.flags.GetInt64("cpu-shares")
	period, err2 := b.flags.GetInt64("cpu-period")
	quota, err3 := b.flags.GetInt64("cpu-quota")
	cache, err4 := b.flags.GetStringSlice("cache-from")
	l.CPUShares, l.CPUPeriod, l.CPUQuota, o.CacheFrom = uint64(shares), uint64(period), quota, cache
	return o, cmp.Or(err1, err2, err3, err4)
}

func (b *buildCommand) text(flag string) string { return b.flags.Lookup(flag).Value.String() }
func (b *buildCommand) isSet(flag string) bool  { return b.text(flag) == "true" }
func (b *buildCommand) list(flag string) []string {
	return b.flags.Lookup(flag).Value.(*opts.ListOpts).GetSlice()
}
