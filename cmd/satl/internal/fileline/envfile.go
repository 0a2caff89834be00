// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"

	"satld/internal/model/reason"
)

// InEnvFile runs the parser of an env file, and gives its error and its warnings the line and the next step.
func InEnvFile(name string, text []byte, parse func() error) error {
	env, hooks := envFile{&file{name: name, text: text}}, logrus.LevelHooks{}
	hooks.Add(env) // the parser can only be heard through its logger
	others := logrus.StandardLogger().ReplaceHooks(hooks)
	defer logrus.StandardLogger().ReplaceHooks(others)
	if err := parse(); err != nil {
		return located{err, env.explain(err.Error())}
	}
	return nil
}

type envFile struct{ *file }

// Levels implements logrus.Hook.
func (envFile) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

// Fire implements logrus.Hook.
func (f envFile) Fire(entry *logrus.Entry) error {
	entry.Message = f.explain(entry.Message)
	return nil
}

// explain rewords a message of the parser. It leaves out the value, which may be a password.
func (f envFile) explain(message string) string {
	e, known := reason.OfEnv(message)
	if !known {
		return f.name + ": " + message
	}
	has := func(line string) bool { return strings.Contains(line, e.Text) }
	var text string
	switch e.Kind {
	case reason.BadEnvName:
		text = "this line does not begin with a name: write NAME=value, with only letters, digits and _ in the name, or begin a comment with #"
	case reason.OpenEnvQuote:
		text = "a quote on this line is never closed: add the second one at the end of the value"
	case reason.BadEnvDollar:
		text = "a $ in this value begins a variable that has no end: put the value in single quotes to keep it as it is"
	case reason.UnsetInEnv:
		has = useOf(e.Text).MatchString
		text = fmt.Sprintf(unsetVariable+" Set it further up, or put the value in single quotes to keep the dollar sign.", e.Text)
	}
	if e.Line == 0 {
		e.Line = 1 + slices.IndexFunc(f.lines(), func(line string) bool { return has(line) && !isComment(line) })
	}
	if e.Line == 0 {
		return f.name + ": " + text
	}
	return f.at(e.Line) + ": " + text
}
