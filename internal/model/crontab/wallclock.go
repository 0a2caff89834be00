// SPDX-License-Identifier: BSD-2-Clause

package crontab

import (
	"time"

	"github.com/robfig/cron/v3"
)

// wallClock is a schedule whose runs happen once even if daylight saving time skips or repeats their hour, as with
// cron(8). The library would skip or repeat them too. Readings of the local clock are held as times in UTC.
type wallClock struct {
	readings cron.SpecSchedule
	zone     *time.Location
}

// lookBack reaches from a skipped or repeated reading to before the change of the clock, in every zone.
const lookBack = 24 * time.Hour

func newWallClock(fields cron.SpecSchedule) wallClock {
	zone := fields.Location
	fields.Location = time.UTC
	return wallClock{fields, zone}
}

// runsEveryHour reports whether a schedule is a rhythm, which must not pause in a repeated hour.
func runsEveryHour(fields *cron.SpecSchedule) bool {
	const allHours = 1<<24 - 1
	return fields.Hour&allHours == allHours
}

// Next implements cron.Schedule.
func (c wallClock) Next(after time.Time) time.Time {
	// The run of a reading that was just skipped may still lie ahead.
	reading := after.UTC().Add(min(c.offset(after), c.offset(after.Add(-lookBack))))
	for {
		if reading = c.readings.Next(reading); reading.IsZero() {
			return time.Time{}
		}
		if due := c.timeOf(reading); due.After(after) {
			return due.In(after.Location())
		}
	}
}

// timeOf returns when the clock first shows a reading, or would have shown one that it skips.
func (c wallClock) timeOf(reading time.Time) time.Time {
	unchanged := reading.Add(-c.offset(reading.Add(-lookBack)))
	actual := reading.Add(-c.offset(unchanged))
	if skipped := c.offset(actual) != c.offset(unchanged); skipped {
		return unchanged
	}
	return actual
}

func (c wallClock) offset(t time.Time) time.Duration {
	_, seconds := t.In(c.zone).Zone()
	return time.Duration(seconds) * time.Second
}
