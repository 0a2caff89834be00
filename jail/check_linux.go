// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"os"
	"strings"

	"satld/internal/command"
	"satld/internal/finding"
	"satld/internal/platform"
	"satld/jail/cgroup"
)

const seccompTopic finding.Topic = "seccomp"

// checkSystem returns the findings of a host with the runtime at path. The first is about the runtime.
func checkSystem(ctx context.Context, path string) []finding.Finding {
	if platform.OS == "freebsd" {
		return checkJails(ctx, path)
	}
	out := linuxHost{runtime: checkRunc(ctx, path), driver: runc{host: hostFacts{noSeccomp: lacksSeccomp(ctx, path)}}}.findings()
	if self, err := os.Executable(); err != nil {
		out = append(out, runtimeTopic.Unchecked(err))
	} else if findSatlInit(self) == "" {
		out = append(out, runtimeTopic.Failure("satl-init is not installed beside "+self+": install satld again", ""))
	}
	return out
}

// checkRunc returns the version of the runtime, or why it does not run.
func checkRunc(ctx context.Context, path string) finding.Finding {
	out, err := command.Run(ctx, command.New(path, "--version"))
	if err != nil {
		return runtimeTopic.Failure("the runtime does not run: "+err.Error(), finding.InstallCommand("runc"))
	}
	version, _, _ := strings.Cut(out, "\n")
	return runtimeTopic.OK(path + ": " + version)
}

func (h linuxHost) findings() []finding.Finding {
	filter := seccompTopic.OK("the system calls of containers are filtered")
	if why := h.driver.host.noSeccomp; why != "" {
		filter = seccompTopic.Warning("containers run without a seccomp profile: "+why, "")
	}
	return []finding.Finding{h.runtime, cgroup.Check(), filter}
}
