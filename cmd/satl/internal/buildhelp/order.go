// SPDX-License-Identifier: BSD-2-Clause

package buildhelp

import (
	"bytes"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
)

// copied is an instruction that brings files from the context.
type copied struct {
	line    int
	sources []string
}

// brings reports whether it copies a file of the context.
func (c copied) brings(name string) bool {
	return slices.ContainsFunc(c.sources, func(source string) bool {
		matches, _ := path.Match(source, name) // a bad pattern brings nothing
		return matches || source == "." || strings.HasPrefix(name, source+"/")
	})
}

// copiesAround returns the instructions that copy from the context before and after a line, in its stage.
func copiesAround(at instruction) (before, after []copied) {
	parsed, err := parser.Parse(bytes.NewReader(at.file))
	if err != nil { // such as a Satlfile
		return nil, nil
	}
	for _, n := range parsed.AST.Children {
		switch keyword := strings.ToUpper(n.Value); {
		case keyword == "FROM" && n.StartLine > at.line:
			return before, after
		case keyword == "FROM":
			before = nil
		case (keyword == "COPY" || keyword == "ADD") && !slices.ContainsFunc(n.Flags, fromFlag.MatchString):
			c := copied{line: n.StartLine}
			for arg := n.Next; arg != nil && arg.Next != nil; arg = arg.Next {
				c.sources = append(c.sources, path.Clean(arg.Value))
			}
			if c.line < at.line {
				before = append(before, c)
			} else {
				after = append(after, c)
			}
		}
	}
	return before, after
}

// withOrder adds to the step for a failed RUN that it may lack files which only a later line copies.
func (b Build) withOrder(step string, at instruction) string {
	before, after := copiesAround(at)
	if len(after) == 0 {
		return step
	}
	for word := range strings.FieldsSeq(strings.Join(at.args, " ")) {
		name := path.Clean(word)
		brings := func(c copied) bool { return c.brings(name) }
		inContext := b.Context != "" && filepath.IsLocal(name) && name != "." && exists(filepath.Join(b.Context, name))
		if i := slices.IndexFunc(after, brings); inContext && i >= 0 && !slices.ContainsFunc(before, brings) {
			return fmt.Sprintf("%s is copied into the image only in line %d: move that line above this one. %s", name, after[i].line, step)
		}
	}
	if len(before) == 0 {
		return fmt.Sprintf("%s If the command needs your files, move line %d above it, because none is in the image yet.", step, after[0].line)
	}
	return step
}
