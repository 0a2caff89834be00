// SPDX-License-Identifier: BSD-2-Clause

// Package remedy words a change to a service as its user would make it: as YAML if the service comes from a Compose or
// stack file, and otherwise as a command. A command would not help the former, because the next deploy undoes it.
//
// Advice is one line of text, so that it passes unharmed through warnings, webhooks and older clients. Its commands and
// its YAML are in backticks, and work when they are pasted. Unfold turns that YAML into lines for people.
package remedy

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
)

// Service is a service that gets advice.
type Service struct {
	name  string
	stack string // "" unless it comes from a file
	key   string // its name in that file
}

// For returns the service with a name and these service labels.
func For(name string, labels map[string]string) Service {
	t := replica.Task{Stack: labels[dockerlabel.Stack], Service: name, Key: labels[replica.LabelKey]}
	return Service{name: name, stack: t.Stack, key: t.FileKey()}
}

// How returns the end of a sentence such as "Raise the limit", without a period. That is one of
//
//	: `satl service update --limit-cpu 2 web`
//	 in the Compose file, in place of any cpus: `services: {web: {deploy: {resources: {limits: {cpus: "2"}}}}}`
func (s Service) How(changes ...Change) string {
	if s.stack == "" {
		return ": " + s.update(changes)
	}
	var added []Change
	var removed []string
	for _, c := range changes {
		spelled := spellings[c.Setting]
		if c.Value = cmp.Or(spelled.value, c.Value); c.Value == "" {
			removed = append(removed, c.Setting.String())
			continue
		}
		added, removed = append(added, c), append(removed, c.Replaces...)
		if spelled.rival != "" {
			removed = append(removed, spelled.rival)
		}
	}
	text := " in the Compose file"
	switch {
	case len(added) == 0:
		return text + ": remove the " + strings.Join(removed, " and the ")
	case len(removed) > 0:
		text += ", in place of any " + strings.Join(removed, " or ")
	}
	return text + ": `" + fold(s.key, added) + "`"
}

func (s Service) update(changes []Change) string {
	var flags []string
	for _, c := range changes {
		if c.flags != nil {
			flags = append(flags, c.flags...)
			continue
		}
		for word := range strings.FieldsSeq(spellings[c.Setting].flag) {
			flags = append(flags, strings.Replace(word, "%s", c.Value, 1))
		}
	}
	if s.name == "" { // it gets one when it is created
		return Shell(flags...)
	}
	return Command(slices.Concat([]string{"service", "update"}, flags, []string{s.name})...)
}

// Name returns the flag or the key of a setting, for advice that knows no value for it.
func (s Service) Name(setting Setting) string {
	switch {
	case s.stack == "":
		return setting.Flag()
	case slices.Contains(setting.Path(), "labels"):
		return "the " + setting.String()
	}
	return setting.String()
}

// projectName matches the names of stacks that `satl compose` accepts.
var projectName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*$`)

// Restart returns the command that replaces the tasks of the service, or runs a job again.
func (s Service) Restart() string {
	if !projectName.MatchString(s.stack) {
		return Command("service", "update", "--force", s.name)
	}
	return Command("compose", "-p", s.stack, "restart", s.key)
}

// Rebuild returns the end of a sentence that asks to deploy a changed image, without a period.
func (s Service) Rebuild() string {
	if !projectName.MatchString(s.stack) {
		return "deploy the new image"
	}
	return "rebuild that with " + Command("compose", "-p", s.stack, "up", "--build")
}

// Redeploy returns the end of a sentence that asks to deploy a correction, without a period.
func (s Service) Redeploy() string {
	if !projectName.MatchString(s.stack) {
		return "update the service"
	}
	return "deploy again, with --build after a change to the image's files"
}

// WhereVariables returns the end of a sentence that asks to set a variable, without a period.
func (s Service) WhereVariables() string {
	if s.stack == "" {
		return " with the flag --env-add of " + Command("service", "update")
	}
	return " under environment in the Compose file. A variable in .env reaches the task only through ${NAME} there, or through env_file"
}

// Command returns a command of satl, quoted for a shell and in backticks.
func Command(args ...string) string { return Shell(append([]string{"satl"}, args...)...) }

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Shell is like Command for any program.
func Shell(argv ...string) string {
	var words []string
	for _, arg := range argv {
		if !plainWord.MatchString(arg) {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		words = append(words, arg)
	}
	return "`" + strings.Join(words, " ") + "`"
}
