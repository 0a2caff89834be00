// SPDX-License-Identifier: BSD-2-Clause

package taskstate

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// This file has the formats of the labels' values. Each formats its zero value as "".

func formatTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format(time.RFC3339Nano)
}

func parseTime(text string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}
	}
	return at
}

// formatMillis returns Unix milliseconds, separated by commas. restart.TallyOf parses them.
func formatMillis(times []time.Time) string {
	fields := make([]string, len(times))
	for i, at := range times {
		fields[i] = strconv.FormatInt(at.UnixMilli(), 10)
	}
	return strings.Join(fields, ",")
}

func formatCount(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func formatFlag(set bool) string {
	if set {
		return "true"
	}
	return ""
}

func formatEnd(end End) string {
	switch end {
	case NeverRestarted:
		return "none"
	case Completed:
		return "complete"
	}
	return ""
}

// parseEnd takes a reason that it does not know for NeverRestarted, so that the task still gets no successor.
func parseEnd(text string) End {
	switch text {
	case "":
		return NoEnd
	case "complete":
		return Completed
	}
	return NeverRestarted
}

func formatVersion(v *api.Version) string {
	if v == nil {
		return ""
	}
	return strconv.FormatUint(v.Index, 10)
}

func parseVersion(text string) *api.Version {
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil
	}
	return &api.Version{Index: index}
}

func formatLimits(l *Limits) string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf("%d %d %d", l.MemoryBytes, l.NanoCPUs, l.Pids)
}

func parseLimits(text string) *Limits {
	var l Limits
	if _, err := fmt.Sscan(text, &l.MemoryBytes, &l.NanoCPUs, &l.Pids); err != nil {
		return nil
	}
	return &l
}

// FormatPlatforms returns a list such as "linux/amd64 linux/arm64".
func FormatPlatforms(all []*api.Platform) string {
	var names []string
	for _, p := range all {
		names = append(names, p.OS+"/"+p.Architecture)
	}
	return strings.Join(names, " ")
}

// ParsePlatforms parses the result of FormatPlatforms.
func ParsePlatforms(text string) (all []*api.Platform) {
	for name := range strings.FieldsSeq(text) {
		os, arch, _ := strings.Cut(name, "/")
		all = append(all, &api.Platform{OS: os, Architecture: arch})
	}
	return all
}

func parseRefusals(value string) Refusals {
	set, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		return 0
	}
	return Refusals(set)
}
