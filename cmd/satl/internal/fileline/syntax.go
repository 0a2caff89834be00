// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/schema"
	"go.yaml.in/yaml/v4"

	"satld/internal/util/textfile"
)

// syntaxError describes the first file that is not YAML. It returns "" if all are, or if the parser names no line.
func (f *Files) syntaxError() string {
	roots := f.all()
	for _, one := range f.read {
		if one.err == nil {
			continue
		}
		if errors.Is(one.err, textfile.ErrEncoding) {
			return one.shortName() + ": " + one.err.Error()
		}
		if i := slices.IndexFunc(one.lines(), func(line string) bool { return strings.HasPrefix(line, "<<<<<<< ") }); i >= 0 {
			return one.at(i+1) + ": a merge conflict begins on this line: keep one of its two versions, and remove the markers <<<<<<<, ======= and >>>>>>>"
		}
		refusal, ok := errors.AsType[*yaml.LoadError](one.err)
		if !ok {
			return ""
		}
		if offset := refusal.Mark.Index; refusal.Stage == yaml.ReaderStage && offset <= len(one.text) { // such as a control character
			return one.at(1+bytes.Count(one.text[:offset], []byte("\n"))) + ": " + refusal.Message
		}
		if refusal.Mark.Line == 0 {
			return ""
		}
		line, text := explainSyntax(refusal, one.lines())
		return one.at(line) + ": " + text
	}
	for _, root := range roots {
		if text := badKey(root); text != "" {
			return text
		}
	}
	return ""
}

// badKey describes the first key that is repeated or is no text, or returns "".
func badKey(root node) string {
	for n := range root.written() {
		if n.value.Kind != yaml.MappingNode {
			continue
		}
		lines := map[string]int{}
		for pair := range slices.Chunk(n.value.Content, 2) {
			key := pair[0]
			if key.Kind == yaml.MappingNode {
				return n.file.at(key.Line) + ": a value cannot begin with {{: write a variable as ${NAME}, or put the value in quotes"
			}
			if first, ok := lines[key.Value]; ok && key.Value != "<<" {
				return fmt.Sprintf("%s: the key %s is already defined at line %d: merge the two, or check their indentation", n.file.at(key.Line), key.Value, first)
			}
			lines[key.Value] = key.Line
		}
	}
	return ""
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// Text that is copied from a web page often has no-break spaces.
const noBreakSpace, hasNoBreakSpace = "\u00a0", " has a no-break space, which YAML takes for a letter: replace it with a plain space"

var misplacedSpace = regexp.MustCompile(`^[ -]*([\w.-]+:)?` + noBreakSpace)

const writeKeyOrItem = "write 'key: value' or '- item', each with its space"

// explainSyntax returns the line of a mistake, and what to do about it.
func explainSyntax(e *yaml.LoadError, lines []string) (line int, text string) {
	const noKey = "this line is neither a key nor an item: " + writeKeyOrItem
	says := func(beginnings ...string) bool { // the parser's errors have no kinds
		return slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(e.Message, b) })
	}
	badCharacter := says("found character that cannot start any token")
	extraColon := says("mapping values are not allowed")
	misaligned := says("did not find expected key", "did not find expected '-' indicator", "did not find expected <document start>", "block sequence entries are not allowed")

	stopped := min(e.Mark.Line, len(lines))
	began := cmp.Or(e.ContextMark.Line, e.Mark.Line) // the block or value that the parser was reading
	written := lines[stopped-1]
	runes := []rune(written)
	column := min(max(e.Mark.Column-1, 0), len(runes))
	before, rest := string(runes[:column]), string(runes[column:])
	beginsLine := strings.TrimSpace(before) == ""
	for _, n := range []int{began, stopped - 1, stopped} {
		if n > 0 && misplacedSpace.MatchString(lines[min(n, len(lines))-1]) {
			return n, "this line" + hasNoBreakSpace
		}
	}
	bare := bareWords(lines[:stopped-1])
	switch {
	case says("found a tab character"), badCharacter && strings.HasPrefix(rest, "\t"):
		return stopped, "this line has a tab, which YAML does not allow here: use spaces instead"
	case badCharacter:
		return stopped, fmt.Sprintf("a value cannot begin with %.1q: put it in quotes", rest)
	case says("could not find expected ':'"):
		return began, noKey
	case extraColon && strings.Contains(before, ": "):
		return stopped, "a colon in this value would begin another key: put the value in quotes"
	case bare > 0 && (extraColon || misaligned && beginsLine && indentOf(written) > indentOf(lines[bare-1])):
		return bare, noKey
	case says("found unexpected end of stream"):
		return began, "a quote on this line is never closed"
	case says("did not find expected ',' or"):
		return began, "a bracket on this line is never closed, or a comma or a quote is missing after it"
	case says("found unknown escape character"):
		return stopped, "a backslash in double quotes begins an escape: double it, or use single quotes"
	case says("unknown anchor"):
		return stopped, e.Message + ": define it with & further up in this file, or put the value in quotes"
	case misaligned && !beginsLine:
		if open := openQuote(lines[:stopped-1], began); open > 0 {
			return open, "a quote on this line is never closed"
		}
		return stopped, fmt.Sprintf("unexpected %q: put the whole value in quotes, or begin a new line", rest)
	case !misaligned && !extraColon:
		return stopped, "invalid YAML: " + e.Message
	}
	if line, spaces, ok := reindent(lines, stopped); ok {
		return line, fmt.Sprintf("wrong indentation: begin this line with %d spaces instead of %d", spaces, indentOf(lines[line-1]))
	}
	if extraColon {
		return stopped, "this line continues the value above it: indent both alike, or remove that value"
	}
	return stopped, "this line does not line up with those above it: indent all lines of a block alike, and begin all of them with a dash, or none"
}

// bareWords returns the number of the last line that is no comment if it is neither a key nor an item, or else 0.
func bareWords(lines []string) int {
	for i, line := range slices.Backward(lines) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if words[0] == "-" || strings.HasSuffix(words[0], ":") {
			return 0
		}
		return i + 1
	}
	return 0
}

// openQuote returns the last line from first on whose value begins with a quote that does not end there, or 0.
func openQuote(lines []string, first int) int {
	for i := len(lines) - 1; i >= first-1; i-- {
		for _, quote := range []string{`"`, `'`} {
			begins := strings.Contains(lines[i], ": "+quote) || strings.Contains(lines[i], "- "+quote)
			if begins && strings.Count(lines[i], quote) == 1 {
				return i + 1
			}
		}
	}
	return 0
}

// suspects is how many lines reindent tries. The parser notices an outdented key only at the end of its block.
const suspects = 30

// reindent returns a line that makes a valid Compose file with another indentation, and the nearest such indentation.
// That is the line at which the parser gave up, or else the only one before it.
func reindent(lines []string, last int) (line, spaces int, ok bool) {
	levels := indentations(lines)
	for n := last; n >= max(last-suspects, 1); n-- {
		now := indentOf(lines[n-1])
		distance := func(level int) int { return max(level-now, now-level) }
		slices.SortStableFunc(levels, func(a, b int) int { return distance(a) - distance(b) })
		i := slices.IndexFunc(levels, func(level int) bool {
			changed := slices.Clone(lines)
			changed[n-1] = strings.Repeat(" ", level) + lines[n-1][now:]
			return isCompose(strings.Join(changed, "\n"), n)
		})
		switch {
		case i < 0:
			continue
		case n == last:
			return n, levels[i], true
		case ok:
			return 0, 0, false
		}
		line, spaces, ok = n, levels[i], true
	}
	return line, spaces, ok
}

// indentations returns those that a file uses on purpose. An odd one is a slip if it is used once, or if the first step is even.
func indentations(lines []string) (levels []int) {
	uses := map[int]int{}
	for _, text := range lines {
		uses[indentOf(text)]++
	}
	for _, text := range lines {
		n := indentOf(text)
		isSlip := n%2 == 1 && (uses[n] == 1 || len(levels) > 1 && levels[1]%2 == 0)
		if !isSlip && !slices.Contains(levels, n) && strings.TrimSpace(text) != "" {
			levels = append(levels, n)
		}
	}
	return levels
}

// isCompose reports whether a text is a valid Compose file in which a line has a key or an item, and continues no value.
func isCompose(text string, line int) (begins bool) {
	documents, err := parse([]byte(text))
	if err != nil {
		return false
	}
	for _, d := range documents {
		var file map[string]any // the type that the schema takes
		if d.Decode(&file) != nil || schema.Validate(file) != nil {
			return false
		}
		for n := range newNode(nil, d, d).written() {
			begins = begins || n.key.Line == line
		}
	}
	return begins
}
