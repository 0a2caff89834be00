// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
)

// addHealthDetails extends `satl service inspect --pretty` with how fast a dead task
// is detected, the settings in effect, and the restart budget.
func addHealthDetails(root *cobra.Command, docker command.Cli) {
	c := cmdtree.Find(root, "service inspect")
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !output.IsPretty(cmd) {
			return inner(cmd, args)
		}
		for _, name := range args {
			if err := inner(cmd, []string{name}); err != nil {
				return err
			}
			var s satl.Service
			if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, apiclient.ObjectPath("services", name, ""), nil, &s); err != nil {
				return err
			}
			printDetails(docker.Out(), s)
		}
		return nil
	}
}

// printDetails prints the details of a service in the style of docker's template.
func printDetails(out io.Writer, s satl.Service) {
	if p, b := s.Explain.Probe, s.Explain.Bounds; p != nil && b != nil {
		fmt.Fprintln(out, "Health:")
		fmt.Fprintf(out, " Probe:\t\t%s\n", output.Printable(p.Text))
		fmt.Fprintf(out, " Sustained failure needed:   %v\n", b.Sustained)
		fmt.Fprintf(out, " Worst case out of the pool: %s\n", b.OutOfPoolText)
		fmt.Fprintf(out, " Worst case stopped:         %s\n", b.ReplacedText)
	}
	if len(s.Explain.Settings) > 0 {
		fmt.Fprintln(out, "In Effect:")
	}
	for _, setting := range s.Explain.Settings {
		output.PrintLine(out, " %-22s %s (%s)", setting.Name+":", setting.Value, string(setting.Origin))
	}
	fmt.Fprintln(out, "Restart Budget:")
	output.PrintLine(out, " State:\t\t%s", s.Budget.Text)
	for _, slot := range s.Budget.Slots {
		if slot.Used == 0 && !slot.Exhausted {
			continue
		}
		of := ""
		if s.Budget.MaxAttempts > 0 {
			of = fmt.Sprintf(" of %d", s.Budget.MaxAttempts)
		}
		where := fmt.Sprintf("slot %d", slot.Slot)
		if slot.NodeID != "" {
			where = "node " + output.ShortID(slot.NodeID)
		}
		fmt.Fprintf(out, " %s:\t%d%s attempts used%s\n", strings.ToUpper(where[:1])+where[1:], slot.Used, of, map[bool]string{true: ", exhausted"}[slot.Exhausted])
	}
}
