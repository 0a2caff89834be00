// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"

	"satld/internal/finding"
)

const (
	runtimeTopic finding.Topic = "runtime"
	racctTopic   finding.Topic = "racct"
)

// Check returns whether this host can run containers with the runtime at path, or in PATH if path is
// empty. It changes nothing and needs no Manager.
func Check(ctx context.Context, path string) []finding.Finding {
	found, err := findRuntime(path)
	out := checkSystem(ctx, found)
	if err != nil {
		out[0] = runtimeTopic.Failure(err.Error(), finding.InstallCommand(runtimeName()))
	}
	return out
}

// Findings returns the results of Check. It runs no program.
func (m *Manager) Findings() []finding.Finding { return m.host.findings() }

// Warnings returns the Findings that are warnings or worse.
func (m *Manager) Warnings() []string { return finding.Warnings(m.Findings()...) }

// checkJails is checkSystem for FreeBSD.
func checkJails(ctx context.Context, path string) []finding.Finding {
	return (&freebsdHost{limits: hasLimits(ctx), release: newOcijailRelease(ctx, path, runTool)}).findings()
}

func (h *freebsdHost) findings() []finding.Finding {
	racct := racctTopic.OK("limits of memory, CPU and processes are enforced")
	if !h.limits {
		racct = racctTopic.Warning("limits of memory, CPU and processes are accepted but not enforced until the host boots with kern.racct.enable=1",
			"echo kern.racct.enable=1 >> /boot/loader.conf")
	}
	return []finding.Finding{h.release.finding(), racct}
}
