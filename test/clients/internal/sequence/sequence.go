// SPDX-License-Identifier: BSD-2-Clause

// Package sequence generates, reads, judges and shortens the sequences of the differential test, which
// compares satl compose with Docker Compose. It starts nothing. See docs/internals/testing.md for the format.
package sequence

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Verb is the first word of a step.
type Verb string

// The verbs. Only Compose and Crash reach an engine.
const (
	Define  Verb = "service" // NAME SETTING...: adds a service to the file
	Edit    Verb = "edit"    // NAME SETTING...
	Remove  Verb = "remove"  // NAME: deletes a service from the file
	Compose Verb = "compose" // ARGUMENT...
	Crash   Verb = "crash"   // NAME: its processes exit with 1
)

// Step is one line of a sequence.
type Step struct {
	Verb Verb
	Args []string
	// Docker is what was observed with Docker after the step.
	Docker Facts
	// Printed is what Docker Compose printed. It explains a failure, and is not recorded.
	Printed string
}

func (s Step) String() string { return string(s.Verb) + " " + strings.Join(s.Args, " ") }

// Observed reports whether the step reaches an engine, and so has facts.
func (s Step) Observed() bool { return s.Verb == Compose || s.Verb == Crash }

// Command returns the command of Compose, such as up, or else the verb. Flags before it are single words.
func (s Step) Command() string {
	i := slices.IndexFunc(s.Args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if s.Verb != Compose || i < 0 {
		return string(s.Verb)
	}
	return s.Args[i]
}

// Is reports whether the step has one of these commands.
func (s Step) Is(commands ...string) bool { return slices.Contains(commands, s.Command()) }

// DockerArgs returns the arguments for Docker Compose, whose up would stay attached.
func (s Step) DockerArgs() []string {
	if s.Is("up") && !slices.Contains(s.Args, "-d") {
		return append(slices.Clone(s.Args), "-d")
	}
	return s.Args
}

// Sequence is the life of one project.
type Sequence []Step

// String returns the text that Parse reads.
func (s Sequence) String() string {
	var b strings.Builder
	for _, step := range s {
		fmt.Fprintln(&b, step)
		for _, key := range keys(step.Docker) {
			fmt.Fprintf(&b, "\t%s: %s\n", key, step.Docker[key])
		}
	}
	return b.String()
}

// WithoutFacts returns a copy of the steps alone.
func (s Sequence) WithoutFacts() Sequence {
	var steps Sequence
	for _, step := range s {
		steps = append(steps, Step{Verb: step.Verb, Args: slices.Clone(step.Args)})
	}
	return steps
}

// Parse reads a sequence.
func Parse(text string) (Sequence, error) {
	var s Sequence
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if !strings.HasPrefix(line, "\t") {
			s = append(s, Step{Verb: Verb(words[0]), Args: words[1:], Docker: Facts{}})
			continue
		}
		key, value, found := strings.Cut(line[1:], ": ")
		if !found || len(s) == 0 {
			return nil, fmt.Errorf("line %d: %q is not a fact of a step", i+1, line)
		}
		aspect, subject, _ := strings.Cut(key, " ")
		if !slices.Contains(aspects, Aspect(aspect)) {
			return nil, fmt.Errorf("line %d: unknown fact %q", i+1, aspect)
		}
		s[len(s)-1].Docker[Key{Aspect(aspect), subject}] = value
	}
	return s, s.check()
}

// check returns an error if the sequence cannot be played.
func (s Sequence) check() error {
	var p Project
	for _, step := range s {
		if err := p.Apply(step); err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
	}
	if !slices.ContainsFunc(s, Step.Observed) {
		return errors.New("the sequence has no command")
	}
	return nil
}
