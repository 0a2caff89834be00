// SPDX-License-Identifier: BSD-2-Clause

package display

import (
	"regexp"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"satld/internal/model/remedy"
	"satld/internal/util/escape"
)

// Wrap returns a label and a text, which may come from users, in lines of a width. Further lines are indented like the
// first. The text is cut after most lines. A width or most of 0 is no limit.
func Wrap(label, text string, width, most int) (lines []string) {
	text = strings.TrimSpace(escape.Line(text))
	indent := ansi.StringWidth(label)
	room := max(width-indent, 4)
	for width > 0 && ansi.StringWidth(text) > room {
		if len(lines)+1 == most {
			text = ansi.Truncate(text, room, "...")
			break
		}
		head := ansi.Truncate(text, room, "")
		if i := strings.LastIndexByte(text[:len(head)+1], ' '); i > 0 {
			head = head[:i]
		}
		if head = outsideCommands(text, head); head == text || head == "" {
			break
		}
		lines = append(lines, label+head)
		label, text = strings.Repeat(" ", indent), strings.TrimLeft(text[len(head):], " ")
	}
	return append(lines, label+text)
}

// WrapAdvice is like Wrap for advice. Its YAML gets a line for each key, and is neither wrapped nor cut.
func WrapAdvice(label string, advice remedy.Advice, width int) (lines []string) {
	indent := strings.Repeat(" ", ansi.StringWidth(label))
	for _, part := range advice.Paragraphs() {
		lines = append(lines, Wrap(label, part.Text, width, 0)...)
		for _, line := range part.YAML {
			lines = append(lines, indent+"  "+escape.Line(line))
		}
		label = indent
	}
	return lines
}

func fold(text string, width int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if width > 0 && ansi.StringWidth(line) > width && !strings.HasPrefix(line, " ") {
			lines[i] = strings.Join(Wrap("", line, width, 0), "\n")
		}
	}
	return strings.Join(lines, "\n")
}

var pasteable = regexp.MustCompile("(`(satld?|chown|cd|mv) [^`]*`|'satld? [^']*')\\S*")

// outsideCommands moves the end of the first line of text out of a command, which could not be pasted with a line
// break. The terminal wraps a command that is longer than a line.
func outsideCommands(text, line string) string {
	for _, at := range pasteable.FindAllStringIndex(text, -1) {
		switch {
		case len(line) <= at[0] || len(line) >= at[1]:
		case at[0] > 0:
			return strings.TrimRight(text[:at[0]], " ")
		default:
			return text[:at[1]]
		}
	}
	return line
}
