// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"cmp"
	"slices"
	"strings"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
)

// words are the texts of a problem, as far as its statements have been read.
type words struct {
	cause    string
	evidence []string
	advice   remedy.Advice
	deploy   string
	key      string // of the first edit
	note     satl.NoteKind
}

func (p *Problem) words() words {
	w := words{evidence: []string{}}
	for _, part := range p.parts {
		var advice remedy.Advice
		for _, s := range part.statements {
			x := speaker{Statement: s, problem: p, before: w.cause}
			changes := x.changes()
			advice = advice.Then(x.advice(changes))
			if len(changes) > 0 {
				w.key = cmp.Or(w.key, strings.Join(changes[0].Setting.Path(), "."))
			}
			if s.Deploy.Number != 0 {
				w.deploy = advice.String()
			}
			if !part.borrowed {
				w.read(x)
			}
		}
		switch part.rank {
		case last:
			w.advice = w.advice.Then(advice)
		case first:
			w.advice = advice.Then(w.advice)
		case likelier:
			if len(w.advice) > 0 {
				advice = advice.Then(remedy.Say("If that is not the reason:"))
			}
			w.advice = advice.Then(w.advice)
		case only:
			w.advice = advice
		}
	}
	return w
}

// read takes in the cause and the evidence of a statement.
func (w *words) read(x speaker) {
	w.note = cmp.Or(x.note, w.note)
	if x.demotes {
		w.evidence = slices.Insert(w.evidence, 0, w.cause)
	}
	if x.cause != "" {
		w.cause = x.say(x.cause)
	}
	if x.seen != "" {
		w.evidence = append(w.evidence, x.say(x.seen))
	}
	if x.Inner != nil {
		w.evidence = append(w.evidence, x.Inner.words().evidence...)
	}
}

// speaker words one statement.
type speaker struct {
	Statement
	problem *Problem
	before  string // the cause so far
}

func (x *speaker) advice(changes []remedy.Change) remedy.Advice {
	advice := remedy.Say(x.say(x.try))
	if len(changes) > 0 {
		advice = x.problem.Service.Ask(advice.String(), changes...)
	}
	return advice.Then(remedy.Say(x.say(x.then)))
}

// changes returns the edit of the row, unless the rule has worked one out.
func (x *speaker) changes() []remedy.Change {
	if x.Changes != nil {
		return x.Changes
	}
	var all []remedy.Change
	for _, c := range x.edit {
		c.Setting, c.Value, c.Replaces = x.ofProbe(c.Setting), x.say(c.Value), x.Replaces
		all = append(all, c)
	}
	return all
}

// readinessSettings has the twins of the health probe's settings.
var readinessSettings = map[remedy.Setting]remedy.Setting{
	remedy.ProbeHTTP: remedy.ReadyHTTP, remedy.ProbeTCP: remedy.ReadyTCP, remedy.ProbePass: remedy.ReadyPass,
}

// ofProbe returns the setting that belongs to the problem's probe.
func (x *speaker) ofProbe(s remedy.Setting) remedy.Setting {
	if twin, has := readinessSettings[s]; has && x.problem.Readiness {
		return twin
	}
	return s
}

// say fills in the placeholders of a text. Between backticks they are words of a command, and are quoted for a shell.
func (x *speaker) say(text string) string {
	var said strings.Builder
	inCommand := false
	for {
		before, rest, found := strings.Cut(text, "{")
		said.WriteString(before)
		if !found {
			return said.String()
		}
		if strings.Count(before, "`")%2 == 1 {
			inCommand = !inCommand
		}
		name, after, _ := strings.Cut(rest, "}")
		value := x.value(name)
		if inCommand {
			value = remedy.Quote(value)
		}
		said.WriteString(fault.Line(value))
		text = after
	}
}
