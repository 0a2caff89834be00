// SPDX-License-Identifier: BSD-2-Clause

package buildhelp

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/solver/errdefs"
)

// instruction is where a build has failed. What BuildKit does not tell is empty.
type instruction struct {
	fileName string
	file     []byte
	line     int
	keyword  string // in upper case
	args     []string
	from     string // the stage or image that it takes files from
}

var fromFlag = regexp.MustCompile(`\bfrom=([^,]+)`)

func failedIn(err error) (at instruction) {
	sources := errdefs.Sources(err)
	if len(sources) == 0 || len(sources[0].GetRanges()) == 0 {
		return at
	}
	s := sources[0]
	at = instruction{fileName: s.GetInfo().GetFilename(), file: s.GetInfo().GetData(), line: int(s.Ranges[0].GetStart().GetLine())}
	lines, last := bytes.SplitAfter(at.file, []byte("\n")), int(s.Ranges[len(s.Ranges)-1].GetEnd().GetLine())
	if at.line < 1 || last < at.line || last > len(lines) {
		return at
	}
	// Only these lines, because the parser refuses some of a Satlfile.
	parsed, err := parser.Parse(bytes.NewReader(bytes.Join(lines[at.line-1:last], nil)))
	if err != nil { // which is what the build has failed with
		return at
	}
	n := parsed.AST.Children[0]
	at.keyword = strings.ToUpper(n.Value)
	for arg := n.Next; arg != nil; arg = arg.Next {
		at.args = append(at.args, arg.Value)
	}
	for _, flag := range n.Flags {
		if m := fromFlag.FindStringSubmatch(flag); m != nil {
			at.from = m[1]
		}
	}
	return at
}

// place returns the start of a message about the instruction.
func (at instruction) place() string {
	if at.line < 1 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", at.fileName, at.line)
}
