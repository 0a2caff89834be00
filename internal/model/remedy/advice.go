// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"fmt"
	"slices"
	"strings"
)

// Advice is what to try, in order. Its commands are in backticks, and work when they are pasted.
type Advice []Step

// Step is a part of some advice.
type Step struct {
	// Text is whole sentences. Before an Edit, the last one lacks its end, as in "Raise the limit".
	Text string
	Edit *Edit `json:",omitempty"`
}

// Edit is a change to the settings of a service. It has Flags, or else it changes the service's Compose file.
type Edit struct {
	Service string   // its name, or its key in the file
	Flags   []string `json:",omitempty"` // of `satl service update`
	Set     []Entry  `json:",omitempty"`
	Remove  []string `json:",omitempty"` // keys and labels that the file may have, such as "mem_limit"
}

// Say returns advice that changes no setting. There is none for "".
func Say(text string) Advice {
	if text == "" {
		return nil
	}
	return Advice{{Text: text}}
}

// Sayf is like Say, with a format.
func Sayf(format string, args ...any) Advice { return Say(fmt.Sprintf(format, args...)) }

// Then returns the advice, followed by more.
func (a Advice) Then(more Advice) Advice { return slices.Concat(a, more) }

// String returns the advice in one line, in which its YAML is in backticks too.
func (a Advice) String() string {
	var texts []string
	for _, step := range a {
		texts = append(texts, step.String())
	}
	return strings.Join(texts, " ")
}

// String returns the step in one line.
func (s Step) String() string {
	if s.Edit == nil {
		return s.Text
	}
	return s.Text + s.Edit.String() + "."
}

// String returns the end of a sentence such as "Raise the limit", without a period. That is one of
//
//	: `satl service update --limit-cpu 2 web`
//	 in the Compose file, in place of any cpus: `services: {web: {deploy: {resources: {limits: {cpus: "2"}}}}}`
func (e *Edit) String() string {
	switch {
	case len(e.Flags) > 0 && e.Service == "": // it gets a name when it is created
		return ": " + Shell(e.Flags...)
	case len(e.Flags) > 0:
		return ": " + Command(slices.Concat([]string{"service", "update"}, e.Flags, []string{e.Service})...)
	case len(e.Set) == 0:
		return " in the Compose file: remove the " + strings.Join(e.Remove, " and the ")
	}
	return e.leadIn() + " `" + e.flowYAML() + "`"
}

// leadIn returns the end of the sentence before the YAML.
func (e *Edit) leadIn() string {
	if len(e.Remove) == 0 {
		return " in the Compose file:"
	}
	return " in the Compose file, in place of any " + strings.Join(e.Remove, " or ") + ":"
}

// Paragraph is a piece of advice, and the lines of YAML that follow it, if any.
type Paragraph struct {
	Text string
	YAML []string
}

// Paragraphs splits the advice after each piece of YAML, which gets a line for each key.
func (a Advice) Paragraphs() (all []Paragraph) {
	done := 0
	for i, step := range a {
		if step.Edit == nil || len(step.Edit.Set) == 0 {
			continue
		}
		text := a[done:i].Then(Say(step.Text + step.Edit.leadIn()))
		all, done = append(all, Paragraph{text.String(), step.Edit.blockYAML()}), i+1
	}
	if done < len(a) {
		all = append(all, Paragraph{Text: a[done:].String()})
	}
	return all
}

// Lines returns the paragraphs, each in one line, and their YAML indented below them.
func (a Advice) Lines() (lines []string) {
	for _, p := range a.Paragraphs() {
		lines = append(append(lines, p.Text), indent(p.YAML)...)
	}
	return lines
}
