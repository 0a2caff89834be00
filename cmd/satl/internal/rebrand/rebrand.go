// SPDX-License-Identifier: BSD-2-Clause

// Package rebrand makes docker's help, hints and errors name satl.
package rebrand

import (
	"regexp"
	"runtime"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/output"
)

var (
	// commandLine matches docker as the program's name at the start of a command
	// line, but not in a URL, a path or another word.
	commandLine = regexp.MustCompile(`(^|[\s"'(,$])docker ([a-z])`)
	notRunning  = regexp.MustCompile(`Cannot connect to the Docker daemon at (\S+)\. Is the docker daemon running\?`)
	// These match the errors of `system dial-stdio`, and of a client that has run it over ssh. Docker's client would
	// replace a text with "dial unix" by "Is it running?".
	stdioDenied = regexp.MustCompile(`failed to open the raw stream connection: dial unix (.*): connect: permission denied`)
	stdioFailed = regexp.MustCompile(`failed to open the raw stream connection: dial unix (.*): connect: .*`)
	sshFailed   = regexp.MustCompile(`^.*command \[ssh .* is installed on the remote host: stderr=`)

	helpReplacer = strings.NewReplacer(
		"Manage Docker", "Manage satld",
		"Docker endpoint", "Endpoint",
		"the docker endpoint", "the endpoint",
		"Show docker disk usage", "Show disk usage",
		"Show the Docker version information", "Show version information",
		"low-level information on Docker objects", "low-level information on objects",
		"the Docker host's", "the host's",
		" Docker images", " images",
	)
	errorReplacer = strings.NewReplacer(
		"Cannot connect to the Docker daemon.", "Cannot connect to satld.",
		"Is the docker daemon running on this host?", "Is it running on this host?",
		"the Docker daemon socket", "satld's socket",
		"the docker API", "satld's API",
	)
)

// rebrandCommandLines replaces docker with satl in command lines. Each start passes it the help of all flags,
// so it spares most texts the regular expression.
func rebrandCommandLines(text string) string {
	if !strings.Contains(text, "docker ") {
		return text
	}
	return commandLine.ReplaceAllString(text, "${1}satl $2")
}

// Help replaces docker with satl in a command's help.
func Help(c *cobra.Command) {
	c.Short, c.Long = helpReplacer.Replace(c.Short), helpReplacer.Replace(c.Long)
	for _, text := range []*string{&c.Use, &c.Long, &c.Example} {
		*text = rebrandCommandLines(*text)
	}
	if aliases, ok := c.Annotations["aliases"]; ok {
		c.Annotations["aliases"] = rebrandCommandLines(aliases)
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		f.Usage = rebrandCommandLines(helpReplacer.Replace(f.Usage))
		if f.Value.Type() == "bool" { // without the method IsBoolFlag, pflag's help adds no "[=true|false]"
			f.Value = struct{ pflag.Value }{f.Value}
		}
	})
}

// hintCommands are commands that print a command line for the user to run.
var hintCommands = []string{"swarm init", "swarm join-token"}

// Hints makes hintCommands print command lines of satl. With docker, they would
// connect to another daemon.
func Hints(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range hintCommands {
		cmdtree.RunBefore(cmdtree.Find(root, path), func(*cobra.Command, []string) error {
			return docker.Apply(command.WithOutputStream(output.Editor{To: docker.Out(), Edit: rebrandCommandLines}))
		})
	}
}

// Error replaces docker with satl and satld in an error of docker's commands.
func Error(message string) string {
	if rest, ok := strings.CutPrefix(message, "docker: "); ok {
		message = "satl: " + rest
	}
	message = notRunning.ReplaceAllString(message, "Cannot connect to satld at $1. Is it running?"+remoteHint(runtime.GOOS))
	if sshFailed.MatchString(message) {
		return strings.TrimSpace(sshFailed.ReplaceAllString(message, "Cannot reach satld over ssh: "))
	}
	message = stdioDenied.ReplaceAllString(message, "permission denied while trying to connect to satld's socket at $1")
	message = stdioFailed.ReplaceAllString(message, "Cannot connect to satld at $1. Is it running?")
	message = errorReplacer.Replace(rebrandCommandLines(message))
	if strings.Contains(message, "permission denied while trying to connect") {
		message += "\nRun satl as root, or as a member of the group that satld's --socket-group names."
	}
	return message
}

// remoteHint returns what to add to a failed connection on a system that satld does not run on.
func remoteHint(system string) string {
	if system == "linux" || system == "freebsd" {
		return ""
	}
	return " satld runs on FreeBSD and Linux: name its machine with -H ssh://USER@HOST, " + connection.EnvHost + " or `satl context use`."
}
