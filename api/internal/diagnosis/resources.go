// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

const (
	freeVolume = "Free space in the volume, or enlarge it: see `satl volume ls`."
	freeState  = "See what takes the space with `satl system df` on that node."
)

// noSpace matches how strerror(3) words ENOSPC and EDQUOT.
var noSpace = regexp.MustCompile(`(?i)no space left on device|dis[ck] quota exceeded`)

// withResources adds to the problem of a task that it is short of memory or space. That is a fact beside its
// failure, and not certainly the reason.
func (in Input) withResources(p *satl.Problem, e healthcheck.Evidence) *satl.Problem {
	if p.Kind == satl.ProbeCommand {
		return p
	}
	if c := e.Compute; c != nil && c.OOMKills > 0 {
		p.Cause += "; " + oomNote
		p.Advice += " " + in.oomAdvice()
	}
	if len(e.Volumes) == 0 {
		return p
	}
	full := slices.IndexFunc(e.Volumes, func(d diskspace.Disk) bool { return d.Level == diskspace.Full })
	tightest := slices.MinFunc(e.Volumes, func(a, b diskspace.Disk) int { return cmp.Compare(a.Free, b.Free) })
	const roomy = 1 << 30 // a program removes the file that did not fit, so its volume need not be full
	switch {
	case full >= 0:
		tightest = e.Volumes[full]
	case e.Console == nil || tightest.Free > roomy || !slices.ContainsFunc(e.Console.Lines, noSpace.MatchString):
		return p
	}
	p.Cause += fault.Line("; " + tightest.Name() + " " + tightest.State())
	p.Advice = spaceAdvice(tightest) + " If that is not the reason: " + p.Advice
	return p
}

// spaceAdvice returns what to do about a disk that is short of space.
func spaceAdvice(d diskspace.Disk) string {
	switch {
	case d.Pool.Name != "":
		return "Volumes and containers share that space: see what takes it with `" + d.Pool.Command() + "` on that node."
	case d.Volume == "":
		return freeState
	}
	return freeVolume
}

// outOfFiles returns the problem of a task that cannot open another file or connection.
func (in Input) outOfFiles(t *api.Task) *satl.Problem {
	limit := condition.Of(t).FileLimit
	how := in.how(remedy.OpenFiles.To(fmt.Sprint(4 * limit)))
	if swarmspec.EngineLabel(in.Nodes[t.NodeID], platform.NodeLabel) != "" { // FreeBSD, whose jails refuse ulimits
		how = ": in the application if it sets its own, or else with kern.maxfiles in the node's /boot/loader.conf and a reboot."
	}
	return &satl.Problem{
		Kind: satl.OpenFiles, Cause: fmt.Sprintf("a process has used up its limit of %d open files", limit),
		Advice: "Unless the application leaks files or connections, raise the limit" + how,
	}
}

// withStall adds to the problem of a task whose probe hangs what it waits for. Like withResources, it states facts.
func (in Input) withStall(p *satl.Problem, spec *api.TaskSpec, s condition.Stall) *satl.Problem {
	var advice []string
	if s.Throttled > 0 {
		limit, how := "", " ("+in.words().Name(remedy.CPULimit)+")."
		if r := spec.Resources; r != nil && r.Limits != nil && r.Limits.NanoCPUs > 0 {
			cpus := float64(r.Limits.NanoCPUs) / 1e9
			limit, how = fmt.Sprintf(" of %g", cpus), in.how(remedy.CPULimit.To(fmt.Sprint(2*cpus)))
		}
		p.Cause += fmt.Sprintf("; its CPU limit%s stops it %d%% of the time", limit, s.Throttled)
		advice = append(advice, "Unless the application is caught in a loop, raise the limit"+how)
	}
	if server := s.Awaits; server != nil {
		name, wait := server.Addr.String(), "for an answer from "
		if server.Service != "" {
			name = fault.Line(fmt.Sprintf("%s, port %d", server.Service, server.Addr.Port()))
		}
		if server.Connecting {
			wait = "to connect to "
		}
		switch p.Cause += "; it waits " + wait + name; {
		case server.Vacant:
			p.Cause += ", an address that no task has"
			advice = append(advice, "It may have resolved a name before that service was removed. If so, restart it: "+in.words().Restart()+".")
		case server.Service != "":
			advice = append(advice, "That service may hang or hold a lock, even if its own probe passes: see "+command("service", "logs", server.Service)+".")
		default:
			advice = append(advice, "Check that server, and the way to it.")
		}
	}
	if advice != nil {
		p.Advice = strings.Join(advice, " ") + " If that is not the reason: " + p.Advice
	}
	return p
}
