// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"slices"

	"satld/api/satl"
)

// misrecorded returns how the incidents of a settled cluster differ from its status and its messages, or "".
func misrecorded(recorded []satl.Incident, status satl.Status, messages []satl.Notification) string {
	for _, m := range messages {
		for _, f := range m.Findings {
			same := func(in satl.Incident) bool { return in.ID == f.Incident && in.Subject == f.Subject }
			if f.State == satl.FindingNew && f.Kind != satl.FindingLeader && !slices.ContainsFunc(recorded, same) {
				return fmt.Sprintf("%q of message %s is no incident", f.Title, m.ID)
			}
		}
	}
	for i, in := range recorded {
		unsettled := func(d satl.Diagnosis) bool { return d.Name == in.Name && (!d.State.Settled() || d.Job) }
		if in.End.IsZero() && !slices.ContainsFunc(status.Services, unsettled) {
			return fmt.Sprintf("the incident %q does not end", in.Title)
		}
		twin := func(o satl.Incident) bool { return o.Title == in.Title && o.Start.Equal(in.Start) }
		if slices.ContainsFunc(recorded[:i], twin) {
			return fmt.Sprintf("the incident %q is recorded twice", in.Title)
		}
	}
	return ""
}
