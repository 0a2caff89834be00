// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"satld/internal/host/finding"
	"satld/internal/util/fault"
	"satld/jail/internal/oci"
)

// ocijailVersion is the major and minor version of ocijail.
type ocijailVersion [2]int

// The first versions of ocijail that know what satld asks for. Older ones ignore it without an error.
var (
	withVNET  = ocijailVersion{0, 3} // and read-only roots
	withAllow = ocijailVersion{0, 5} // allow.* and ip4.addr
	withIPC   = ocijailVersion{0, 6} // sysv*
)

// beforeAllow is the version of all builds between 0.4.0 and 0.5.0. Only the last of them has allow.*.
const beforeAllow = "0.5.0-dev"

// firstWith returns the first version that sets a jail parameter.
func firstWith(param string) ocijailVersion {
	switch {
	case strings.HasPrefix(param, "sysv"):
		return withIPC
	case strings.HasPrefix(param, "allow."):
		return withAllow
	}
	return withVNET
}

const upgradeOcijail = "pkg upgrade ocijail"

func (v ocijailVersion) String() string { return fmt.Sprintf("%d.%d", v[0], v[1]) }

func (v ocijailVersion) before(other ocijailVersion) bool { return slices.Compare(v[:], other[:]) < 0 }

// ocijailRelease knows what the installed ocijail supports. An old one is no reason not to start,
// because the daemon must adopt the running containers.
type ocijailRelease struct {
	path  string
	tool  tool
	found atomic.Pointer[foundVersion]
}

// foundVersion is the result of `ocijail --version`.
type foundVersion struct {
	version ocijailVersion
	early   bool // it is beforeAllow
	err     error
}

func newOcijailRelease(ctx context.Context, path string, tool tool) *ocijailRelease {
	r := &ocijailRelease{path: path, tool: tool}
	r.read(ctx)
	return r
}

func (r *ocijailRelease) read(ctx context.Context) {
	var v ocijailVersion
	out, err := r.tool(ctx, r.path, "--version")
	if err == nil {
		if _, err = fmt.Sscanf(string(out), "ocijail version %d.%d", &v[0], &v[1]); err != nil {
			err = fmt.Errorf("%s --version printed %q", r.path, strings.TrimSpace(string(out)))
		}
	}
	r.found.Store(&foundVersion{version: v, early: strings.Contains(string(out), " "+beforeAllow), err: err})
}

// lacks returns why ocijail does not count as the version want or a later one, or "".
func (r *ocijailRelease) lacks(want ocijailVersion) string {
	switch found := r.found.Load(); {
	case found.err != nil:
		return fmt.Sprintf("ocijail %s or later, and its version is unknown: %v", want, found.err)
	case found.version.before(want):
		return fmt.Sprintf("ocijail %s or later, and %s is version %s", want, r.path, found.version)
	case found.early && want == withAllow:
		return fmt.Sprintf("ocijail %s or later, and %s is version %s, which precedes that release", want, r.path, beforeAllow)
	}
	return ""
}

// supports returns an error if ocijail would ignore a part of spec.
func (r *ocijailRelease) supports(ctx context.Context, spec oci.Spec) error {
	params, err := jailParams(spec)
	if err != nil {
		return err
	}
	what, want := "containers need", withVNET
	if spec.HostNetwork && spec.Address.IsValid() {
		what, want = "an address in the host's network needs", withAllow
	}
	for _, param := range slices.Sorted(maps.Keys(params)) {
		if first := firstWith(param); want.before(first) {
			what, want = "the label "+oci.ParamLabel+param+" needs", first
		}
	}
	if r.lacks(want) == "" {
		return nil
	}
	r.read(ctx) // it may have been upgraded
	if why := r.lacks(want); why != "" {
		return fault.NotSupported("%s %s: run %s", what, why, upgradeOcijail)
	}
	return nil
}

func (r *ocijailRelease) finding() finding.Finding {
	if why := r.lacks(withVNET); why != "" {
		return oci.RuntimeTopic.Failure("containers need "+why, upgradeOcijail)
	}
	if why := r.lacks(withIPC); why != "" {
		text := "a jail's own System V IPC, which PostgreSQL uses, needs " + why
		if r.lacks(withAllow) != "" {
			text += fmt.Sprintf("; the labels %sallow.* need the release %s", oci.ParamLabel, withAllow)
		}
		return oci.RuntimeTopic.Warning(text, upgradeOcijail)
	}
	return oci.RuntimeTopic.OK(fmt.Sprintf("%s: ocijail version %s", r.path, r.found.Load().version))
}

// RacctTopic is the topic of the finding that says whether limits are enforced.
const RacctTopic finding.Topic = "racct"

// Check returns the findings of a host with ocijail at path. The first is about ocijail.
func Check(ctx context.Context, path string) []finding.Finding {
	return (&freebsdHost{limits: HasLimits(ctx), release: newOcijailRelease(ctx, path, runTool)}).Findings()
}

func (h *freebsdHost) Findings() []finding.Finding {
	racct := RacctTopic.OK("limits of memory, CPU and processes are enforced")
	if !h.limits {
		racct = RacctTopic.Warning("limits of memory, CPU and processes are accepted but not enforced until the host boots with kern.racct.enable=1",
			"echo kern.racct.enable=1 >> /boot/loader.conf")
	}
	return []finding.Finding{h.release.finding(), racct}
}
