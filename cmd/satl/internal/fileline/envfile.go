// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sirupsen/logrus"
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

// The messages of compose-go's parser, which has no types for them.
var (
	badEnvName   = regexp.MustCompile(`^line (\d+): (?:key cannot contain|unexpected character)`)
	openEnvQuote = regexp.MustCompile(`^line \d+: unterminated quoted value (.+)`)
	badEnvDollar = regexp.MustCompile(`^Invalid template: (".*")`)
	unsetInEnv   = regexp.MustCompile(`^The "(\w+)" variable is not set`)
)

// explain rewords a message of the parser. It leaves out the value, which may be a password.
func (f envFile) explain(message string) string {
	if m := badEnvName.FindStringSubmatch(message); m != nil {
		return f.shortName() + ":" + m[1] + ": this line does not begin with a name: write NAME=value, with only letters, digits and _ in the name, or begin a comment with #"
	}
	if m := openEnvQuote.FindStringSubmatch(message); m != nil {
		return f.lineWith(literal(m[1])) + ": a quote on this line is never closed: add the second one at the end of the value"
	}
	if m := badEnvDollar.FindStringSubmatch(message); m != nil {
		if value, err := strconv.Unquote(m[1]); err == nil {
			return f.lineWith(literal(value)) + ": a $ in this value begins a variable that has no end: put the value in single quotes to keep it as it is"
		}
	}
	if m := unsetInEnv.FindStringSubmatch(message); m != nil {
		return f.lineWith(useOf(m[1]).MatchString) + ": " + fmt.Sprintf(unsetVariable, m[1]) + " Set it further up, or put the value in single quotes to keep the dollar sign."
	}
	return f.name + ": " + message
}

func literal(text string) func(string) bool {
	return func(line string) bool { return strings.Contains(line, text) }
}

// lineWith returns the first line that matches and is no comment, or else only the file.
func (f envFile) lineWith(matches func(line string) bool) string {
	i := slices.IndexFunc(f.lines(), func(line string) bool { return matches(line) && !isComment(line) })
	if i < 0 {
		return f.name
	}
	return f.at(i + 1)
}
