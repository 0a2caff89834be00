// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
)

// labelPrefix is the prefix of the labels of volumes that satld uses.
const labelPrefix = "satl.volume."

// These labels of a volume are about its snapshots.
const (
	LabelSchedule = labelPrefix + "snapshots"         // see ParseSchedule
	LabelBefore   = labelPrefix + "snapshots.before"  // shell command that runs in the volume's containers before each snapshot
	LabelAfter    = labelPrefix + "snapshots.after"   // the same, after each snapshot
	LabelTimeout  = labelPrefix + "snapshots.timeout" // time limit of each command
)

// DefaultHookTimeout is the default of LabelTimeout. A checkpoint of a busy database can take that
// long. Meanwhile the database may refuse writes, and clients commonly give up after 30 s.
const DefaultHookTimeout = 30 * time.Second

// maxHookTimeout is the longest time limit. A longer one is probably a wrong unit.
const maxHookTimeout = time.Hour

// Settings returns the labels that satld uses.
func Settings(labels map[string]string) map[string]string {
	settings := maps.Clone(labels)
	maps.DeleteFunc(settings, func(name, _ string) bool { return !strings.HasPrefix(name, labelPrefix) })
	return settings
}

// CheckLabels returns an error if a volume with these driver options cannot have a label of
// satld's, or if its value is invalid.
func CheckLabels(labels, options map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		value := labels[name]
		switch name {
		case LabelSchedule:
			if _, err := ParseSchedule(value); err != nil {
				return err
			}
			if isDevice(options) {
				return fault.Invalid("label %s: %v", name, errNoSnapshots)
			}
		case LabelTimeout:
			if _, err := HookTimeout(labels); err != nil {
				return err
			}
		case volumeapi.PlacementLabel:
			if value != volumeapi.PlaceAnywhere {
				return fault.Invalid("label %s must be %s, not %q", name, volumeapi.PlaceAnywhere, value)
			}
		case LabelBefore, LabelAfter:
		default:
			if strings.HasPrefix(name, labelPrefix) {
				return fault.Invalid("unknown label %s: the labels %s* are %s, %s, %s, %s and %s", name, labelPrefix, volumeapi.PlacementLabel, LabelSchedule, LabelBefore, LabelAfter, LabelTimeout)
			}
		}
	}
	return nil
}

// HookTimeout returns the time limit of the commands that run before and after a snapshot.
func HookTimeout(labels map[string]string) (time.Duration, error) {
	value, ok := labels[LabelTimeout]
	if !ok {
		return DefaultHookTimeout, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil || d <= 0 || d > maxHookTimeout {
		return 0, fault.Invalid("label %s must be a duration of at most %v, such as 30s, not %q", LabelTimeout, maxHookTimeout, value)
	}
	return d, nil
}

// Schedule says when snapshots of a volume are taken, and how many are kept. A snapshot belongs to
// all periods that it is the first one of, so the first one of a day is a daily, an hourly and maybe
// a weekly one.
type Schedule []period

// period is a part of a schedule: one snapshot is taken in each hour, day and so on. Periods
// begin at the same times everywhere, in UTC.
type period struct {
	name   string // as in the label
	length time.Duration
	keep   int // this many periods keep their first snapshot
}

const (
	monthly = "monthly"

	minPeriod = time.Minute // the names of snapshots have minutes
	maxKept   = 1000        // a file system with many more snapshots becomes slow

	// firstAge is the age at which a volume gets its first snapshot. Before that, its first container
	// may not have written its data, and the snapshot could be the only one of a whole period.
	firstAge = 3 * time.Minute
)

var periods = map[string]time.Duration{"hourly": time.Hour, "daily": 24 * time.Hour, "weekly": 7 * 24 * time.Hour, monthly: 31 * 24 * time.Hour}

// ParseSchedule parses the label satl.volume.snapshots, such as "hourly:24,daily:7". "" is no
// schedule.
func ParseSchedule(text string) (Schedule, error) {
	if text == "" {
		return nil, nil
	}
	var s Schedule
	for _, part := range strings.Split(text, ",") {
		name, count, _ := strings.Cut(strings.TrimSpace(part), ":")
		length, named := periods[name]
		if !named {
			if d, err := time.ParseDuration(name); err == nil && d%minPeriod == 0 {
				length = d
			}
		}
		keep, err := strconv.Atoi(count)
		if length < minPeriod || err != nil || keep < 1 || keep > maxKept || slices.ContainsFunc(s, func(p period) bool { return p.length == length }) {
			return nil, fault.Invalid("label %s must be a list of periods with the number of snapshots to keep, from 1 to %d, such as hourly:24,daily:7, not %q. "+
				"Periods are hourly, daily, weekly, monthly, and whole minutes or hours such as 15m", LabelSchedule, maxKept, text)
		}
		s = append(s, period{name, length, keep})
	}
	return s, nil
}

// begin returns the beginning of the period that contains t.
func (p period) begin(t time.Time) time.Time {
	t = t.UTC()
	if p.name == monthly {
		return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC)
	}
	return t.Truncate(p.length) // weeks begin on Mondays: so did the year 1
}

// next returns the beginning of the period after the one that contains t.
func (p period) next(t time.Time) time.Time { return p.begin(p.begin(t).Add(p.length * 3 / 2)) }

// Plan is what a schedule requires at one moment.
type Plan struct {
	Take   Snapshot  // without a name if none is due
	Remove []string  // names of snapshots
	Next   time.Time // when the next one is due; zero if there is no schedule
}

// Plan returns the snapshots to take and to remove now. created is when the volume was. Periods in which
// none was taken, because the machine was off, stay without one. Snapshots that were requested are never
// removed, nor those with a time after now: the clock was changed, and they count when their time has come.
func (s Schedule) Plan(created time.Time, existing []Snapshot, now time.Time) (plan Plan) {
	scheduled := slices.DeleteFunc(slices.Clone(existing), func(snap Snapshot) bool { return snap.Schedule == "" })
	slices.SortStableFunc(scheduled, func(a, b Snapshot) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Name, b.Name)) })
	keep := make(map[string]bool)
	var due period
	for _, p := range s {
		var firsts []string // the first snapshot of each period
		var last time.Time
		taken := false
		for _, snap := range scheduled {
			begin := p.begin(snap.Created)
			taken = taken || begin.Equal(p.begin(now))
			if snap.Created.After(now) {
				keep[snap.Name] = true
			} else if len(firsts) == 0 || !begin.Equal(last) {
				firsts, last = append(firsts, snap.Name), begin
			}
		}
		for _, name := range firsts[max(0, len(firsts)-p.keep):] {
			keep[name] = true
		}
		if !taken && p.length > due.length {
			due = p
		}
		if next := p.next(now); plan.Next.IsZero() || next.Before(plan.Next) {
			plan.Next = next
		}
	}
	first := created.Add(firstAge)
	if isNew := now.Before(first) && !now.Before(created); isNew && first.Before(plan.Next) {
		plan.Next = first
	} else if due.name != "" && !isNew {
		plan.Take = Snapshot{Name: due.name + "-" + now.UTC().Format("2006-01-02T1504Z"), Schedule: due.name}
	}
	if len(s) == 0 {
		return plan // the snapshots of an earlier schedule stay
	}
	for _, snap := range scheduled {
		if !keep[snap.Name] {
			plan.Remove = append(plan.Remove, snap.Name)
		}
	}
	return plan
}
