// SPDX-License-Identifier: BSD-2-Clause

// Package crontab reads the schedules of cron jobs.
//
// Rules: docs/reference/jobs.md.
package crontab

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Label is the service label with the schedule of a job.
const Label = "satl.schedule"

// Parse parses a schedule: five fields as in crontab(5), or @hourly, @daily, @weekly,
// @monthly, @yearly or "@every 6h". Times are in UTC, so that every leader reads them alike,
// unless the schedule begins with a time zone: "CRON_TZ=Europe/Berlin 0 3 * * *".
func Parse(text string) (cron.Schedule, error) {
	zone, rest := "CRON_TZ=UTC", strings.TrimSpace(text)
	if strings.HasPrefix(rest, "CRON_TZ=") || strings.HasPrefix(rest, "TZ=") {
		var ok bool
		if zone, rest, ok = strings.Cut(rest, " "); !ok { // the parser would panic
			return nil, errors.New("has a time zone only")
		}
	}
	schedule, err := cron.ParseStandard(zone + " " + strings.TrimSpace(rest))
	if err != nil {
		return nil, err
	}
	if every, ok := schedule.(cron.ConstantDelaySchedule); ok && every.Delay < time.Minute {
		return nil, fmt.Errorf("must not run more often than once a minute, not every %v", every.Delay)
	}
	return schedule, nil
}

