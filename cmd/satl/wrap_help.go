// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

// wrapHelp makes the help of all commands fit a terminal.
func wrapHelp(root *cobra.Command) {
	whole := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		width := display.Of(cmd.OutOrStdout()).Width()
		if width == 0 {
			whole(cmd, args)
			return
		}
		fmt.Fprint(cmd.OutOrStdout(), wrappedHelp(cmd.UsageString(), width))
	})
}

// helpLabel matches what precedes the text of a line: its indentation, and a command, flag or bullet.
var helpLabel = regexp.MustCompile(`^(?:Usage: +| +\S.*?  +| *[-*] | *)`)

// leastHelpText is the narrowest column for a description. With less room, it goes below its command or flag.
const leastHelpText = 20

// helpItem is a paragraph, an entry of a list or an example.
type helpItem struct {
	label   string
	lines   []string // each starts its text where the label ends
	example bool
}

// wrappedHelp wraps the items of a help that are too wide.
func wrappedHelp(help string, width int) string {
	var items []helpItem
	inExamples := false
	for line := range strings.Lines(strings.ReplaceAll(help, "\t", "        ")) {
		line = strings.TrimRight(line, " \n")
		if last := len(items) - 1; last >= 0 && items[last].continuesWith(line) {
			items[last].lines = append(items[last].lines, line)
			continue
		}
		inExamples = line == "Examples:" || inExamples && line != ""
		items = append(items, helpItem{helpLabel.FindString(line), []string{line}, inExamples})
	}
	var text strings.Builder
	for _, item := range items {
		text.WriteString(strings.Join(item.wrapped(width), "\n") + "\n")
	}
	return text.String()
}

func (h helpItem) continuesWith(line string) bool {
	indent := strings.Repeat(" ", len(h.label))
	isCommand := indent != "" && strings.HasPrefix(line, indent+"satl ")
	return !h.example && h.lines[0] != "" && line != "" && helpLabel.FindString(line) == indent && !isCommand
}

func (h helpItem) wrapped(width int) []string {
	if output.Column(h.lines).Width() <= width {
		return h.lines
	}
	words := strings.Fields(strings.Join(h.lines, " ")[len(h.label):])
	text, needed := strings.Join(words, " "), max(leastHelpText, output.Column(words).Width())
	if h.example { // it can still be pasted
		return []string{strings.Join(display.Wrap(h.label, text, width-len(` \`), 0), " \\\n")}
	}
	if len(h.label)+needed <= width {
		return display.Wrap(h.label, text, width, 0)
	}
	below := display.Wrap(strings.Repeat(" ", max(min(width-needed, 10), 0)), text, width, 0)
	if label := strings.TrimRight(h.label, " "); label != "" {
		return append([]string{label}, below...)
	}
	return below
}
