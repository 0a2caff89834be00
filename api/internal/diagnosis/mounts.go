// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"regexp"
	"slices"
	"strings"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/internal/model/mountowner"
)

// suspectMounts adds to the problem of a task that has crashed what is wrong with its mounts, if its log fits that.
func suspectMounts(in *Input, p *problem.Problem, e healthcheck.Evidence) {
	if e.Console == nil {
		return
	}
	complaints := matching(e.Console.Lines, denied)
	if len(complaints) == 0 || len(e.Unwritable) == 0 {
		p.Suspect(createdSource(in, matching(e.Console.Lines, notAFile))...)
		return
	}
	// A complaint may have a relative path, or none.
	named := slices.IndexFunc(e.Unwritable, func(m mountowner.UnwritableMount) bool { return mentions(complaints, m.Target) })
	m := e.Unwritable[max(named, 0)]
	f := given{Mount: m, Count: int(m.User.UID), Path: m.Target, Source: m.Source, Text: m.Volume}
	switch {
	case m.Volume != "":
		p.Suspect(problem.UnwritableVolume.With(f), problem.GiveToUser.With(f))
	case m.Owner.UID == 0: // no advice is to run as root
		p.Suspect(problem.UnwritableDirectory.With(f), problem.GiveToUser.With(f))
	default: // a user's own directory stays as it is
		p.Suspect(problem.UnwritableDirectory.With(f), problem.RunAsOwner.With(f))
	}
}

// createdSource names a bind mount whose source did not exist at its first deploy, and whose target some lines mention.
func createdSource(in *Input, lines []string) []problem.Statement {
	for _, m := range in.container().Mounts {
		if m.BindOptions != nil && m.BindOptions.CreateMountpoint && mentions(lines, m.Target) {
			return []problem.Statement{problem.SourceCreated.With(given{Source: m.Source, Path: m.Target})}
		}
	}
	return nil
}

// mentions reports whether one of some lines has a path, or one below it.
func mentions(lines []string, path string) bool {
	whole := regexp.MustCompile(`(?:^|[^\w./-])` + regexp.QuoteMeta(strings.ToValidUTF8(path, "")) + `(?:$|[^\w.-])`)
	return slices.ContainsFunc(lines, whole.MatchString)
}
