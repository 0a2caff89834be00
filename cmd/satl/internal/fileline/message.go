// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"errors"
	"strings"

	"github.com/sirupsen/logrus"

	"satld/internal/model/reason"
	"satld/internal/model/refusal"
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
	if r := refusal.Of(err); len(r.Advice.Lines()) > 1 { // its YAML gets a line for each key
		text = strings.Replace(text, r.InlineAdvice(), strings.Join(r.Advice.Lines(), "\n"), 1)
	}
	return located{err, text + strings.TrimPrefix(err.Error(), first)}
}

// Warn logs a warning that begins with the path of a key, with its line.
func (f *Files) Warn(message string) { logrus.Warn(f.locate(message, false, false)) }

func (f *Files) locate(message string, unmerged, loading bool) string {
	subject, ok := reason.SubjectOf(message)
	switch {
	case len(f.given) == 0, !ok && !loading:
		return message
	case !ok:
		return reason.Plain(message) + f.nextStep(message)
	}
	s := search{f, subject, unmerged || subject.Interpolating}
	if service, ok := s.outdentedKey(); ok && loading {
		text := service.at() + ": " + service.name() + " is read as the name of a service: if it is a key of the service above, indent it like the other keys"
		if isSection(service.name()) {
			text += ". If it declares " + service.name() + ", begin the line without spaces"
		}
		return text
	}
	n, ok := s.find()
	step := ""
	kind, _ := reason.MistakeOf(message)
	inDeploy := kind.ArisesInDeploy() // other refusals of the daemon have their own steps
	if kind == reason.MissingFile {
		inDeploy = ok && subject.Path == "" // else the path may start elsewhere, or be on another node
	}
	if loading || inDeploy {
		step = f.nextStep(message)
	}
	if !ok && !loading && step == "" {
		return message
	} else if !ok {
		return reason.Plain(message) + s.advice(nil) + step
	}
	subject.Text = reason.Plain(subject.Text)
	if isEmpty := n.isScalar() && n.value.ShortTag() == "!!null"; isEmpty && subject.File != "" && !subject.Unknown {
		return n.at() + ": " + subject.Text + ", but it is empty: indent the lines that belong to it, or remove it"
	}
	if kind == reason.WrongShape && n.isBelowKey() {
		return n.file.at(n.value.Line) + ": " + subject.Text + ": " + writeKeyOrItem
	}
	return n.at() + ": " + subject.Text + s.advice(n.children()) + step
}
