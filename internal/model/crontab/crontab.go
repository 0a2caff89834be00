// SPDX-License-Identifier: BSD-2-Clause

// Package crontab reads the schedules of cron jobs.
//
// Rules: docs/reference/jobs.md.
package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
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
	schedule, err := cron.ParseStandard(zone + " " + withSundayAsZero(rest))
	if err != nil {
		return nil, err
	}
	if every, ok := schedule.(cron.ConstantDelaySchedule); ok && every.Delay < time.Minute {
		return nil, fmt.Errorf("must not run more often than once a minute, not every %v", every.Delay)
	}
	if fields, ok := schedule.(*cron.SpecSchedule); ok && fields.Location != time.UTC && !runsEveryHour(fields) {
		return newWallClock(*fields), nil
	}
	return schedule, nil
}

// untilSunday matches the weekday 7 and ranges that end with it, such as 5-7 and 1-7/2.
var untilSunday = regexp.MustCompile(`^(?:([0-7])-)?7(?:/([1-7]))?$`)

// withSundayAsZero rewrites the weekdays of a schedule for the parser, which knows only 0 to 6.
func withSundayAsZero(text string) string {
	const weekdays = 4
	fields := strings.Fields(text)
	if len(fields) != weekdays+1 {
		return strings.TrimSpace(text)
	}
	var days []string
	for item := range strings.SplitSeq(fields[weekdays], ",") {
		m := untilSunday.FindStringSubmatch(item)
		if m == nil {
			days = append(days, item)
			continue
		}
		first, _ := strconv.Atoi(cmp.Or(m[1], "7")) // both are digits
		step, _ := strconv.Atoi(cmp.Or(m[2], "1"))
		for day := first; day <= 7; day += step {
			days = append(days, strconv.Itoa(day%7))
		}
	}
	fields[weekdays] = strings.Join(days, ",")
	return strings.Join(fields, " ")
}
