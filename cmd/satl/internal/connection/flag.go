// SPDX-License-Identifier: BSD-2-Clause

package connection

import (
	"strings"

	"github.com/docker/cli/cli/command"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
)

// AddHostFlag accepts --host after the command too. It returns a function that connects to the daemon that
// was named there.
func AddHostFlag(root *cobra.Command, docker *command.DockerCli, options *cliflags.ClientOptions) (reconnect func() error) {
	var after string
	root.PersistentFlags().StringVar(&after, "host", "", "Daemon socket to connect to")
	_ = root.PersistentFlags().MarkHidden("host") // the help of satl itself has it
	own := cmdtree.Find(root, "service create").Flags().Lookup("host")
	own.Value = hostOrDaemon{own.Value, &after}
	return func() error {
		if after == "" {
			return nil
		}
		options.Hosts = []string{after}
		return Connect(docker, *options, root.Flags())
	}
}

// hostOrDaemon is the value of --host in `service create`: a line of /etc/hosts as in docker, unless it is a URL or
// the path of a socket.
type hostOrDaemon struct {
	pflag.Value
	daemon *string
}

// Set implements pflag.Value.
func (h hostOrDaemon) Set(value string) error {
	if strings.Contains(value, "://") || strings.HasPrefix(value, "/") {
		*h.daemon = value
		return nil
	}
	return h.Value.Set(value)
}
