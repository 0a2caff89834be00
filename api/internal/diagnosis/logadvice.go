// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"regexp"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/util/fault"
)

// These match how common programs word a kind of mistake. Only advice depends on them.
var (
	notInstalled = regexp.MustCompile(`(?i)no module named|cannot find (?:module|package)|cannot load such file|can't locate \S+ in @INC|` +
		`ClassNotFoundException|NoClassDefFoundError|loading shared librar|cannot open shared object|shared object \S+ not found|` +
		`command not found|executable file not found|sh: (?:(?:line )?\d+: )?(?:exec: )?(?:line \d+: )?\S+: not found`)
	badSyntax    = regexp.MustCompile(`(?i)\b(?:syntax|indentation|parse|name|reference) ?error|unknown directive`)
	badUsage     = regexp.MustCompile(`(?i)(?:unrecognized|unknown|unexpected|invalid) (?:argument|option|flag|command)|no such command`)
	unexpanded   = regexp.MustCompile(`['"]\$\{?[A-Z_]+\}?['"]`)
	noDatabase   = regexp.MustCompile(`(?i)database "\S+" does not exist|unknown database`)
	noTable      = regexp.MustCompile(`(?i)relation "\S+" does not exist|no such table|table '\S+' doesn't exist`)
	noTLS        = regexp.MustCompile(`(?i)in SSL handshake|wrong.version.number|HTTP response to HTTPS client`)
	portInUse    = regexp.MustCompile(`(?i)address (?:already )?in use|connection in use|EADDRINUSE`)
	noSuchFile   = regexp.MustCompile(`(?i)no such file|ENOENT`)
	readOnly     = regexp.MustCompile(`(?i)read-only file ?system|EROFS|no usable temporary directory`)
	loginRefused = regexp.MustCompile(`(?i)authentication failed|access denied for user|no password supplied|WRONGPASS|NOAUTH`)
	unset        = regexp.MustCompile(`(?i)KeyError|\b(?:not (?:set|defined)|un(?:set|defined|bound)|required|missing|must (?:be set|set|specify))\b`)
	variableName = regexp.MustCompile(`\b[A-Z][A-Z\d]*(?:_[A-Z\d]+)+\b|KeyError: '[A-Z]+\b`)
)

// wholeLog returns a sentence with the command that shows the log.
func (in Input) wholeLog() string {
	return command("service", "logs", in.name()) + " shows the whole log."
}

// withLog puts the step that a task's log suggests before the advice of its problem. A step never quotes the log,
// because not everyone who sees advice may read that.
func (in Input) withLog(p *satl.Problem, e healthcheck.Evidence) {
	if e.Console == nil || p.Kind != satl.Exits && p.Kind != satl.ProbeFails {
		return
	}
	finders := []func(healthcheck.Evidence) string{
		in.stepForComplaint, in.stepForName, in.stepForRefusal, in.stepForVariable, in.stepForFile,
	}
	for _, stepFor := range finders {
		step := stepFor(e)
		if step == "" {
			continue
		}
		if p.Kind == satl.Exits { // its other advice is only a vaguer step
			p.Advice = in.wholeLog()
		}
		p.Advice = fault.Line(step) + " If that is not the reason: " + p.Advice
		break
	}
}

// stepForComplaint returns the step for the line of a log that reports its error, or "".
func (in Input) stepForComplaint(e healthcheck.Evidence) string {
	c := in.Service.Spec.Task.GetContainer()
	switch complaint := complaintIn(stderrLast(e.Console)); {
	case notInstalled.MatchString(complaint):
		return "Its log says that a module, library or program is missing. " + in.mayHideFiles() +
			"Unless the name is wrong, add it to the image, and " + in.words().Rebuild() + "."
	case loginRefused.MatchString(complaint):
		return "A server refuses its login. Give it the user and the password that the server has. " +
			"A database takes its password from the environment only when it starts with an empty volume: later, change it in the database."
	case badUsage.MatchString(complaint) && len(c.Command) == 0 && len(c.Args) > 0:
		return "Its program refuses its arguments. Correct the service's command. If the image has an ENTRYPOINT, the command is appended to that, and does not replace it."
	case unexpanded.MatchString(complaint):
		return "It gets the name of a variable instead of its value. Only a shell replaces variables, so put its command in quotes after sh -c."
	case noDatabase.MatchString(complaint):
		return "The server has no database of that name. Correct the name, or create the database. " +
			"The usual images create one from a variable such as POSTGRES_DB, but only when they start with an empty volume."
	case noTable.MatchString(complaint):
		return "The database lacks a table. Run the application's migrations, best in a service of their own on which this one depends."
	case noTLS.MatchString(complaint):
		return "It speaks TLS to a server that may not. If that is another service, write http:// instead of https:// in its address."
	case denied.MatchString(complaint) && len(c.CapabilityDrop) > 0:
		return "It lacks a permission, and the service drops capabilities. Add back those that it needs, often CHOWN, DAC_OVERRIDE, SETGID and SETUID, or drop none."
	case slices.ContainsFunc(e.Console.Lines, portInUse.MatchString):
		return "Its port is in use. In the host's network, its other replicas and the node's programs have the same ports: run one replica, " +
			"or publish the port instead. In any other network, the task itself opens the port twice."
	case readOnly.MatchString(complaint):
		return in.stepForReadOnly(complaint)
	}
	return ""
}

// initScripts is where the usual images of databases look for scripts to run at their first start.
const initScripts = "/docker-entrypoint-initdb.d"

// stepForFile returns the step for an error about a file, or "". withMounts knows more about some mounts.
func (in Input) stepForFile(e healthcheck.Evidence) string {
	complaint, mounts := complaintIn(stderrLast(e.Console)), in.Service.Spec.Task.GetContainer().Mounts
	named := slices.IndexFunc(mounts, func(m api.Mount) bool { return m.Type == api.MountTypeBind && mentions([]string{complaint}, m.Target) })
	switch {
	case strings.Contains(complaint, "HTTP/1."): // a web server logs that for any wrong URL
	case noSuchFile.MatchString(complaint) && strings.Contains(complaint, "/run/secrets/"):
		return "It reads a secret that it does not have. A service gets only the secrets that it lists itself: add that one to the service's secrets, or correct the name."
	case noSuchFile.MatchString(complaint):
		return "Its log says that a file is missing. " + in.mayHideFiles() + "Correct the path or the working directory, or add the file to the image."
	case denied.MatchString(complaint) && len(e.Unwritable) == 0:
		return "Its user may not use a file or directory. Give that to the user, with chown in the image or on the host, or let it write to a volume. " +
			"If the service sets a user, check that the image is made for it."
	case named >= 0 && strings.HasPrefix(mounts[named].Target, initScripts):
		return "A script in " + mounts[named].Source + " has failed, so the database may be only half set up. Such scripts run only on an empty volume. " +
			"Correct it, and then run it by hand, or delete the volume with its data and deploy again."
	case named >= 0 && !denied.MatchString(complaint):
		return "Its log names " + mounts[named].Target + ", which is the mount of " + mounts[named].Source + ". Correct the target of that mount, or correct the file and run " +
			in.words().Restart() + "."
	}
	return ""
}

// mayHideFiles returns sentences about the settings that may hide a file of the image from its program, each with a space after it.
func (in Input) mayHideFiles() (text string) {
	const most = 3
	c := in.Service.Spec.Task.GetContainer()
	if c.Dir != "" {
		text = "The service sets the working directory " + c.Dir + ": check that its files are there. "
	}
	var mounts []string
	for _, m := range c.Mounts {
		if m.Type == api.MountTypeBind && len(mounts) < most {
			mounts = append(mounts, m.Source+" at "+m.Target)
		}
	}
	if len(mounts) > 0 {
		text += "Check the mount of " + strings.Join(mounts, ", and of ") + ": a mount hides what the image has in that place. "
	}
	return text
}

func (in Input) stepForReadOnly(complaint string) string {
	c := in.Service.Spec.Task.GetContainer()
	for _, m := range c.Mounts {
		if m.ReadOnly && mentions([]string{complaint}, m.Target) {
			return "It writes to " + m.Target + ", which is mounted read-only. Let it write elsewhere, or make that mount writable."
		}
	}
	if c.ReadOnly {
		return "Its root file system is read-only. Mount a tmpfs or a volume on each directory that it writes to, such as /tmp."
	}
	return ""
}

// stepForVariable returns the step for a log that asks for a variable which the service does not set, or "".
func (in Input) stepForVariable(e healthcheck.Evidence) string {
	env := in.Service.Spec.Task.GetContainer().Env
	for _, line := range matching(e.Console.Lines, unset) {
		if minor.MatchString(line) || request.MatchString(line) {
			continue
		}
		for _, name := range variableName.FindAllString(line, -1) {
			name = strings.TrimPrefix(name, "KeyError: '")
			switch {
			case slices.Contains(env, name+"="):
				return "Its log asks for the variable " + name + ", which is empty. Give it a value" + in.words().WhereVariables() + "."
			case !slices.ContainsFunc(env, func(set string) bool { return strings.HasPrefix(set, name+"=") }):
				return "Its log asks for a variable that the service does not set. Add it" + in.words().WhereVariables() + "."
			}
		}
	}
	return ""
}
