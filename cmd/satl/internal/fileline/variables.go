// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/sirupsen/logrus"
)

const unsetVariable = "The %q variable is not set. Defaulting to a blank string."

var variableName = regexp.MustCompile(`\w+`)

// useOf matches a variable that has no default.
func useOf(name string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[^$])(?:\$\$)*\$(?:` + name + `\b|\{` + name + `\})`)
}

// Substitute is a template.Substitute that warns once about an unset variable, with the lines that use it.
func (f *Files) Substitute(text string, env template.Mapping) (string, error) {
	replace := func(reference string, env template.Mapping, c *template.Config) (string, error) {
		value, set, err := template.DefaultReplacementAppliedFunc(reference, env, c)
		if !set && err == nil {
			f.warnOfUnset(variableName.FindString(reference))
		}
		return value, err
	}
	return template.SubstituteWithOptions(text, env, template.WithoutLogging, template.WithReplacementFunction(replace))
}

func (f *Files) warnOfUnset(name string) {
	if slices.Contains(f.unset, name) {
		return
	}
	use, text := useOf(name), fmt.Sprintf(unsetVariable, name)
	var lines []string
	for _, n := range f.scalars(func(n node) bool { return use.MatchString(n.value.Value) }) {
		lines = append(lines, n.at())
	}
	if len(lines) > 0 {
		text = strings.Join(slices.Compact(lines), ", ") + ": " + text
	}
	if f.unset = append(f.unset, name); len(f.unset) == 1 {
		text += " " + f.howToSet(name) + " For a dollar sign, write $$."
	}
	logrus.Warn(text)
}

// howToSet says where a variable of the Compose file gets its value.
func (f *Files) howToSet(name string) string {
	if f.EnvFile == "" {
		return "Set it in the shell, with 'export " + name + "=VALUE'."
	}
	step := "Set it with the line " + name + "=VALUE in " + f.EnvFile + "."
	if len(get(children(get(f.all(), "services")), "env_file")) > 0 {
		step += " The key env_file sets variables only inside the container."
	}
	return step
}
