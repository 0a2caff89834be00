// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"satld/internal/util/escape"
)

// formatFlag adds the flag --format to a command.
func formatFlag(cmd *cobra.Command) *string {
	return cmd.Flags().StringP("format", "f", "", "Format output: 'json', or a Go template with the fields of the JSON output")
}

// rowFormatFlag adds the flag --format to a command that lists objects as docker's commands do.
func rowFormatFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("format", "", "Format output: 'json', or a Go template for each line; 'table TEMPLATE' adds a header")
}

// row is part of the objects that printRows prints.
type row struct{}

// FullHeader implements formatter.SubContext.
func (row) FullHeader() any { return nil }

// printRows prints objects with a template, or with the given table if format is empty.
func printRows(out io.Writer, format, table string, header formatter.SubHeaderContext, rows []formatter.SubContext) error {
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

// printFormatted prints a response of satld's own API as JSON or with a template.
func printFormatted(out io.Writer, format string, v any) error {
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

// printable returns text from a user or a task as one line that cannot control the terminal.
func printable(text string) string { return strings.TrimSpace(escape.Line(text)) }

// printLine prints one line. Unlike the format, its arguments can contain no control characters.
func printLine(out io.Writer, format string, texts ...string) {
	args := make([]any, len(texts))
	for i, text := range texts {
		args[i] = printable(text)
	}
	fmt.Fprintf(out, format+"\n", args...)
}

// printCells prints a row of a tabwriter's table.
func printCells(out io.Writer, cells ...string) {
	fmt.Fprintln(out, strings.Join(escape.Lines(cells), "\t"))
}

// shortID shortens an ID as docker's tables do.
func shortID(id string) string { return id[:min(len(id), 12)] }

// brief formats a duration with a precision that suits its length.
func brief(d time.Duration) string {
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

// forEachName calls do for all names, even after an error, and prints those for which it succeeds.
func forEachName(out io.Writer, names []string, do func(name string) error) error {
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
