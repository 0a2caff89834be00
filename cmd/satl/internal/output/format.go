// SPDX-License-Identifier: BSD-2-Clause

// Package output prints lines, tables and templates.
package output

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"satld/internal/host/display"
	"satld/internal/util/escape"
)

// FormatFlag adds the flag --format to a command.
func FormatFlag(cmd *cobra.Command) *string {
	return cmd.Flags().StringP("format", "f", "", "Format output: 'json', or a Go template with the fields of the JSON output")
}

// RowFormatFlag adds the flag --format to a command that lists objects as docker's commands do.
func RowFormatFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("format", "", "Format output: 'json', or a Go template for each line; 'table TEMPLATE' adds a header")
}

// Row is part of the objects that PrintRows prints.
type Row struct{}

// FullHeader implements formatter.SubContext.
func (Row) FullHeader() any { return nil }

// PrintRows prints objects with a template, or with the given table if format is empty.
func PrintRows[R formatter.SubContext](out io.Writer, format, table string, header formatter.SubHeaderContext, rows []R) error {
	if format == "" || format == formatter.TableFormatKey {
		format = table
	}
	ctx := formatter.Context{Output: out, Format: formatter.Format(format)}
	return ctx.Write(&formatter.HeaderContext{Header: header}, func(print func(formatter.SubContext) error) error {
		for _, r := range rows {
			if err := print(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// PrintFormatted prints a response of satld's own API as JSON or with a template.
func PrintFormatted(out io.Writer, format string, v any) error {
	if format == formatter.JSONFormatKey {
		data, err := json.MarshalIndent(v, "", "    ")
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%s\n", data)
		return err
	}
	tmpl, err := templates.Parse(format)
	if err != nil {
		return cli.StatusError{StatusCode: 64, Status: "template parsing error: " + err.Error()}
	}
	var text strings.Builder
	if err := tmpl.Execute(&text, v); err != nil {
		return fmt.Errorf("template: %w", err)
	}
	_, err = fmt.Fprintln(out, text.String())
	return err
}

// Printable returns text from a user or a task as one line that cannot control the terminal.
func Printable(text string) string { return strings.TrimSpace(escape.Line(text)) }

// PrintLine prints one line. Unlike the format, its arguments can contain no control characters. A warning stands out on a terminal.
func PrintLine(out io.Writer, format string, texts ...string) {
	args := make([]any, len(texts))
	for i, text := range texts {
		args[i] = Printable(text)
	}
	if strings.HasPrefix(format, display.WarningLabel) {
		display.Of(out).Warn(fmt.Sprintf(format, args...))
		return
	}
	fmt.Fprintf(out, format+"\n", args...)
}

// PrintWrapped prints a text, which may come from users, after a label. On a terminal it is wrapped.
func PrintWrapped(out io.Writer, label, text string) {
	fmt.Fprintln(out, strings.Join(display.Wrap(label, text, display.Of(out).Width(), 0), "\n"))
}

// PrintCells prints a row of a tabwriter's table.
func PrintCells(out io.Writer, cells ...string) {
	fmt.Fprintln(out, strings.Join(escape.Lines(cells), "\t"))
}

// ShortID shortens an ID as docker's tables do.
func ShortID(id string) string { return id[:min(len(id), 12)] }

// Brief formats a duration with a precision that suits its length.
func Brief(d time.Duration) string {
	switch {
	case d < 0:
		return "now"
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	text := d.Round(time.Second).String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-len("0s")]
		}
	}
	return text
}

// ForEachName calls do for all names, even after an error, and prints those for which it succeeds.
func ForEachName(out io.Writer, names []string, do func(name string) error) error {
	var errs []error
	for _, name := range names {
		if err := do(name); err != nil {
			errs = append(errs, err)
			continue
		}
		fmt.Fprintln(out, name)
	}
	return errors.Join(errs...)
}

// FormatOf returns the value of --format, or "" if the command has no such flag.
func FormatOf(cmd *cobra.Command) string {
	if f := cmd.Flags().Lookup("format"); f != nil {
		return f.Value.String()
	}
	return ""
}

// IsPretty reports whether a command that has the flag --pretty prints that format.
func IsPretty(cmd *cobra.Command) bool {
	return cmd.Flags().Lookup("pretty").Value.String() == "true" || FormatOf(cmd) == formatter.PrettyFormatKey
}

// Clip shortens text to the width of a column, unless noTrunc is set.
func Clip(text string, width int, noTrunc bool) string {
	text = Printable(text)
	if noTrunc {
		return text
	}
	return ansi.Truncate(text, width, "...")
}

// Plural returns a count with its noun: "1 task", "2 tasks".
func Plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Editor changes the text of each write before it passes it on. A write must not end inside what Edit looks for.
type Editor struct {
	To   io.Writer
	Edit func(string) string
}

func (e Editor) Write(p []byte) (int, error) {
	if _, err := io.WriteString(e.To, e.Edit(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
