// SPDX-License-Identifier: BSD-2-Clause

package satlfile

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/solver/errdefs"
)

// locateEmptyRun adds the line of a `RUN []` to an error that names no line, as BuildKit's does. Such a file
// cannot be refused beforehand, because the build may skip that stage.
func (t *translator) locateEmptyRun(err error) error {
	if err == nil || len(errdefs.Sources(err)) > 0 {
		return err
	}
	text := t.original
	if t.translated != nil {
		text = t.translated.Text
	}
	line, found := findEmptyRun(text)
	if !found {
		return err
	}
	if t.translated != nil {
		line = t.translated.lines[line-1]
	}
	return fmt.Errorf("%w (RUN on line %d has no command)", err, line)
}

// findEmptyRun returns the line of the first RUN without arguments.
func findEmptyRun(dockerfile []byte) (line int, found bool) {
	parsed, err := parser.Parse(bytes.NewReader(dockerfile))
	if err != nil {
		return 0, false // the frontend reports that
	}
	for _, n := range parsed.AST.Children {
		if strings.EqualFold(n.Value, "RUN") && n.Attributes["json"] && n.Next == nil {
			return n.StartLine, true
		}
	}
	return 0, false
}
