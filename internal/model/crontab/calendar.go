// SPDX-License-Identifier: BSD-2-Clause

package crontab

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// The positions of the two fields that name days, and the number of all fields.
const (
	dayField     = 2
	weekdayField = 4
	fieldCount   = 5
)

const (
	// bothDays is the bit of SpecSchedule.Dom and Dow with which a day must match both fields, and not only one.
	bothDays = 1 << 63
	// searchYears is how far the library is sure to look ahead.
	searchYears = 4
	// longestGapYears is the longest time between two runs: 29 February falls on a given weekday that rarely.
	longestGapYears = 40
)

// calendar is a schedule of five fields. Unlike the library's, it also finds a run that is many years away.
type calendar struct{ fields cron.Schedule }

// newCalendar returns the schedule of the fields that the library has parsed from words.
func newCalendar(fields cron.SpecSchedule, words []string) (cron.Schedule, error) {
	if slices.Contains([]uint64{fields.Minute, fields.Hour, fields.Dom, fields.Month, fields.Dow}, 0) {
		return nil, errors.New("has a field without a value")
	}
	if len(words) == fieldCount {
		// As in cron(8), only the first character counts: "*/2" is a star, and "1-31/2" is not.
		fields.Dom &^= bothDays
		fields.Dow &^= bothDays
		if beginsWithStar(words[dayField]) || beginsWithStar(words[weekdayField]) {
			fields.Dom |= bothDays
		}
	}
	if fields.Location != time.UTC && !runsEveryHour(&fields) {
		return calendar{newWallClock(fields)}, nil
	}
	return calendar{&fields}, nil
}

// beginsWithStar reports whether a field begins with "*", or with the library's synonym "?".
func beginsWithStar(field string) bool {
	return strings.HasPrefix(field, "*") || strings.HasPrefix(field, "?")
}

// Next implements cron.Schedule.
func (c calendar) Next(after time.Time) time.Time {
	for years := 0; years <= longestGapYears; years += searchYears {
		if due := c.fields.Next(after.AddDate(years, 0, 0)); !due.IsZero() {
			return due
		}
	}
	return time.Time{}
}
