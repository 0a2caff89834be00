// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config/types"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
)

// loginFlags are SatL's credentials for one command. Nothing stores them.
type loginFlags struct {
	username string
	stdin    bool
}

func (l *loginFlags) add(f *pflag.FlagSet) {
	f.StringVarP(&l.username, "username", "u", "", "Username for the registry (with --password-stdin)")
	f.BoolVar(&l.stdin, "password-stdin", false, "Read the password for the registry from standard input")
}

// apply uses the credentials for the registries of images until satl ends.
func (l *loginFlags) apply(docker *command.DockerCli, images ...string) error {
	if (l.username == "") == l.stdin {
		return errors.New("satl: --username and --password-stdin need each other")
	}
	if !l.stdin {
		return nil
	}
	password, err := io.ReadAll(docker.In())
	if err != nil {
		return fmt.Errorf("reading password: %w", err)
	}
	config := docker.ConfigFile()
	if config.CredentialHelpers == nil {
		config.CredentialHelpers = map[string]string{}
	}
	for _, name := range images {
		ref, err := reference.ParseNormalizedNamed(name)
		if err != nil {
			return err
		}
		host := reference.Domain(ref)
		if host == "docker.io" {
			host = "https://index.docker.io/v1/" // as docker calls it there
		}
		config.AuthConfigs[host] = types.AuthConfig{ServerAddress: host, Username: l.username, Password: strings.TrimRight(string(password), "\r\n")}
		config.CredentialHelpers[host] = "" // not those in the user's store
	}
	return nil
}

// SatL's own places for images and for its build cache. Its scripts may name them.
var stores = map[string]string{"store": "/var/db/satl/images", "cache-dir": "/var/db/satl/build-cache"}

// addStoreFlags accepts SatL's flags for its stores, which satld manages itself.
func addStoreFlags(f *pflag.FlagSet) {
	for name, value := range stores {
		f.String(name, value, "")
		f.Lookup(name).Hidden = true
	}
}

// warnOfStoreFlags prints a warning if a flag names another place than the daemon's.
func warnOfStoreFlags(f *pflag.FlagSet, stderr io.Writer) {
	for name, value := range stores {
		if f.Lookup(name).Value.String() != value {
			output.PrintLine(stderr, "WARNING: --%s has no effect: the daemon keeps images and its build cache in its state directory", name)
		}
	}
}

// extendPush adds SatL's flags to `satl push`.
func extendPush(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"push", "image push"} {
		c, l := cmdtree.Find(root, path), &loginFlags{}
		l.add(c.Flags())
		addStoreFlags(c.Flags())
		cmdtree.RunBefore(c, func(cmd *cobra.Command, args []string) error {
			warnOfStoreFlags(cmd.Flags(), docker.Err())
			return l.apply(docker, args[0])
		})
	}
}
