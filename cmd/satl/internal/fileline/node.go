// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"iter"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// node is a key with its value, an item of a list, or a document.
type node struct {
	file  *file
	key   *yaml.Node // has the line; for an item or a document, its value
	value *yaml.Node // never an alias
}

func newNode(f *file, key, value *yaml.Node) node {
	if value.Alias != nil {
		value = value.Alias
	}
	return node{f, key, value}
}

func (n node) at() string { return n.file.at(n.key.Line) }

func (n node) isScalar() bool { return n.value.Kind == yaml.ScalarNode }

func (n node) isList() bool { return n.value.Kind == yaml.SequenceNode }

// isBelowKey reports whether a value is a text without quotes that begins on a later line than its key.
// Its lines were probably meant as keys or items.
func (n node) isBelowKey() bool {
	return n.isScalar() && n.value.Style == 0 && n.value.Line > n.key.Line
}

// name returns the key. An item such as NAME=value stands for the key NAME.
func (n node) name() string {
	if n.key != n.value {
		return n.key.Value
	}
	name, _, _ := strings.Cut(n.value.Value, "=")
	return name
}

// children returns the items of a list, or the keys of a mapping with those that << merges into it.
func (n node) children() (all []node) {
	if n.isList() {
		for _, item := range n.value.Content {
			all = append(all, newNode(n.file, item, item))
		}
		return all
	}
	taken, seen := map[string]bool{}, map[*yaml.Node]bool{}
	var add func(from node)
	add = func(from node) {
		if from.value.Kind != yaml.MappingNode || seen[from.value] {
			return
		}
		seen[from.value] = true
		var merged []node
		for pair := range slices.Chunk(from.value.Content, 2) {
			child := newNode(n.file, pair[0], pair[1])
			switch {
			case child.name() == "<<" && child.isList():
				merged = append(merged, child.children()...)
			case child.name() == "<<":
				merged = append(merged, child)
			case !taken[child.name()]:
				taken[child.name()], all = true, append(all, child)
			}
		}
		for _, m := range merged {
			add(m)
		}
	}
	add(n)
	return all
}

func (n node) get(name string) []node {
	return slices.DeleteFunc(n.children(), func(child node) bool { return child.name() != name })
}

// written returns a node and all below it, without following aliases.
func (n node) written() iter.Seq[node] {
	return func(yield func(node) bool) {
		for queue := []node{n}; len(queue) > 0 && yield(queue[0]); queue = queue[1:] {
			parent := queue[0].value
			for i, child := range parent.Content {
				switch {
				case child.Alias != nil:
				case parent.Kind == yaml.SequenceNode:
					queue = append(queue, node{n.file, child, child})
				case i%2 == 1:
					queue = append(queue, node{n.file, parent.Content[i-1], child})
				}
			}
		}
	}
}

func children(nodes []node) (all []node) {
	for _, n := range nodes {
		all = append(all, n.children()...)
	}
	return all
}

// get returns a key of each of some nodes.
func get(nodes []node, name string) (all []node) {
	for _, n := range nodes {
		all = append(all, n.get(name)...)
	}
	return all
}

// inEffect drops the definitions of a key that a later !reset or !override discards.
func inEffect(definitions []node) []node {
	for i, n := range slices.Backward(definitions) {
		switch n.value.Tag {
		case "!reset":
			return definitions[i+1:]
		case "!override":
			return definitions[i:]
		}
	}
	return definitions
}

// only returns the node if all of them are on one line.
func only(nodes []node) (_ node, ok bool) {
	if len(nodes) == 0 || slices.ContainsFunc(nodes, func(n node) bool { return n.file != nodes[0].file || n.key.Line != nodes[0].key.Line }) {
		return node{}, false
	}
	return nodes[0], true
}

func filter(nodes []node, keep func(node) bool) []node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return !keep(n) })
}
