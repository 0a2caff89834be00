// SPDX-License-Identifier: BSD-2-Clause

package datapath

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"satld/internal/util/nested"
)

// Label is the engine label in which a node reports its broken paths to the managers.
const Label = "satl.datapath.problems"

// mostNamed bounds the nodes of a Problem in a label or a text.
const mostNamed = 8

// Fault is how a path is broken.
type Fault struct {
	Kind
	Loss Loss
}

// Problem says that the paths from a node to some others are broken in the same way.
type Problem struct {
	Fault
	Nodes []string // IDs
}

// Problems returns the problems in a fixed order. nodes has the IDs of the nodes with each fault.
func Problems(nodes map[Fault][]string) (all []Problem) {
	merged := make(map[Fault][]string)
	for f, ids := range nodes {
		if f.Loss == All {
			f.MTU = 0
		}
		merged[f] = append(merged[f], ids...)
	}
	for f, ids := range merged {
		all = append(all, Problem{f, slices.Compact(slices.Sorted(slices.Values(ids)))})
	}
	slices.SortFunc(all, func(a, b Problem) int { return strings.Compare(fmt.Sprint(a.Fault), fmt.Sprint(b.Fault)) })
	return all
}

// Encode returns the value of Label. The nodes that it omits report the problem themselves, if this one has tasks.
func Encode(problems []Problem) (string, error) {
	problems = slices.Clone(problems)
	for i, p := range problems {
		problems[i].Nodes = p.Nodes[:min(len(p.Nodes), mostNamed)]
	}
	text, err := json.Marshal(problems)
	return string(text), err
}

// Decode reads the value of Label, which may be empty.
func Decode(label string) (problems []Problem, err error) {
	err = json.Unmarshal([]byte(cmp.Or(label, "null")), &problems)
	return problems, err
}

// Describe says what is broken between a node and the others, and what to try. name returns what to call a node.
func (p Problem) Describe(node string, name func(id string) string) string {
	var names []string
	for _, id := range p.Nodes {
		names = append(names, name(id))
	}
	slices.Sort(names)
	others := strings.Join(names[:min(len(names), mostNamed)], ", ")
	if len(names) > mostNamed {
		others += fmt.Sprintf(" and %d more", len(names)-mostNamed)
	}
	networks, ports := "overlay networks", fmt.Sprint("port ", p.Port)
	if p.Encrypted {
		networks, ports = "encrypted networks", fmt.Sprintf("ports %d to %d", p.Port, p.Port+2)
	}
	if p.Loss == Large {
		return fmt.Sprintf("%s lose large packets (%d bytes) between %s and %s, but not small ones: give the nodes' interfaces the MTU of the path between them",
			networks, p.MTU, node, others)
	}
	text := fmt.Sprintf("%s carry no packets between %s and %s, although satld answers: allow UDP %s between them, in both directions", networks, node, others, ports)
	if !p.Encrypted {
		text += ". Behind NAT, satld drops these packets unless they come from the same address as their node's TCP connections"
	}
	return text
}

// Summarize describes the problems of a cluster, which are given by the ID of the node that has them. It names each
// path once, and begins with the node that has the most: its firewall or interface is the likely cause.
func Summarize(problems map[string][]Problem, name func(id string) string) (lines []string) {
	type end struct {
		Fault
		node string
	}
	others := make(map[end]map[string]bool)
	for node, own := range problems {
		for _, p := range own {
			for _, other := range p.Nodes {
				nested.Put(others, end{p.Fault, node}, other, true)
				nested.Put(others, end{p.Fault, other}, node, true)
			}
		}
	}
	ends := slices.SortedFunc(maps.Keys(others), func(a, b end) int {
		return cmp.Or(len(others[b])-len(others[a]), strings.Compare(name(a.node), name(b.node)), strings.Compare(fmt.Sprint(a), fmt.Sprint(b)))
	})
	for _, e := range ends {
		if len(others[e]) > 0 {
			lines = append(lines, Problem{e.Fault, slices.Collect(maps.Keys(others[e]))}.Describe("node "+name(e.node), name))
		}
		for other := range others[e] {
			delete(others[end{e.Fault, other}], e.node)
		}
	}
	return lines
}
