// SPDX-License-Identifier: BSD-2-Clause

package monitor

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
)

// newIncidents returns `satl incidents`.
func newIncidents(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use: "incidents [OPTIONS] [SERVICE|STACK|NODE...]", Short: "Show what has happened, when and why",
		Long: "Show each outage, crash, failed run, deploy and fault of a node, with its start,\n" +
			"duration and cause. The cluster keeps them for 90 days.",
	}
	since := cmd.Flags().String("since", "24h", `Begin so long ago (90m, 7d), or at a time (18:00, "2030-01-02 18:00")`)
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, services []string) error {
		from, err := sinceParameter(*since, time.Now())
		if err != nil {
			return err
		}
		var list satl.Incidents
		query := url.Values{"since": {from}, "service": services}
		if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, "/incidents?"+query.Encode(), nil, &list); err != nil {
			return err
		}
		if *format != "" {
			return output.PrintFormatted(docker.Out(), *format, list)
		}
		_, err = fmt.Fprint(docker.Out(), incidentsPage(statuspage.ScreenOf(docker.Out()), list, time.Local))
		return err
	}
	return cmd
}

// parseSpan parses a duration that is not negative. Unlike Go's, it can be a number of days.
func parseSpan(text string) (_ time.Duration, ok bool) {
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		days, err := strconv.ParseInt(number, 10, 16)
		return time.Duration(days) * 24 * time.Hour, err == nil && days >= 0
	}
	d, err := time.ParseDuration(text)
	return d, err == nil && d >= 0
}

// sinceParameter returns --since as the API takes it. A duration stays one, because the clocks may differ.
func sinceParameter(text string, now time.Time) (string, error) {
	if ago, ok := parseSpan(text); ok {
		return ago.String(), nil
	}
	if at, err := time.ParseInLocation("2006-01-02 15:04", now.Format("2006-01-02 ")+text, now.Location()); err == nil {
		if at.After(now) {
			at = at.AddDate(0, 0, -1)
		}
		return at.Format(time.RFC3339), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return at.Format(time.RFC3339), nil
		}
	}
	return "", fmt.Errorf(`--since is %q: want a duration such as 90m or 7d, or a time such as "2030-01-02 18:00"`, text)
}

// incidentsPage returns the output of `satl incidents`.
func incidentsPage(s statuspage.Screen, list satl.Incidents, zone *time.Location) statuspage.Page {
	const columns = "%-19s  %-10s  "
	p := statuspage.Page{Screen: s}
	if len(list.Incidents) == 0 {
		p.Add("", "no incidents since "+list.Since.In(zone).Format(time.DateTime+" MST"))
	} else {
		p.Add(fmt.Sprintf(columns, list.At.In(zone).Format("START (MST)"), "DURATION"), "WHAT AND WHY")
	}
	for _, in := range list.Folded() {
		text := in.Title
		if in.End.IsZero() {
			text = "ONGOING: " + text
		} else if in.Times > 1 {
			text += " (the last time ended " + in.End.In(zone).Format(time.DateTime) + ")"
		}
		p.Add(fmt.Sprintf(columns, in.Start.In(zone).Format(time.DateTime), output.Brief(in.Duration)), text)
		for _, cause := range in.Causes {
			p.Add(fmt.Sprintf(columns, "", "")+"  ", cause.Text)
		}
	}
	for _, warning := range list.Warnings {
		p.Add("warning  ", warning)
	}
	return p
}
