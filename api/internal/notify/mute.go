// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/incident"
	"satld/api/satl"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// longestMute keeps a typing error from silencing a cluster for months.
const longestMute = 7 * 24 * time.Hour

// mutes has at most one entry for each service, and one for everything.
type mutes []satl.Mute

// active returns those that have not ended, or nil.
func (all mutes) active(now time.Time) (left mutes) {
	for _, m := range all {
		if m.Until.After(now) {
			left = append(left, m)
		}
	}
	return left
}

// with returns the mutes with others in place of those for the same services.
func (all mutes) with(others mutes) mutes {
	all = slices.Clone(all)
	for _, o := range others {
		all = append(slices.DeleteFunc(all, func(m satl.Mute) bool { return m.Service == o.Service }), o)
	}
	return all
}

func (all mutes) cover(s satl.Subject) bool {
	return slices.ContainsFunc(all, func(m satl.Mute) bool { return m.Service == "" || incident.Service(m.Service) == s })
}

// muted reports whether a subject gets no alarm: it is muted, or needs a muted service that is down.
func (p *planner) muted(s satl.Subject) bool {
	return p.mutes.cover(s) || slices.ContainsFunc(p.causes[s], func(cause ref) bool {
		_, down := p.found[cause]
		return down && p.mutes.cover(cause.Subject)
	})
}

// Mute holds back alarms and updates.
func (n *Notifier) Mute(ctx context.Context, r satl.MuteRequest) error {
	if r.For < time.Second || r.For > longestMute {
		return fault.Invalid("cannot mute for %v: the time must be between 1s and 7 days", r.For)
	}
	until := time.Now().Add(r.For).UTC()
	var c Change
	if len(r.Services) == 0 {
		c.Mutes = mutes{{Until: until}}
	}
	for _, name := range r.Services {
		services := n.servicesNamed(name)
		if len(services) == 0 {
			return fault.NotFound("no service or stack is named %q", name)
		}
		for _, service := range services {
			c.Mutes = append(c.Mutes, satl.Mute{Service: service, Until: until})
		}
	}
	return n.Apply(ctx, c)
}

// Unmute ends the mutes of the named services and stacks, or else all.
func (n *Notifier) Unmute(ctx context.Context, names []string) error {
	s, err := n.settings()
	if err != nil {
		return err
	}
	active := s.Mutes.active(time.Now())
	var c Change
	if len(names) == 0 {
		for _, m := range active {
			c.Mutes = append(c.Mutes, satl.Mute{Service: m.Service})
		}
	}
	for _, name := range names {
		services := n.servicesNamed(name)
		switch {
		case active.cover(satl.Subject{}):
			return fault.Conflict("all notifications are muted: end that with `satl notify unmute`")
		case len(services) == 0 && !active.cover(incident.Service(name)):
			return fault.NotFound("no service or stack is named %q", name)
		}
		for _, service := range append(services, name) { // it may have been removed
			c.Mutes = append(c.Mutes, satl.Mute{Service: service})
		}
	}
	return n.Apply(ctx, c)
}

// servicesNamed returns the service with a name, or else the services of the stack with it.
func (n *Notifier) servicesNamed(name string) (names []string) {
	if name == "" {
		return nil
	}
	n.Cluster.Store().View(func(tx store.ReadTx) {
		if svc := storepeek.ServiceNamed(tx, name); svc != nil {
			names = []string{svc.Spec.Annotations.Name}
			return
		}
		for _, svc := range stacks.Services(tx, name) {
			names = append(names, svc.Spec.Annotations.Name)
		}
	})
	return names
}

// warnings returns the lines that a status has about the mutes of its services.
func (all mutes) warnings(s satl.Status) (lines []string) {
	for _, m := range all.active(s.At) {
		left := m.Until.Sub(s.At).Round(time.Second)
		if m.Service == "" {
			lines = append(lines, fmt.Sprintf("all notifications are muted for another %v", left))
		} else if slices.ContainsFunc(s.Services, func(d satl.Diagnosis) bool { return d.Name == m.Service }) {
			lines = append(lines, fmt.Sprintf("notifications about %s are muted for another %v", m.Service, left))
		}
	}
	return lines
}
