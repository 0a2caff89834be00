// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/docker/docker/client"
	"github.com/gofrs/flock"
	"github.com/spf13/cobra"

	"satld/cmd/satl/importer"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/output"
)

// importKinds are the kinds of objects that --skip accepts. Services are chosen by name.
var importKinds = []importer.Kind{importer.Config, importer.Secret, importer.Network, importer.Volume, importer.Image}

// extendImport lets docker's `import`, which creates an image from an archive, also import services from another
// daemon: with --from.
func extendImport(root *cobra.Command, docker command.Cli) {
	c := cmdtree.Find(root, "import")
	image := c.RunE
	c.Use = "import --from SOURCE [OPTIONS] [SERVICE|STACK|PROJECT...]\n  satl import [OPTIONS] FILE|URL|- [REPOSITORY[:TAG]]"
	c.Short = "Import services from a Docker Swarm or SatL node, or an image from a tarball"
	c.Long = `Copy services from a Docker Swarm or SatL manager to satld, with the configs, secrets, networks, volumes and
images that they need. Without names, copy all services, configs, secrets and networks.

Of a Compose project, copy the named volumes, for 'satl compose up'. That source need not be a swarm.

Nothing that satld already has is changed, so an import can be repeated and continues where it was interrupted.
The exit code is 1 if something could not be imported.

Without --from, create an image from a tarball, as 'satl image import'.`
	c.Example = `  satl import --from unix:///var/run/docker.sock --dry-run
  satl import --from ssh://root@old.example.com --stop-source shop
  satl import --from unix:///var/run/docker.sock wiki`
	flags := c.Flags()
	from := flags.String("from", "", "Import services from this daemon: an address (unix://, tcp://, ssh://) or a Docker context")
	dryRun := flags.Bool("dry-run", false, "With --from, only show what would be imported and what will differ")
	skip := flags.StringSlice("skip", nil, "With --from, kinds of objects not to copy: config, secret, network, volume, image")
	i := &importer.Importer{}
	flags.BoolVar(&i.Options.StopSource, "stop-source", false, "With --from, stop each service on the source before it starts on satld")
	flags.BoolVar(&i.Options.Stopped, "stopped", false, "With --from, create services with 0 replicas")
	flags.BoolVar(&i.Options.AllVolumes, "all-volumes", false, "With --from, also copy named volumes that no service uses")
	flags.BoolVar(&i.SendAuth, "with-registry-auth", false, "With --from, send registry credentials to the nodes of satld")
	flags.StringVar(&i.Options.HelperImage, "helper-image", "", "With --from, image with sleep and cat that reads the secrets on the source (default: one of the services' images)")
	imageArgs := c.Args
	c.Args = func(cmd *cobra.Command, args []string) error {
		if *from != "" {
			return nil
		}
		return imageArgs(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range []string{"change", "message", "platform"} {
			if *from != "" && flags.Changed(name) {
				return fmt.Errorf("--%s is for images, and cannot be used with --from", name)
			}
		}
		if *from == "" {
			for _, name := range []string{"dry-run", "skip", "stop-source", "stopped", "all-volumes", "with-registry-auth", "helper-image"} {
				if flags.Changed(name) {
					return fmt.Errorf("--%s requires --from", name)
				}
			}
			return image(cmd, args)
		}
		for _, kind := range *skip {
			if !slices.Contains(importKinds, importer.Kind(kind)) {
				return fmt.Errorf("invalid --skip %s: use config, secret, network, volume or image", kind)
			}
			i.Options.Skip = append(i.Options.Skip, importer.Kind(kind))
		}
		source, err := connectSource(cmd.Context(), *from)
		if err != nil {
			return err
		}
		defer source.Close()
		i.Options.Names, i.Source, i.Target = args, source, docker.Client()
		i.Satld, i.Auth = deployment.NewDaemon(docker).Call, apiclient.SavedLogin(docker)
		i.Progress = func(text string) { fmt.Fprintln(docker.Out(), output.Printable(text)) }
		ctx := cmd.Context()
		if !*dryRun {
			unlock, err := lockImport(config.Dir())
			if err != nil {
				return err
			}
			defer unlock()
			if !signal.Ignored(syscall.SIGHUP) { // end like after Ctrl-C if the terminal is closed
				var stop func()
				ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
				defer stop()
			}
		}
		return runImport(ctx, docker, i, *dryRun)
	}
}

// lockImport makes sure that this user has no other import: one would start services on the source again
// whose volumes the other one copies.
func lockImport(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f := flock.New(filepath.Join(dir, "satl-import.lock"))
	if locked, err := f.TryLock(); err != nil {
		return nil, err
	} else if !locked {
		return nil, fmt.Errorf("another satl import is running (%s is locked: %w)", f.Path(), syscall.EWOULDBLOCK)
	}
	return func() { f.Close() }, nil
}

// connectSource returns a client of the daemon to import from: the address or the docker context that from names.
func connectSource(ctx context.Context, from string) (client.APIClient, error) {
	options := &cliflags.ClientOptions{Context: from}
	if strings.Contains(from, "://") || strings.HasPrefix(from, "/") {
		if strings.HasPrefix(from, "/") {
			from = "unix://" + from
		}
		options = &cliflags.ClientOptions{Hosts: []string{from}}
	}
	source, err := command.NewDockerCli(command.WithBaseContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := source.Initialize(options); err != nil {
		return nil, fmt.Errorf("--from %s: %w", from, err)
	}
	if options.Context != "" {
		if _, err := source.ContextStore().GetMetadata(from); err != nil {
			return nil, fmt.Errorf("--from %s is neither an address, such as unix:///var/run/docker.sock, nor a Docker context", from)
		}
	}
	if _, err := source.Client().Ping(ctx); err != nil {
		if client.IsErrConnectionFailed(err) { // the error would name satld
			return nil, fmt.Errorf("cannot connect to the daemon at %s (--from): is it running?", from)
		}
		return nil, fmt.Errorf("--from %s: %w", from, err)
	}
	return source.Client(), nil
}

// runImport plans an import, and performs it unless it is a dry run.
func runImport(ctx context.Context, docker command.Cli, i *importer.Importer, dryRun bool) error {
	steps, err := i.Plan(ctx)
	if err != nil {
		return err
	}
	if dryRun {
		if err := printSteps(docker.Out(), steps); err != nil {
			return err
		}
	} else if err := i.Run(ctx, steps); err != nil {
		return err
	}
	for _, s := range steps {
		for _, note := range s.Notes {
			output.PrintLine(docker.Err(), "%s %s: %s", fmt.Sprint(s.Kind), s.Name, strings.TrimPrefix(note, "service "+s.Name+": "))
		}
	}
	failed := 0
	for _, s := range steps {
		if s.Failed() {
			failed++
			output.PrintLine(docker.Err(), "%s %s: not imported: %s", fmt.Sprint(s.Kind), s.Name, s.Reason)
		}
	}
	if failed > 0 {
		return cli.StatusError{StatusCode: 1, Status: output.Plural(failed, "object") + " cannot be imported"}
	}
	return nil
}

// printSteps prints a plan as a table.
func printSteps(out io.Writer, steps []importer.Step) error {
	if len(steps) == 0 {
		return errors.New("the source has nothing to import")
	}
	table := output.NewTable("KIND", "NAME", "ACTION")
	for _, s := range steps {
		table.Add(string(s.Kind), output.Printable(s.Name), string(s.Action))
	}
	return table.Print(out, output.WrapLast(), output.Below("ACTION"))
}
