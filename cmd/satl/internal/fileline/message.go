// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/sirupsen/logrus"

	"satld/internal/model/reason"
	"satld/internal/model/remedy"
)

// located is an error that has all the lines that it can get.
type located struct {
	error
	text string
}

func (e located) Error() string { return e.text }
func (e located) Unwrap() error { return e.error }

// OfLoader adds lines to an error of compose-go, or of what has checked its model.
func (f *Files) OfLoader(err error) error { return f.ofLoader(err, false) }

// OfStackLoader adds lines to an error of docker's loader, which checks each file by itself.
func (f *Files) OfStackLoader(err error) error { return f.ofLoader(err, true) }

func (f *Files) ofLoader(err error, unmerged bool) error {
	if err == nil || errors.As(err, new(located)) {
		return err
	}
	if text := f.syntaxError(); text != "" {
		return located{err, text}
	}
	var lines []string
	for _, line := range reason.LoaderLines(err.Error()) {
		lines = append(lines, f.locate(line, unmerged, true))
	}
	return located{err, strings.Join(lines, "\n")}
}

// OfDeploy adds a line to an error about a project that has loaded, such as a refusal of the daemon.
func (f *Files) OfDeploy(err error) error {
	if err == nil || errors.As(err, new(located)) {
		return err
	}
	first, _, _ := strings.Cut(err.Error(), "\n") // the others may have the output of a task
	text := f.locate(first, false, false)
	if text == first {
		return err
	}
	if len(remedy.Unfold(text)[0].YAML) > 0 {
		text = strings.Join(remedy.Lines(text), "\n")
	}
	return located{err, text + strings.TrimPrefix(err.Error(), first)}
}

func (f *Files) locate(message string, unmerged, loading bool) string {
	subject, ok := reason.SubjectOf(message)
	switch {
	case len(f.given) == 0, !ok && !loading:
		return message
	case !ok:
		return message + f.nextStep(message, node{})
	}
	s := search{f, subject, unmerged || subject.Interpolating}
	if service, ok := s.outdentedKey(); ok && loading {
		return service.at() + ": " + service.name() + " is read as the name of a service: if it is a key of the service above, indent it like the other keys"
	}
	n, ok := s.find()
	step := ""
	if kind, _ := reason.MistakeOf(message); loading || kind.IsUndeclared() { // the daemon's refusals have their own
		step = f.nextStep(message, n)
	}
	if !ok {
		return message + s.advice(nil) + step
	}
	if isEmpty := n.isScalar() && n.value.ShortTag() == "!!null"; isEmpty && subject.File != "" && !subject.Unknown {
		return n.at() + ": " + subject.Text + ", but it is empty: indent the lines that belong to it, or remove it"
	}
	return n.at() + ": " + subject.Text + s.advice(n.children()) + step
}

var variableName = regexp.MustCompile(`\w+`)

// Substitute returns a template.Substitute whose warning about an unset variable has the lines that use it.
func (f *Files) Substitute() func(string, template.Mapping) (string, error) {
	warned := map[[2]string]bool{}
	return func(text string, env template.Mapping) (string, error) {
		replace := func(reference string, env template.Mapping, c *template.Config) (string, error) {
			value, set, err := template.DefaultReplacementAppliedFunc(reference, env, c)
			if set || err != nil {
				return value, err
			}
			name := variableName.FindString(reference)
			if use := [2]string{text, name}; !warned[use] {
				warned[use] = true
				logrus.Warnf("%sThe %q variable is not set. Defaulting to a blank string.", f.linesWith(text), name)
			}
			return value, nil
		}
		return template.SubstituteWithOptions(text, env, template.WithoutLogging, template.WithReplacementFunction(replace))
	}
}

// linesWith returns the lines that have a value, as the start of a message.
func (f *Files) linesWith(value string) string {
	var lines []string
	for _, n := range f.scalars(func(n node) bool { return n.value.Value == value }) {
		lines = append(lines, n.at())
	}
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(slices.Compact(lines), ", ") + ": "
}
