// SPDX-License-Identifier: BSD-2-Clause

// Package depends reads what a service depends on from its labels, and puts services in that order.
//
// Rules: docs/reference/compose.md.
package depends

import (
	"slices"
	"strconv"
	"strings"
)

// Labels of a service. Both have items that are separated by commas.
const (
	// LabelAfter has the names of services that must be Healthy before its first tasks start. In a stack, names of
	// its own services need no prefix. Updates wait for the jobs among them.
	LabelAfter = "satl.start.after"
	// LabelCompose is Docker Compose's form of depends_on, with items such as db:service_started:false.
	LabelCompose = "com.docker.compose.depends_on"
)

// optional follows Docker's three fields for required: false, which they cannot express.
const optional = "optional"

// Itself is the name of an item of LabelCompose that is no dependency. Releases up to 0.7.0 mark a migration with it.
const Itself = "."

// Condition is what a service waits for.
type Condition int

// The conditions of depends_on.
const (
	Started Condition = iota
	Healthy
	Completed
)

var conditionNames = []string{"service_started", "service_healthy", "service_completed_successfully"}

func (c Condition) String() string { return conditionNames[c] }

// ParseCondition returns the condition with a name. An unknown one is Started, which waits least.
func ParseCondition(name string) Condition {
	return Condition(max(slices.Index(conditionNames, name), 0))
}

// Dependency is a service that another one starts after, and stops before.
type Dependency struct {
	Name      string // may lack the prefix of the stack
	Condition Condition
	Restart   bool // its client restarts with it
	Optional  bool // its client starts even if it fails
}

// Parse returns the dependencies in a value of LabelCompose.
func Parse(value string) (all []Dependency) {
	for _, item := range List(value) {
		name, rest, _ := strings.Cut(item, ":")
		if name == Itself {
			continue
		}
		condition, rest, _ := strings.Cut(rest, ":")
		restart, rest, _ := strings.Cut(rest, ":")
		all = append(all, Dependency{name, ParseCondition(condition), restart == "true", rest == optional})
	}
	return all
}

// Of returns the dependencies in the labels of a service, each once.
func Of(labels map[string]string) []Dependency {
	all := Parse(labels[LabelCompose])
	for _, name := range After(labels) {
		if i := slices.IndexFunc(all, func(d Dependency) bool { return d.Name == name }); i >= 0 {
			all[i].Condition, all[i].Optional = max(all[i].Condition, Healthy), false
		} else {
			all = append(all, Dependency{Name: name, Condition: Healthy})
		}
	}
	return all
}

// After returns the names in LabelAfter.
func After(labels map[string]string) []string { return List(labels[LabelAfter]) }

// Names returns the names of all dependencies.
func Names(labels map[string]string) (names []string) {
	for _, d := range Of(labels) {
		names = append(names, d.Name)
	}
	return names
}

// List returns the items of lists that are separated by commas, without duplicates.
func List(lists ...string) (all []string) {
	for _, list := range lists {
		for item := range strings.SplitSeq(list, ",") {
			if item = strings.TrimSpace(item); item != "" && !slices.Contains(all, item) {
				all = append(all, item)
			}
		}
	}
	return all
}

// Format returns the value of LabelCompose.
func Format(all []Dependency) string {
	var list []string
	for _, d := range all {
		item := d.Name + ":" + d.Condition.String() + ":" + strconv.FormatBool(d.Restart)
		if d.Optional {
			item += ":" + optional
		}
		list = append(list, item)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}
