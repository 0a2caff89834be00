// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/exit"
)

// hintTimeout limits the wait for a daemon, after the command has failed.
const hintTimeout = 5 * time.Second

// hint returns the next step after the error of a command, or "". It has none if the daemon cannot tell: the
// command has its own error.
type hint func(ctx context.Context, args []string, err error) string

// addHints makes commands follow the errors of common mistakes with a next step.
func addHints(root *cobra.Command, docker command.Cli) {
	add := func(h hint, paths ...string) {
		for _, path := range paths {
			cmdtree.OnError(cmdtree.Find(root, path), func(cmd *cobra.Command, args []string, err error) error {
				if exit.ErrorText(err) == "" {
					return err
				}
				ctx, cancel := context.WithTimeout(cmd.Context(), hintTimeout)
				defer cancel()
				return withHint(err, h(ctx, args, err))
			})
		}
	}
	add(usersHint(docker, imageUse), "rmi", "image rm")
	add(usersHint(docker, volumeUse), "volume rm")
	add(usersHint(docker, networkUse), "network rm")
	add(fullNameHint(docker, volumeNames), "volume rm", "volume inspect")
	add(ofFirst(fullNameHint(docker, volumeNames)), "volume update", "volume export", "volume move", "volume clone",
		"volume rollback", "volume snapshot", "volume snapshots", "volume rm-snapshot")
	add(fullNameHint(docker, networkNames), "network rm", "network inspect")
	add(ofFirst(fullNameHint(docker, networkNames)), "network connect", "network disconnect")
}

// withHint adds a line to an error, which keeps its exit status.
func withHint(err error, line string) error {
	if err == nil || line == "" {
		return err
	}
	return fmt.Errorf("%w\n%s", err, line)
}

// ofFirst limits a hint to the first argument, without the snapshot that it may name.
func ofFirst(h hint) hint {
	return func(ctx context.Context, args []string, err error) string {
		name, _, _ := strings.Cut(args[0], "@")
		return h(ctx, []string{name}, err)
	}
}
