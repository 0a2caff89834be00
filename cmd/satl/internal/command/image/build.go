// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	buildflags "github.com/moby/buildkit/cmd/buildctl/build"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	buildrequest "satld/build/request"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/imagebuild"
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
		c := cmdtree.Find(root, path)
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
	from, err := imagebuild.FindContext(strings.Join(args, ""), b.text("file"), b.docker.In())
	if err != nil {
		return err
	}
	defer from.Close()
	secrets, err := buildflags.ParseSecret(b.secrets)
	if err != nil {
		return fmt.Errorf("--secret: %w", err)
	}
	s := imagebuild.Session{Secrets: secrets, SSH: b.ssh, Outputs: b.outputs, Progress: b.progress, Quiet: b.isSet("quiet")}
	id, err := s.Build(cmd.Context(), b.docker, o, from)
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
		if err := cmdtree.RunOther(cmd, cmdtree.Find(cmd.Root(), "push"), []string{name}); err != nil {
			return fmt.Errorf("pushing %s: %w", name, err)
		}
	}
	return nil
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
	if o.Network, err = imagebuild.Network(b.text("network")); err != nil {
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
