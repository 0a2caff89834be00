// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"satld/test/clients/internal/report"
)

// Aspect is a kind of fact.
type Aspect string

// The aspects. From Started on, a fact's subject is a service, or for an order "CLIENT DEPENDENCY".
const (
	Exit       Aspect = "exit"
	Output     Aspect = "output"
	Volumes    Aspect = "volumes" // the named volumes that exist
	Started    Aspect = "started" // the versions that started during the step
	Runs       Aspect = "runs"    // the versions that run after it
	StartOrder Aspect = "start-order"
	StopOrder  Aspect = "stop-order"
	Data       Aspect = "data"  // the marks of earlier steps in its volumes
	Files      Aspect = "files" // those in the container
	Name       Aspect = "name"  // what answers the other containers at its name
	Port       Aspect = "port"  // what answers at its published port
)

var aspects = []Aspect{Exit, Output, Volumes, Started, Runs, StartOrder, StopOrder, Data, Files, Name, Port}

// The values of an order.
const (
	kept   = "kept"
	broken = "broken"
)

// Key names a fact.
type Key struct {
	Aspect  Aspect
	Subject string
}

func (k Key) String() string { return strings.TrimSpace(string(k.Aspect) + " " + k.Subject) }

// Facts is what a user can see after a step. No value is empty.
type Facts map[Key]string

// Get returns a fact, or "".
func (f Facts) Get(a Aspect, subject string) string { return f[Key{a, subject}] }

// Add adds a value to the sorted list that a fact is.
func (f Facts) Add(a Aspect, subject, value string) {
	if value == "" {
		return
	}
	values := []string{value}
	if earlier := f.Get(a, subject); earlier != "" {
		values = append(values, strings.Split(earlier, ", ")...)
	}
	slices.Sort(values)
	if a != Started && a != Runs {
		values = slices.Compact(values) // these two count the replicas
	}
	f[Key{a, subject}] = strings.Join(values, ", ")
}

// keys returns the keys that any of the facts have, with causes before their effects.
func keys(facts ...Facts) []Key {
	all := Facts{}
	for _, f := range facts {
		maps.Copy(all, f)
	}
	return slices.SortedFunc(maps.Keys(all), func(a, b Key) int {
		return cmp.Or(slices.Index(aspects, a.Aspect)-slices.Index(aspects, b.Aspect), cmp.Compare(a.Subject, b.Subject))
	})
}

// History returns the facts that follow from the reports of processes, for a step that began at since.
func (p *Project) History(step Step, since time.Time, processes []report.Process) Facts {
	facts := Facts{}
	starts, stops := map[string][]report.Process{}, map[string][]report.Process{}
	for _, process := range processes {
		name := process.Service
		if process.Started.After(since) {
			starts[name] = append(starts[name], process)
			if !process.OneOff {
				facts.Add(Started, name, process.Version)
			}
		}
		if process.Stopping.After(since) {
			stops[name] = append(stops[name], process)
		}
		if process.Ended.IsZero() {
			facts.Add(Runs, name, process.Version)
		}
	}
	for _, s := range p.inFile() {
		for _, need := range s.needs {
			pair := s.Name + " " + need.on
			facts.Add(StartOrder, pair, order(starts[s.Name], starts[need.on], need.condition.metAtStart))
			// In other commands, Docker's stops are in order only by chance.
			if step.Is("stop", "down") {
				facts.Add(StopOrder, pair, order(stops[s.Name], stops[need.on], endedFirst))
			}
		}
	}
	return facts
}

// order returns whether a rule was kept by all pairs of processes, or "" if there is no pair.
func order(clients, dependencies []report.Process, rule func(client, dependency report.Process) bool) string {
	result := ""
	for _, client := range clients {
		for _, dependency := range dependencies {
			if !rule(client, dependency) {
				return broken
			}
			result = kept
		}
	}
	return result
}

// metAtStart reports whether the dependency had met the condition when the client started.
func (c condition) metAtStart(client, dependency report.Process) bool {
	switch {
	case c == completed:
		return precedes(dependency.Ended, client.Started)
	case c.needsProbe():
		return precedes(dependency.Ready, client.Started)
	default:
		return precedes(dependency.Started, client.Started)
	}
}

func endedFirst(client, dependency report.Process) bool {
	return precedes(client.Ended, dependency.Stopping)
}

func precedes(event, other time.Time) bool { return !event.IsZero() && event.Before(other) }
