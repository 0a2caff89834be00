// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
)

// logFacts is what the rules for a task's log look at.
type logFacts struct {
	*Input
	e         healthcheck.Evidence
	complaint string // the line that reports its error
}

// steps are the statements of one such rule.
type steps = []problem.Statement

// suspectLog puts the step that a task's log suggests before the advice of its problem.
func suspectLog(in *Input, p *problem.Problem, e healthcheck.Evidence) {
	if e.Console == nil || p.Kind() != satl.Exits && p.Kind() != satl.ProbeFails {
		return
	}
	l := logFacts{in, e, complaintIn(stderrLast(e.Console))}
	for _, rule := range []func(logFacts) steps{
		knownComplaint,
		unresolvedName,
		refusedConnection,
		missingVariable,
		troubleWithFile,
	} {
		found := rule(l)
		if found == nil {
			continue
		}
		if p.Kind() == satl.Exits { // its other advice is only a vaguer step
			p.Instead(problem.WholeLog)
		}
		p.Suspect(found...)
		return
	}
}

func knownComplaint(l logFacts) steps {
	switch c, complaint := l.container(), l.complaint; {
	case notInstalled.MatchString(complaint):
		return slices.Concat(steps{problem.NotInstalled}, l.mayHideFiles(), steps{problem.Install})
	case loginRefused.MatchString(complaint):
		return steps{problem.LoginRefused}
	case badUsage.MatchString(complaint) && len(c.Command) == 0 && len(c.Args) > 0:
		return steps{problem.BadUsage}
	case unexpanded.MatchString(complaint):
		return steps{problem.Unexpanded}
	case noDatabase.MatchString(complaint):
		return steps{problem.NoDatabase}
	case noTable.MatchString(complaint):
		return steps{problem.NoTable}
	case noTLS.MatchString(complaint):
		return steps{problem.NoTLS}
	case denied.MatchString(complaint) && len(c.CapabilityDrop) > 0:
		return steps{problem.LacksCapability}
	case slices.ContainsFunc(l.e.Console.Lines, portInUse.MatchString):
		return steps{problem.PortInUse}
	}
	return readOnlyFiles(l)
}

func readOnlyFiles(l logFacts) steps {
	if !readOnly.MatchString(l.complaint) {
		return nil
	}
	for _, m := range l.container().Mounts {
		if m.ReadOnly && mentions([]string{l.complaint}, m.Target) {
			return steps{problem.MountReadOnly.With(given{Path: m.Target})}
		}
	}
	if l.container().ReadOnly {
		return steps{problem.RootReadOnly}
	}
	return nil
}

// missingVariable applies to a log that asks for a variable which the service does not set.
func missingVariable(l logFacts) steps {
	env := l.container().Env
	for _, line := range matching(l.e.Console.Lines, unset) {
		if minor.MatchString(line) || request.MatchString(line) {
			continue
		}
		for _, name := range variableName.FindAllString(line, -1) {
			name = strings.TrimPrefix(name, "KeyError: '")
			switch {
			case slices.Contains(env, name+"="):
				return steps{problem.VariableEmpty.With(given{Text: name})}
			case !slices.ContainsFunc(env, func(set string) bool { return strings.HasPrefix(set, name+"=") }):
				return steps{problem.VariableUnset}
			}
		}
	}
	return nil
}

// initScripts is where the usual images of databases look for scripts to run at their first start.
const initScripts = "/docker-entrypoint-initdb.d"

// troubleWithFile applies to an error about a file. suspectMounts knows more about some mounts.
func troubleWithFile(l logFacts) steps {
	complaint, mounts := l.complaint, l.container().Mounts
	named := slices.IndexFunc(mounts, func(m api.Mount) bool { return m.Type == api.MountTypeBind && mentions([]string{complaint}, m.Target) })
	switch {
	case strings.Contains(complaint, "HTTP/1."): // a web server logs that for any wrong URL
	case noSuchFile.MatchString(complaint) && strings.Contains(complaint, "/run/secrets/"):
		return steps{problem.SecretMissing}
	case noSuchFile.MatchString(complaint):
		return slices.Concat(steps{problem.FileMissing}, l.mayHideFiles(), steps{problem.AddFile})
	case denied.MatchString(complaint) && len(l.e.Unwritable) == 0:
		return steps{problem.Denied}
	case named >= 0 && strings.HasPrefix(mounts[named].Target, initScripts):
		return steps{problem.InitScriptFailed.With(given{Source: mounts[named].Source})}
	case named >= 0 && !denied.MatchString(complaint):
		return steps{problem.MountNamed.With(given{Path: mounts[named].Target, Source: mounts[named].Source})}
	}
	return nil
}

// mayHideFiles names the settings that may hide a file of the image from its program.
func (l logFacts) mayHideFiles() (all steps) {
	const most = 3
	c := l.container()
	if c.Dir != "" {
		all = append(all, problem.CheckDirectory.With(given{Path: c.Dir}))
	}
	var mounts []string
	for _, m := range c.Mounts {
		if m.Type == api.MountTypeBind && len(mounts) < most {
			mounts = append(mounts, m.Source+" at "+m.Target)
		}
	}
	if len(mounts) > 0 {
		all = append(all, problem.CheckMounts.With(given{Text: strings.Join(mounts, ", and of ")}))
	}
	return all
}
