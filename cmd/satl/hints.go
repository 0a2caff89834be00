// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/exit"
	"satld/internal/model/remedy"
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
	add(stdinHint("secret"), "secret create")
	add(stdinHint("config"), "config create")
	add(func(_ context.Context, args []string, _ error) string { return scaleHint(args) }, "service scale")
	scale := cmdtree.Find(root, "service scale")
	check := scale.Args
	scale.Args = func(cmd *cobra.Command, args []string) error { return withHint(check(cmd, args), scaleHint(args)) }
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

// stdinHint is for a value in the place of a file. It does not repeat the value, which may be a password.
func stdinHint(kind string) hint {
	return func(_ context.Context, args []string, _ error) string {
		if len(args) < 2 || args[1] == "-" {
			return ""
		}
		if _, err := os.Stat(args[1]); err == nil || os.IsPermission(err) {
			return ""
		}
		return "The last argument names a file. Pass a value on standard input: `printf %s 'VALUE' | " + remedy.Command(kind, "create", args[0], "-")[1:]
	}
}

// scaleHint shows the right form of the first argument that is not SERVICE=NUMBER.
func scaleHint(args []string) string {
	isNumber := func(text string) bool {
		_, err := strconv.ParseUint(text, 10, 64)
		return err == nil
	}
	for i, arg := range args {
		name, count, _ := strings.Cut(arg, "=")
		if name == "" || isNumber(count) {
			continue
		}
		count = "NUMBER"
		if i+1 < len(args) && isNumber(args[i+1]) {
			count = args[i+1]
		} else if isNumber(name) {
			name, count = "SERVICE", name
		}
		return "Join the service and its number of replicas with an equals sign: " + remedy.Command("service", "scale", name+"="+count)
	}
	return ""
}
