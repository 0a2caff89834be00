// SPDX-License-Identifier: BSD-2-Clause

package connection

import (
	"os"
	"runtime"
	"strings"

	"github.com/docker/cli/cli/command"
	cliflags "github.com/docker/cli/cli/flags"
)

// Hint returns what to add to the text of an error: how to start a local daemon that does not answer, and what has
// chosen its address. It returns "" unless the connection has failed.
func Hint(docker *command.DockerCli, options cliflags.ClientOptions, failure string) string {
	silent := strings.Contains(failure, "Cannot connect to satld")
	if !silent && !strings.Contains(failure, "permission denied while trying to connect") && !strings.HasPrefix(failure, "Cannot reach satld") {
		return ""
	}
	var lines []string
	if silent && strings.HasPrefix(docker.DockerEndpoint().Host, "unix://") {
		_, err := os.Stat("/run/systemd/system")
		lines = append(lines, startHint(runtime.GOOS, err == nil))
	}
	lines = append(lines, origin(docker.CurrentContext(), options))
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

func startHint(system string, hasSystemd bool) string {
	switch {
	case system == "freebsd":
		return "Start it as root with `service satld start`, after `sysrc satld_enable=YES`."
	case hasSystemd:
		return "Start it as root with `systemctl start satld`."
	case system == "linux":
		return "Start it as root with `satld`."
	}
	return ""
}

// origin says what has chosen the address, unless that is the command line or nothing.
func origin(context string, options cliflags.ClientOptions) string {
	switch {
	case len(options.Hosts) > 0 || options.Context != "":
		return ""
	case context != command.DefaultContextName && os.Getenv(EnvContext) != "":
		return "The address comes from context " + context + ", which " + EnvContext + " names."
	case context != command.DefaultContextName:
		return "The address comes from context " + context + ": `satl context use default` returns to this machine."
	}
	for _, name := range []string{EnvHost, EnvDockerHost} {
		if host := os.Getenv(name); host != "" {
			return "The address comes from the variable " + name + "."
		}
	}
	return ""
}
