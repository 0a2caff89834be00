// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Entry is a value for a Compose file, and the keys that lead to it within a service.
type Entry struct {
	Path  []string
	Value string   `json:",omitempty"` // as YAML
	Items []string `json:",omitempty"` // in place of Value, those of a list
}

// entry returns what a change writes into a file.
func (c Change) entry() Entry {
	e := Entry{Path: c.Setting.Path()}
	switch {
	case c.entries != nil:
		for _, text := range c.entries {
			e.Items = append(e.Items, quote(text))
		}
	case spellings[c.Setting].plain:
		e.Value = c.Value
	default:
		e.Value = quote(c.Value)
	}
	return e
}

var (
	plainKey = regexp.MustCompile(`^[a-zA-Z][\w.-]*$`)
	keyword  = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`) // YAML reads these as no strings
)

// escapes keep Compose from taking a dollar for a variable, and a backtick from ending the YAML.
var escapes = strings.NewReplacer("$", "$$", "`", `\x60`)

// quote returns a string of YAML, whose escapes include those of Go.
func quote(text string) string { return escapes.Replace(strconv.QuoteToASCII(text)) }

// node is a key of YAML. It has either a value or more keys.
type node struct {
	key   string
	value Entry
	below []*node
}

// tree returns the part of a Compose file that has the entries.
func (e *Edit) tree() *node {
	key := e.Service
	if !plainKey.MatchString(key) || keyword.MatchString(key) {
		key = quote(key)
	}
	root := &node{key: "services"}
	for _, entry := range e.Set {
		n := root.child(key)
		for _, key := range entry.Path {
			n = n.child(key)
		}
		n.value = entry
	}
	return root
}

// child returns the node below n that has a key, and adds it if there is none.
func (n *node) child(key string) *node {
	if i := slices.IndexFunc(n.below, func(c *node) bool { return c.key == key }); i >= 0 {
		return n.below[i]
	}
	n.below = append(n.below, &node{key: key})
	return n.below[len(n.below)-1]
}

func (e *Edit) flowYAML() string    { return e.tree().flow() }
func (e *Edit) blockYAML() []string { return e.tree().block() }

// flow returns a node in one line.
func (n *node) flow() string {
	if n.value.Items != nil {
		return n.key + ": [" + strings.Join(n.value.Items, ", ") + "]"
	}
	if n.below == nil {
		return n.key + ": " + n.value.Value
	}
	var pairs []string
	for _, c := range n.below {
		pairs = append(pairs, c.flow())
	}
	return n.key + ": {" + strings.Join(pairs, ", ") + "}"
}

// block returns a node with a line for each key and item.
func (n *node) block() []string {
	if n.value.Value != "" {
		return []string{n.key + ": " + n.value.Value}
	}
	var inner []string
	for _, item := range n.value.Items {
		inner = append(inner, "- "+item)
	}
	for _, c := range n.below {
		inner = append(inner, c.block()...)
	}
	return append([]string{n.key + ":"}, indent(inner)...)
}

func indent(lines []string) (indented []string) {
	for _, line := range lines {
		indented = append(indented, "  "+line)
	}
	return indented
}
