// SPDX-License-Identifier: BSD-2-Clause

// Package words puts the results of probes into lines of ASCII, for errors and the log.
package words

import (
	"fmt"
	"strings"

	"satld/healthcheck/probe"
)

// MaxExcerpt is how many bytes of a probe's output a line quotes.
const MaxExcerpt = 200

// Tally returns "2/3" for two failures of three that are allowed. A task that was kept beyond its limit has "4/4".
func Tally(failures, limit int) string { return fmt.Sprintf("%d/%d", failures, max(failures, limit)) }

// LastProbe describes the last probe of a failed task: "last exit code 1:
// connection refused", "last HTTP 503 Service Unavailable".
func LastProbe(r probe.Result) string {
	text := fmt.Sprintf("last exit code %d: ", r.ExitCode)
	if r.Outcome != "" {
		text = "last "
	}
	return strings.TrimSuffix(text+Excerpt(r.Output), ": ")
}

// Excerpt returns the beginning of a probe's output as one line of ASCII.
func Excerpt(output string) string {
	line := Plain(strings.TrimSpace(output))
	return strings.TrimSpace(line[:min(len(line), MaxExcerpt)])
}

// Plain returns text as one line of ASCII. Control characters become spaces,
// and what is not ASCII a question mark.
func Plain(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < ' ' || r == 0x7f:
			return ' '
		case r > 0x7f:
			return '?'
		}
		return r
	}, text)
}
