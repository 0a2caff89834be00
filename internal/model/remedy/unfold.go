// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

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
