// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"satld/internal/fault"
	"satld/internal/finding"
	"satld/jail/internal/oci"
)

// ocijailVersion is the major and minor version of ocijail.
type ocijailVersion [2]int

// The first versions of ocijail that know what satld asks for. Older ones ignore it without an error.
var (
	withVNET   = ocijailVersion{0, 3} // and read-only roots
	withParams = ocijailVersion{0, 6} // allow.*, sysv* and ip4.addr
)

const upgradeOcijail = "pkg upgrade ocijail"

func (v ocijailVersion) String() string { return fmt.Sprintf("%d.%d", v[0], v[1]) }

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
	r.found.Store(&foundVersion{v, err})
}

// lacks returns why ocijail does not count as the version want or a later one, or "".
func (r *ocijailRelease) lacks(want ocijailVersion) string {
	switch found := r.found.Load(); {
	case found.err != nil:
		return fmt.Sprintf("ocijail %s or later, and its version is unknown: %v", want, found.err)
	case slices.Compare(found.version[:], want[:]) < 0:
		return fmt.Sprintf("ocijail %s or later, and %s is version %s", want, r.path, found.version)
	}
	return ""
}

// supports returns an error if ocijail would ignore a part of spec.
func (r *ocijailRelease) supports(ctx context.Context, spec oci.Spec) error {
	what, want := "containers need", withVNET
	if params, err := jailParams(spec); err != nil {
		return err
	} else if len(params) > 0 {
		what, want = "the label "+oci.ParamLabel+slices.Min(slices.Collect(maps.Keys(params)))+" needs", withParams
	} else if spec.HostNetwork && spec.Address.IsValid() {
		what, want = "an address in the host's network needs", withParams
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
	if why := r.lacks(withParams); why != "" {
		return oci.RuntimeTopic.Warning("jail parameters (labels "+oci.ParamLabel+"*) need "+why, upgradeOcijail)
	}
	return oci.RuntimeTopic.OK(fmt.Sprintf("%s: ocijail version %s", r.path, r.found.Load().version))
}

const racctTopic finding.Topic = "racct"

// Check returns the findings of a host with ocijail at path. The first is about ocijail.
func Check(ctx context.Context, path string) []finding.Finding {
	return (&freebsdHost{limits: HasLimits(ctx), release: newOcijailRelease(ctx, path, runTool)}).Findings()
}

func (h *freebsdHost) Findings() []finding.Finding {
	racct := racctTopic.OK("limits of memory, CPU and processes are enforced")
	if !h.limits {
		racct = racctTopic.Warning("limits of memory, CPU and processes are accepted but not enforced until the host boots with kern.racct.enable=1",
			"echo kern.racct.enable=1 >> /boot/loader.conf")
	}
	return []finding.Finding{h.release.finding(), racct}
}
