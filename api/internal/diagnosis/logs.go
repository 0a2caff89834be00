// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/diskspace"
	"satld/internal/model/mountowner"
)

// logRow is a kind of complaint in a task's log. Its words alone prove nothing, because a server also logs the errors
// of its clients. So a row gives a step only if the spec or a node confirms it.
type logRow struct {
	says    *regexp.Regexp // how many programs word it
	example string
	confirm func(logFacts) steps
}

// notAFile matches how programs say that a file is missing or a directory.
var notAFile = regexp.MustCompile(`(?i)is a directory|EISDIR|no such file|ENOENT|not found|not a (regular file|file|directory)|missing or a directory`)

// The rows about another service.
var (
	unresolved = logRow{
		regexp.MustCompile(`(?i)(?:name or service|servname provided, or) not known|failure in name resolution|name does not resolve|` +
			`no address associated|could not (?:translate host name|resolve host)|host not found|no such host|unknown ?(?:\w+ server )?host|\bENOTFOUND|EAI_AGAIN`),
		`psql: error: could not translate host name "cache" to address: Name or service not known`, missingNetwork,
	}
	refusal = logRow{
		regexp.MustCompile(`(?i)refused|(?:failed to|can't|cannot|could not) connect`),
		`psql: error: connection to server at "localhost" (127.0.0.1), port 5432 failed: Connection refused`, wrongEndpoint,
	}
)

var logRows = []logRow{
	{regexp.MustCompile(`(?i)no space left on device|dis[ck] quota exceeded`), `dd: error writing '/data/file': No space left on device`, tightVolume},
	{regexp.MustCompile(`(?i)permission denied|not permitted|EACCES|not writ`), `touch: cannot touch '/data/file': Permission denied`, unwritableMount},
	{regexp.MustCompile(`(?i)read-only file ?system|EROFS`), `OSError: [Errno 30] Read-only file system: '/app/db.sqlite'`, readOnlyFiles},
	{notAFile, `cat: /etc/app.conf: Is a directory`, missingSource},
	{notAFile, `cat: /run/secrets/key: No such file or directory`, missingSecret},
	{regexp.MustCompile(`(?i)\b(?:not (?:set|defined)|un(?:set|defined)|empty|required|missing|must (?:be set|set|specify))\b`), `sh: 1: API_KEY: parameter not set or null`, emptyVariable},
	unresolved,
	refusal,
}

// logFacts is what a row gets to confirm.
type logFacts struct {
	*Input
	e     healthcheck.Evidence
	lines []string // those that match
}

// steps are the statements of a row, or nil if nothing confirms it.
type steps = []problem.Statement

// suspectLog puts the step of the first row that is confirmed before the advice of a problem.
func suspectLog(in *Input, p *problem.Problem, e healthcheck.Evidence) {
	if e.Console == nil || p.Kind() != satl.Exits && p.Kind() != satl.ProbeFails {
		return
	}
	for _, row := range logRows {
		lines := slices.DeleteFunc(slices.Clone(e.Console.Lines), func(line string) bool { return !row.says.MatchString(line) })
		if len(lines) == 0 {
			continue
		}
		if found := row.confirm(logFacts{in, e, lines}); found != nil {
			p.Suspect(found...)
			return
		}
	}
}

// mentions reports whether one of some lines has a name or a path, or a path below that.
func mentions(lines []string, name string) bool {
	whole := regexp.MustCompile(`(?:^|[^\w./-])` + regexp.QuoteMeta(strings.ToValidUTF8(name, "")) + `(?:$|[^\w.-])`)
	return slices.ContainsFunc(lines, whole.MatchString)
}

// tightVolume needs little free space. A program removes the file that did not fit, so its volume need not be full.
func tightVolume(l logFacts) steps {
	const roomy = 1 << 30
	if len(l.e.Volumes) == 0 || slices.ContainsFunc(l.e.Volumes, isFull) { // suspectResources names a full one
		return nil
	}
	tightest := slices.MinFunc(l.e.Volumes, func(a, b diskspace.Disk) int { return cmp.Compare(a.Free, b.Free) })
	if tightest.Free > roomy {
		return nil
	}
	return steps{problem.DiskFull.With(given{Disk: tightest})}
}

// pathOrPort matches an absolute path or a port.
var pathOrPort = regexp.MustCompile(`(?:^|[^\w.])/\w|:\d`)

// unwritableMount needs a mount that the task's user cannot write to. The line must name it, or else nothing that is certainly another thing.
func unwritableMount(l logFacts) steps {
	i := slices.IndexFunc(l.e.Unwritable, func(m mountowner.UnwritableMount) bool { return mentions(l.lines, m.Target) })
	vague := func(line string) bool { return !pathOrPort.MatchString(message(line)) }
	if i < 0 && (len(l.e.Unwritable) != 1 || !slices.ContainsFunc(l.lines, vague)) {
		return nil
	}
	m := l.e.Unwritable[max(i, 0)]
	f := given{Mount: m, Count: int(m.User.UID), Path: m.Target, Source: m.Source, Text: m.Volume}
	switch {
	case m.Volume != "":
		return steps{problem.UnwritableVolume.With(f), problem.GiveToUser.With(f)}
	case m.Owner.UID == 0: // no advice is to run as root
		return steps{problem.UnwritableDirectory.With(f), problem.GiveToUser.With(f)}
	}
	return steps{problem.UnwritableDirectory.With(f), problem.RunAsOwner.With(f)} // a user's own directory stays as it is
}

// readOnlyFiles needs a spec that makes the file read-only.
func readOnlyFiles(l logFacts) steps {
	c := l.container()
	if i := slices.IndexFunc(c.Mounts, func(m api.Mount) bool { return m.ReadOnly && mentions(l.lines, m.Target) }); i >= 0 {
		return steps{problem.MountReadOnly.With(given{Path: c.Mounts[i].Target})}
	}
	if c.ReadOnly {
		return steps{problem.RootReadOnly}
	}
	return nil
}

// missingSource needs a bind mount whose source did not exist at its first deploy.
func missingSource(l logFacts) steps {
	for _, m := range l.container().Mounts {
		if m.BindOptions != nil && m.BindOptions.CreateMountpoint && mentions(l.lines, m.Target) {
			return steps{problem.SourceCreated.With(given{Source: m.Source, Path: m.Target})}
		}
	}
	return nil
}

// missingSecret needs a spec without that secret.
func missingSecret(l logFacts) steps {
	const dir = "/run/secrets"
	has := func(s *api.SecretReference) bool {
		return s.GetFile() != nil && mentions(l.lines, path.Join(dir, strings.TrimPrefix(s.GetFile().Name, dir)))
	}
	if l.local || !mentions(l.lines, dir) || slices.ContainsFunc(l.container().Secrets, has) {
		return nil
	}
	return steps{problem.SecretMissing}
}

// emptyVariable needs a spec that sets the variable to nothing, as Compose does for one that .env lacks.
func emptyVariable(l logFacts) steps {
	lines := slices.DeleteFunc(l.lines, minor.MatchString) // many a program only warns of it
	for _, variable := range l.container().Env {
		if name, value, _ := strings.Cut(variable, "="); value == "" && mentions(lines, name) {
			return steps{problem.VariableEmpty.With(given{Text: name})}
		}
	}
	return nil
}
