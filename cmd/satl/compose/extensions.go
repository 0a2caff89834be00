// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"
)

// quoteExtensionKeys makes strings of keys such as 80 in the x- sections of a file, because both loaders refuse
// them even there. A file without such keys stays as it is.
func quoteExtensionKeys(text []byte) ([]byte, error) {
	var documents []*yaml.Node
	quoted := 0
	for in := yaml.NewDecoder(bytes.NewReader(text)); ; {
		document := new(yaml.Node)
		if err := in.Decode(document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return text, nil // the loader reports it; `down` must work with a broken file
		}
		documents = append(documents, document)
		quoted += quoteKeys(document, false)
	}
	if quoted == 0 {
		return text, nil
	}
	for _, document := range documents {
		spellOutNulls(document)
	}
	return encode(documents...)
}

func quoteKeys(node *yaml.Node, inExtension bool) (quoted int) {
	for i, child := range node.Content {
		switch {
		case node.Kind != yaml.MappingNode:
			quoted += quoteKeys(child, inExtension)
		case i%2 == 1: // a value
			quoted += quoteKeys(child, inExtension || strings.HasPrefix(node.Content[i-1].Value, "x-"))
		case inExtension && child.Kind == yaml.ScalarNode && child.Tag != "!!str" && child.Tag != "!!merge":
			child.Tag, child.Style = "!!str", yaml.DoubleQuotedStyle
			quoted++
		}
	}
	return quoted
}

// spellOutNulls keeps the encoder from turning the missing value in {data: } into an empty string.
func spellOutNulls(node *yaml.Node) {
	if node.Tag == "!!null" {
		node.Value = "null"
	}
	for _, child := range node.Content {
		spellOutNulls(child)
	}
}
