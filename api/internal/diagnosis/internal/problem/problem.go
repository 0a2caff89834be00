// SPDX-License-Identifier: BSD-2-Clause

// Package problem has the kinds of problems that a service can have, and one table of their words and their advice.
//
// A rule of package diagnosis picks rows of that table, and gives them facts. Problem.Words makes the sentences last.
// To add a kind, add a row to the file of its subject, and a rule to the list that covers it.
package problem

import (
	"cmp"
	"slices"
	"time"

	"satld/api/satl"
	"satld/internal/model/remedy"
)

// Statement is a row of the table, with the facts that its placeholders stand for.
type Statement struct {
	Facts

	reason satl.Reason      // its name, if it can be the cause of a problem
	class  satl.ProblemKind // the group that has that reason
	note   satl.NoteKind    // instead of both, if it changes no state
	key    string           // of a Compose file, unless an edit tells

	cause    string // replaces the cause so far, which is {cause}
	seen     string // a line of evidence
	demotes  bool   // the cause so far becomes the first evidence
	try      string // sentences; the last one leads up to the edit, if there is one
	edit     []remedy.Change
	then     string           // sentences after the edit
	settings []remedy.Setting // one for each {setting} in try and then
}

// With returns the statement with its facts.
func (s Statement) With(f Facts) Statement {
	s.Facts = f
	return s
}

// rank says where the advice of some statements goes.
type rank int

const (
	last     rank = iota
	first         // before the advice so far
	likelier      // likewise, and that follows as the alternative
	only          // in place of it
)

type part struct {
	rank       rank
	statements []Statement
	borrowed   bool // they count only for their advice
}

// Problem is why a task or a service does not serve: a cause, and statements about its circumstances.
type Problem struct {
	Service   remedy.Service
	Readiness bool // the probe that it is about is the readiness probe

	// These are as in satl.Problem.
	TaskID, Task, Node string
	At                 time.Time
	Console            []string
	LastWords          string
	Required           *satl.Required
	Job                string
	OtherPorts         []uint16
	Tentative          bool

	parts []part
}

// New returns a problem of a service that consists of some statements.
func New(service remedy.Service, s ...Statement) *Problem {
	return (&Problem{Service: service}).Add(s...)
}

// Add adds statements whose advice comes last.
func (p *Problem) Add(s ...Statement) *Problem { return p.add(last, s) }

// Lead adds statements whose advice comes first.
func (p *Problem) Lead(s ...Statement) *Problem { return p.add(first, s) }

// Suspect adds statements about the likely reason. The advice so far becomes the alternative to theirs.
func (p *Problem) Suspect(s ...Statement) *Problem { return p.add(likelier, s) }

// Instead adds statements whose advice replaces the advice so far.
func (p *Problem) Instead(s ...Statement) *Problem { return p.add(only, s) }

// Borrow adds only the advice of another problem.
func (p *Problem) Borrow(other *Problem) *Problem {
	for _, part := range other.parts {
		part.borrowed = true
		p.parts = append(p.parts, part)
	}
	return p
}

func (p *Problem) add(r rank, s []Statement) *Problem {
	if len(s) > 0 {
		p.parts = append(p.parts, part{rank: r, statements: s})
	}
	return p
}

// Since sets the time of a problem that no task has.
func (p *Problem) Since(at time.Time) *Problem {
	p.At = at
	return p
}

// Clone returns a copy to which statements can be added.
func (p *Problem) Clone() *Problem {
	c := *p
	c.parts = slices.Clone(p.parts)
	return &c
}

// main returns the last statement that names a cause.
func (p *Problem) main() (found Statement) {
	for _, part := range p.parts {
		for _, s := range part.statements {
			if s.reason != "" && !part.borrowed {
				found = s
			}
		}
	}
	return found
}

// Kind returns the group that the problem belongs to.
func (p *Problem) Kind() satl.ProblemKind {
	class := p.main().class
	if p.Readiness && class == satl.ProbeFails {
		return satl.NotReady
	}
	return class
}

// Is reports whether a row names the cause of the problem, or of one that it quotes.
func (p *Problem) Is(row Statement) bool {
	main := p.main()
	return main.reason == row.reason || main.Inner != nil && main.Inner.Is(row)
}

// SameCause reports whether a reader would take two problems for the same.
func (p *Problem) SameCause(other *Problem) bool { return p.words().cause == other.words().cause }

// Words returns the problem as clients get it. p may be nil.
func (p *Problem) Words() *satl.Problem {
	if p == nil {
		return nil
	}
	main, w := p.main(), p.words()
	return &satl.Problem{
		Kind: p.Kind(), Reason: main.reason, Key: cmp.Or(main.key, w.key), Facts: main.Facts.Facts,
		Cause: w.cause, Evidence: w.evidence, Advice: w.advice.String(), Steps: w.advice, Deploy: w.deploy,
		Console: p.Console, LastWords: p.LastWords, Required: p.Required, Job: p.Job, OtherPorts: p.OtherPorts, Tentative: p.Tentative,
		TaskID: p.TaskID, Task: p.Task, Node: p.Node, At: p.At,
	}
}

// Note returns a problem that changes no state as clients get it. Its last row with a kind of note gives that.
func (p *Problem) Note() satl.Note {
	w := p.words()
	return satl.Note{Kind: w.note, Text: w.cause, Advice: w.advice.String(), Steps: w.advice}
}
