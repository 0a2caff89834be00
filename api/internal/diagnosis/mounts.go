// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/mountowner"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
)

// These match how programs word EACCES, and that a file is missing or a directory.
var (
	denied   = regexp.MustCompile(`(?i)permission denied|not permitted|EACCES|not writ|unable to open database`)
	notAFile = regexp.MustCompile(`(?i)is a directory|EISDIR|no such file|ENOENT|not found|not a (regular file|file|directory)|missing or a directory`)
)

// withMounts adds to the problem of a task that has crashed what is wrong with its mounts, if its log fits that.
func (in Input) withMounts(p *satl.Problem, e healthcheck.Evidence) *satl.Problem {
	if e.Console == nil {
		return p
	}
	if m, found := unwritable(e); found {
		what := "directory " + m.Source
		if m.Volume != "" {
			what = "volume " + m.Volume
		}
		p.Cause += fault.Line(fmt.Sprintf("; its user %d cannot write to %s", m.User.UID, m.Target))
		p.Evidence = append(p.Evidence, fault.Line(fmt.Sprintf("%s belongs to %v, and the task runs as %v", what, m.Owner, m.User)))
		p.Advice = fault.Line(in.ownerAdvice(m)) + " If that is not the reason: " + p.Advice
		return p
	}
	if m, found := in.createdSource(matching(e.Console.Lines, notAFile)); found {
		p.Advice = checkSource(m) + " If that is not the reason: " + p.Advice
	}
	return p
}

func matching(lines []string, pattern *regexp.Regexp) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !pattern.MatchString(line) })
}

// mentions reports whether one of some lines has a path, or one below it.
func mentions(lines []string, path string) bool {
	whole := regexp.MustCompile(`(?:^|[^\w./-])` + regexp.QuoteMeta(strings.ToValidUTF8(path, "")) + `(?:$|[^\w.-])`)
	return slices.ContainsFunc(lines, whole.MatchString)
}

// unwritable returns the mount that a task seems to complain about. A complaint may have a relative path, or none.
func unwritable(e healthcheck.Evidence) (m mountowner.UnwritableMount, found bool) {
	complaints := matching(e.Console.Lines, denied)
	if len(complaints) == 0 || len(e.Unwritable) == 0 {
		return m, false
	}
	named := slices.IndexFunc(e.Unwritable, func(m mountowner.UnwritableMount) bool { return mentions(complaints, m.Target) })
	return e.Unwritable[max(named, 0)], true
}

// ownerAdvice prefers to leave a user's own directory as it is. It never advises to run as root.
func (in Input) ownerAdvice(m mountowner.UnwritableMount) string {
	if m.Volume == "" && m.Owner.UID != 0 {
		return "Run it as the owner of that directory" + in.how(remedy.User.To(m.Owner.String()))
	}
	return "Unless something else uses " + m.Source + ", give it to that user: as root on the task's node, run " +
		remedy.Shell("chown", "-R", m.User.String(), m.Source) + "."
}

// createdSource returns a bind mount whose source did not exist at its first deploy, and whose target some lines mention.
func (in Input) createdSource(lines []string) (api.Mount, bool) {
	for _, m := range in.Service.Spec.Task.GetContainer().Mounts {
		if m.BindOptions != nil && m.BindOptions.CreateMountpoint && mentions(lines, m.Target) {
			return m, true
		}
	}
	return api.Mount{}, false
}

func checkSource(m api.Mount) string {
	return fault.Line(fmt.Sprintf("Check the path %s, which is mounted at %s: it did not exist at the deploy, and a missing source becomes an empty directory.", m.Source, m.Target))
}
