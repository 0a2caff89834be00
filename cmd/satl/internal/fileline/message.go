// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"errors"
	"io/fs"
	"strings"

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
	for _, subject := range subjectsOf(err) {
		lines = append(lines, search{f, subject, unmerged || subject.Interpolating}.explainLoading())
	}
	return located{err, strings.Join(lines, "\n")}
}

// OfDeploy adds a line to an error about a project that has loaded, if it has a refusal or is about a file.
func (f *Files) OfDeploy(err error) error {
	if err == nil || errors.As(err, new(located)) {
		return err
	}
	s := search{Files: f, Subject: subjectOf(err)}
	text := s.explain()
	if lines := s.Advice.Lines(); len(lines) > 1 { // its YAML gets a line for each key
		text = strings.Replace(text, s.InlineAdvice(), strings.Join(lines, "\n"), 1)
	}
	if text == err.Error() {
		return err
	}
	return located{err, text}
}

// subjectOf returns the subject of an error from its types.
func subjectOf(err error) reason.Subject {
	s := reason.Subject{Refusal: refusal.Of(err), Text: err.Error()}
	s.Short = strings.Replace(s.Text, "Error response from daemon: ", "", 1)
	if s.Value != "" {
		s.Values = []string{s.Value}
	}
	return withFile(s, err)
}

// subjectsOf returns a subject for each part of an error of loading. Only the errors of the libraries are read as text.
func subjectsOf(err error) (all []reason.Subject) {
	joined, isJoined := err.(interface{ Unwrap() []error }) //nolint:errorlint // the text of a wrapper belongs to no single part
	isOurs := refusal.Of(err).Path() != ""
	switch {
	case isOurs && isJoined:
		for _, part := range joined.Unwrap() {
			all = append(all, subjectOf(part))
		}
	case isOurs:
		all = append(all, subjectOf(err))
	case errors.As(err, new(*fs.PathError)): // its path may have a line break
		all = append(all, withFile(reason.SubjectOf(err.Error()), err))
	default:
		for _, line := range reason.LoaderLines(err.Error()) {
			all = append(all, reason.SubjectOf(line))
		}
	}
	return all
}

// withFile adds the file that an error could not read.
func withFile(s reason.Subject, err error) reason.Subject {
	unread, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return s
	}
	s.Unread = unread.Path
	if errors.Is(unread, fs.ErrNotExist) {
		s.Kind = reason.MissingFile
	}
	return s
}

// explainLoading is explain for a file that does not load, whose indentation may be the real mistake.
func (s search) explainLoading() string {
	service, ok := s.outdentedKey()
	if !ok {
		return s.explain()
	}
	text := service.at() + ": " + service.name() + " is read as the name of a service: if it is a key of the service above, indent it like the other keys"
	if isSection(service.name()) {
		text += ". If it declares " + service.name() + ", begin the line without spaces"
	}
	return text
}

// explain returns the message with its line and its next step.
func (s search) explain() string {
	if len(s.given) == 0 {
		return s.Text
	}
	n, ok := s.find()
	if !ok {
		return s.Text + s.keyAdvice(nil) + s.nextStep()
	}
	isEmpty := n.isScalar() && n.value.ShortTag() == "!!null"
	if isEmpty && s.File != "" && s.Kind != reason.UnknownKey {
		return n.at() + ": " + s.Short + ", but it is empty: indent the lines that belong to it, or remove it"
	}
	if s.Kind == reason.WrongShape && n.isBelowKey() {
		return n.file.at(n.value.Line) + ": " + s.Short + ": " + writeKeyOrItem
	}
	return n.at() + ": " + s.Short + s.keyAdvice(n.children()) + s.nextStep()
}
