// SPDX-License-Identifier: BSD-2-Clause

package crontab

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// lastSunday is the number of Sunday at the end of a week. It is also 0.
const lastSunday = 7

var weekdayNames = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

// listWeekdays rewrites the field of weekdays for the library, whose week ends on Saturday: "fri-sun" becomes "5,6,0".
func listWeekdays(field string) (string, error) {
	var days []string
	for item := range strings.SplitSeq(field, ",") {
		if item == "" || item[0] == '*' || item[0] == '?' { // these begin on Sunday, so its second number adds nothing
			days = append(days, item)
			continue
		}
		first, last, step, err := weekdayRange(item)
		if err != nil {
			return "", fmt.Errorf("day of the week %s: %w", item, err)
		}
		for day := first; day <= last; day += step {
			days = append(days, strconv.Itoa(day%lastSunday))
		}
	}
	return strings.Join(days, ","), nil
}

// weekdayRange parses "5", "fri-sun", "1-5/2" or "1/2", which lasts until the end of the week.
func weekdayRange(item string) (first, last, step int, err error) {
	span, stepText, hasStep := strings.Cut(item, "/")
	from, to, hasEnd := strings.Cut(span, "-")
	if first, err = weekday(from); err != nil {
		return 0, 0, 0, err
	}
	last, step = first, 1
	if hasStep {
		last = lastSunday
		if step, err = strconv.Atoi(stepText); err != nil || step < 1 {
			return 0, 0, 0, fmt.Errorf("the step %q is not a positive number", stepText)
		}
	}
	if hasEnd {
		if last, err = weekday(to); err != nil {
			return 0, 0, 0, err
		}
	}
	if last == 0 && first > 0 {
		last = lastSunday
	}
	if first > last {
		return 0, 0, 0, fmt.Errorf("a range cannot continue past Sunday: write %s-sun,sun-%s", from, to)
	}
	return first, last, min(step, lastSunday+1), nil
}

func weekday(text string) (int, error) {
	if day := slices.Index(weekdayNames, strings.ToLower(text)); day >= 0 {
		return day, nil
	}
	day, err := strconv.Atoi(text)
	if err != nil || day < 0 || day > lastSunday {
		return 0, fmt.Errorf("%q is neither a number from 0 to 7 nor a name such as mon", text)
	}
	return day, nil
}
