// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/distribution/reference"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"satld/api/internal/httpx"
	"satld/internal/util/fault"
)

// eventFilterNames lists Docker's filters for events. Some match nothing here,
// because satld has no such objects.
var eventFilterNames = []string{"config", "container", "daemon", "event", "image", "label", "network", "node",
	"plugin", "scope", "secret", "service", "type", "volume"}

// streamEvents sends past events from since on, then live ones, until the until time or
// the client's disconnect.
func (h *Handler) streamEvents(w http.ResponseWriter, r *http.Request) error {
	now := time.Now()
	since, until, err := eventPeriod(r, now)
	if err != nil {
		return err
	}
	args, err := httpx.ParseFilters(r, eventFilterNames...)
	if err != nil {
		return err
	}
	past, live, cancel := h.Events.Subscribe(since)
	defer cancel()
	w.Header().Set("Content-Type", "application/json")
	enc := json.NewEncoder(httpx.NewFlushWriter(w))
	send := func(m dockerevents.Message) error {
		if !EventMatches(args, m) || !until.IsZero() && m.TimeNano > until.UnixNano() {
			return nil
		}
		return enc.Encode(m)
	}
	for _, m := range past {
		if err := send(m); err != nil {
			return err
		}
	}
	var timeout <-chan time.Time
	if until.After(now) {
		timeout = time.After(until.Sub(now))
	} else if !until.IsZero() {
		return nil
	}
	for {
		select {
		case m, open := <-live:
			if !open {
				return nil // the client lagged too far behind; it can reconnect with since
			}
			if err := send(m); err != nil {
				return err
			}
		case <-timeout:
			return nil
		case <-r.Context().Done():
			return nil
		}
	}
}

// eventPeriod returns the period that a client asks for. Without since there are only new events, and without until
// the stream does not end. As in Docker, until alone selects all past events, and 0 is a time like any other.
func eventPeriod(r *http.Request, now time.Time) (since, until time.Time, err error) {
	if since, err = httpx.QueryTime(r, "since", now); err != nil {
		return since, until, err
	}
	if until, err = httpx.QueryTime(r, "until", now); err != nil {
		return since, until, err
	}
	query, epoch := r.URL.Query(), time.Unix(0, 0)
	hasSince, hasUntil := query.Get("since") != "", query.Get("until") != ""
	if hasSince || hasUntil {
		since = cmp.Or(since, epoch)
	}
	if hasUntil {
		until = cmp.Or(until, epoch)
	}
	if hasUntil && until.Before(since) {
		return since, until, fault.Invalid("`since` time (%s) cannot be after `until` time (%s)", query.Get("since"), query.Get("until"))
	}
	return since, until, nil
}

// EventMatches reports whether m passes all filters. A filter passes if one of its
// values matches.
func EventMatches(args filters.Args, m dockerevents.Message) bool {
	for _, kind := range []dockerevents.Type{dockerevents.ConfigEventType, dockerevents.ContainerEventType, dockerevents.DaemonEventType,
		dockerevents.NetworkEventType, dockerevents.NodeEventType, dockerevents.PluginEventType, dockerevents.SecretEventType,
		dockerevents.ServiceEventType, dockerevents.VolumeEventType} {
		if args.Contains(string(kind)) && (m.Type != kind ||
			!args.FuzzyMatch(string(kind), m.Actor.ID) && !args.FuzzyMatch(string(kind), m.Actor.Attributes["name"])) {
			return false
		}
	}
	return args.ExactMatch("type", string(m.Type)) && args.ExactMatch("scope", m.Scope) &&
		eventAction(args, m) && eventImage(args, m) && args.MatchKVList("label", m.Actor.Attributes)
}

// eventAction matches the action. Some values also match actions with details after a colon.
func eventAction(args filters.Args, m dockerevents.Message) bool {
	for _, prefix := range []string{"health_status", "readiness_status", "traffic_status", "exec_create", "exec_start"} {
		if slices.Contains(args.Get("event"), prefix) {
			return args.FuzzyMatch("event", string(m.Action))
		}
	}
	return args.ExactMatch("event", string(m.Action))
}

// eventImage matches the ID or name of an image, with or without tag, in events of
// images and containers.
func eventImage(args filters.Args, m dockerevents.Message) bool {
	if !args.Contains("image") {
		return true
	}
	name := m.Actor.Attributes["image"]
	if m.Type == dockerevents.ImageEventType {
		name = m.Actor.Attributes["name"]
	}
	return slices.ContainsFunc([]string{m.Actor.ID, name, withoutTag(m.Actor.ID), withoutTag(name)}, func(s string) bool {
		return s != "" && args.ExactMatch("image", s)
	})
}

func withoutTag(image string) string {
	ref, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return image
	}
	return reference.FamiliarName(ref)
}
