// SPDX-License-Identifier: BSD-2-Clause

// Package remedy words a change to a service as its user would make it: as YAML if the service comes from a Compose or
// stack file, and otherwise as a command. A command would not help the former, because the next deploy undoes it.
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

// String returns the name of the service.
func (s Service) String() string { return s.name }

// Ask returns advice whose text leads up to some changes, as "Raise the limit" does.
func (s Service) Ask(text string, changes ...Change) Advice {
	return Advice{{Text: text, Edit: s.Edit(changes...)}}
}

// Edit returns some changes in the form that suits the service.
func (s Service) Edit(changes ...Change) *Edit {
	if s.stack == "" {
		return &Edit{Service: s.name, Flags: flagsFor(changes)}
	}
	e := &Edit{Service: s.key}
	for _, c := range changes {
		spelled := spellings[c.Setting]
		if c.Value = cmp.Or(spelled.value, c.Value); c.Value == "" {
			e.Remove = append(e.Remove, c.Setting.String())
			continue
		}
		e.Set, e.Remove = append(e.Set, c.entry()), append(e.Remove, c.Replaces...)
		if spelled.rival != "" {
			e.Remove = append(e.Remove, spelled.rival)
		}
	}
	return e
}

func flagsFor(changes []Change) (flags []string) {
	for _, c := range changes {
		if c.flags != nil {
			flags = append(flags, c.flags...)
			continue
		}
		for word := range strings.FieldsSeq(spellings[c.Setting].flag) {
			flags = append(flags, strings.Replace(word, "%s", c.Value, 1))
		}
	}
	return flags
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
		words = append(words, Quote(arg))
	}
	return "`" + strings.Join(words, " ") + "`"
}

// Quote returns a text as one word of a shell's command.
func Quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
