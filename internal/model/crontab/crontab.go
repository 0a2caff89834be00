// SPDX-License-Identifier: BSD-2-Clause

// Package crontab reads the schedules of cron jobs.
//
// Rules: docs/reference/jobs.md.
package crontab

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // any manager may become the leader, also one without a database of time zones

	"github.com/robfig/cron/v3"
)

// Label is the service label with the schedule of a job.
const Label = "satl.schedule"

// Parse parses a schedule: five fields as in FreeBSD's crontab(5), a name such as @daily, or "@every 6h".
// Times are in UTC, so that every leader reads them alike, unless the schedule begins with a time zone:
// "CRON_TZ=Europe/Berlin 0 3 * * *". The schedule's Next returns the zero time if it is never due.
func Parse(text string) (cron.Schedule, error) {
	zone, words := "CRON_TZ=UTC", strings.Fields(text)
	if len(words) > 0 && (strings.HasPrefix(words[0], "CRON_TZ=") || strings.HasPrefix(words[0], "TZ=")) {
		zone, words = words[0], words[1:]
		if len(words) == 0 {
			return nil, errors.New("has a time zone only")
		}
	}
	words, err := translate(words)
	if err != nil {
		return nil, err
	}
	schedule, err := cron.ParseStandard(zone + " " + strings.Join(words, " "))
	if err != nil {
		return nil, err
	}
	if every, ok := schedule.(cron.ConstantDelaySchedule); ok && every.Delay < time.Minute {
		return nil, tooOften(every.Delay)
	}
	if fields, ok := schedule.(*cron.SpecSchedule); ok {
		return newCalendar(*fields, words)
	}
	return schedule, nil
}

// Never reports whether a schedule names no day that exists, as "0 3 31 2 *" does.
func Never(schedule cron.Schedule) bool { return schedule.Next(time.Unix(0, 0)).IsZero() }

// secondsAfterRun matches FreeBSD's pause after the end of each run, such as @300.
var secondsAfterRun = regexp.MustCompile(`^@[0-9]+$`)

// translate rewrites the forms of crontab(5) that the library does not know, or says why a job cannot have them.
func translate(words []string) ([]string, error) {
	switch text := strings.Join(words, " "); {
	case text == "@every_minute":
		return strings.Fields("* * * * *"), nil
	case text == "@every_second":
		return nil, tooOften(time.Second)
	case text == "@reboot":
		return nil, errors.New("a job belongs to the cluster, and cannot run at the boot of a machine")
	case secondsAfterRun.MatchString(text):
		return nil, fmt.Errorf("an interval cannot count from the end of a run: use \"@every %ss\", which counts from its start", text[1:])
	case len(words) != fieldCount:
		return words, nil
	}
	days, err := listWeekdays(words[weekdayField])
	if err != nil {
		return nil, err
	}
	return append(words[:weekdayField:weekdayField], days), nil
}

func tooOften(interval time.Duration) error {
	return fmt.Errorf("must not run more often than once a minute, not every %v", interval)
}
