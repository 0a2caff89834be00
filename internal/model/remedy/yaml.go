// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// entry is a value of a Compose file, as YAML, and the keys that lead to it.
type entry struct {
	path  []string
	value string
}

// fold returns the part of a Compose file that makes some changes to a service, in one line.
func fold(service string, changes []Change) string {
	var entries []entry
	for _, c := range changes {
		value := c.Value
		if c.entries != nil {
			var quoted []string
			for _, text := range c.entries {
				quoted = append(quoted, quote(text))
			}
			value = "[" + strings.Join(quoted, ", ") + "]"
		} else if !spellings[c.Setting].plain {
			value = quote(value)
		}
		entries = append(entries, entry{c.Setting.Path(), value})
	}
	if !plainKey.MatchString(service) || keyword.MatchString(service) {
		service = quote(service)
	}
	return "services: {" + service + ": " + mapping(entries) + "}"
}

var (
	plainKey = regexp.MustCompile(`^[a-zA-Z][\w.-]*$`)
	keyword  = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`) // YAML reads these as no strings
)

// escapes keep Compose from taking a dollar for a variable, and a backtick from ending the YAML.
var escapes = strings.NewReplacer("$", "$$", "`", `\x60`)

// quote returns a string of YAML, whose escapes include those of Go.
func quote(text string) string { return escapes.Replace(strconv.QuoteToASCII(text)) }

func mapping(entries []entry) string {
	var keys, pairs []string
	for _, e := range entries {
		key := e.path[0]
		if slices.Contains(keys, key) {
			continue
		}
		keys = append(keys, key)
		if len(e.path) > 1 {
			e.value = mapping(below(key, entries))
		}
		pairs = append(pairs, key+": "+e.value)
	}
	return "{" + strings.Join(pairs, ", ") + "}"
}

func below(key string, entries []entry) (inner []entry) {
	for _, e := range entries {
		if e.path[0] == key {
			inner = append(inner, entry{e.path[1:], e.value})
		}
	}
	return inner
}

// Paragraph is a piece of advice, and the lines of YAML that follow it, if any.
type Paragraph struct {
	Text string
	YAML []string
}

var folded = regexp.MustCompile("`(services: \\{[^`]*\\})`\\.?")

// Unfold splits advice at its YAML, and writes that as a Compose file does, with a line for each key.
func Unfold(advice string) (all []Paragraph) {
	done := 0
	for _, at := range folded.FindAllStringSubmatchIndex(advice, -1) {
		lines, err := unfold(advice[at[2]:at[3]])
		if err != nil {
			continue // it only looks like ours, so it stays text
		}
		all = append(all, Paragraph{strings.TrimSpace(advice[done:at[0]]), lines})
		done = at[1]
	}
	if rest := strings.TrimSpace(advice[done:]); rest != "" {
		all = append(all, Paragraph{Text: rest})
	}
	return all
}

// Lines returns the paragraphs of advice, each in one line, and their YAML indented below them.
func Lines(advice string) (lines []string) {
	for _, p := range Unfold(advice) {
		lines = append(lines, p.Text)
		for _, line := range p.YAML {
			lines = append(lines, "  "+line)
		}
	}
	return lines
}

func unfold(line string) ([]string, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(line), &document); err != nil {
		return nil, err
	}
	useBlocks(&document)
	text, err := yaml.Dump(&document, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err != nil {
		return nil, err
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n"), nil
}

func useBlocks(n *yaml.Node) {
	n.Style &^= yaml.FlowStyle
	for _, child := range n.Content {
		useBlocks(child)
	}
}
