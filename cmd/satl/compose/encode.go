// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// layout is that of a Compose file, whose lines are never wrapped.
var layout = yaml.Options(yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))

// YAML returns the project as a stack file.
func (p *Project) YAML() ([]byte, error) { return marshal(p.Stack) }

// marshal is yaml.Marshal for values whose strings must read back unchanged.
func marshal[T any](value T) ([]byte, error) {
	// The library makes a node by writing and parsing text. In the flow style, that has no blocks: see keepText.
	var wrapper yaml.Node
	err := wrapper.Dump(struct {
		Value T `yaml:",flow"`
	}{value}, layout)
	if err != nil {
		return nil, err
	}
	node := wrapper.Content[1]
	useBlockStyle(node)
	return encode(node)
}

// useBlockStyle undoes the flow style, and the quotes that only it needs.
func useBlockStyle(node *yaml.Node) {
	node.Style &^= yaml.FlowStyle | yaml.SingleQuotedStyle
	for _, child := range node.Content {
		useBlockStyle(child)
	}
}

// encode returns the text of documents.
func encode(documents ...*yaml.Node) ([]byte, error) {
	var text bytes.Buffer
	out, err := yaml.NewDumper(&text, layout)
	if err != nil {
		return nil, err
	}
	for _, document := range documents {
		keepText(document)
		if err := out.Dump(document); err != nil {
			return nil, err
		}
	}
	err = out.Close()
	return text.Bytes(), err
}

// keepText gives each text of several lines a style that the encoder writes correctly. As a block, one that begins with
// white space would lose that, or become invalid. Folded blocks would gain lines.
func keepText(node *yaml.Node) {
	const lineBreaks = "\u0085\u2028\u2029" // besides \n
	isBlock := node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
	if node.Kind == yaml.ScalarNode && (isBlock || strings.ContainsAny(node.Value, "\n"+lineBreaks)) {
		style := yaml.LiteralStyle
		if strings.IndexFunc(node.Value, unicode.IsSpace) == 0 || strings.ContainsAny(node.Value, lineBreaks) {
			style = yaml.DoubleQuotedStyle
		}
		node.Style = node.Style&yaml.TaggedStyle | style
	}
	for _, child := range node.Content {
		keepText(child)
	}
}
