// SPDX-License-Identifier: BSD-2-Clause

// Package events is the event log of a node, for `docker events`. It keeps the latest
// events and passes new ones on to subscribers.
package events

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/docker/docker/api/types/events"
)

// MaxPast is the number of past events that are kept for `docker events --since`. Docker's 256 are
// used up by 40 restarts of tasks.
const MaxPast = 2048

// subscriberBuffer is the number of events by which a subscriber may lag behind. After that
// it is disconnected: the client sees the end of its stream, and can continue with --since.
const subscriberBuffer = 1024

// Log is an event log. The zero value is ready to use.
type Log struct {
	mu   sync.Mutex
	past []events.Message
	subs map[chan events.Message]struct{}
}

// Publish appends an event and sends it to all subscribers. It never blocks. An event
// without a time gets the current one.
func (l *Log) Publish(m events.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.TimeNano == 0 {
		now := time.Now()
		m.Time, m.TimeNano = now.Unix(), now.UnixNano()
	}
	m.Scope = cmp.Or(m.Scope, "local")
	l.past = append(l.past, m)
	if len(l.past) > MaxPast {
		l.past[0] = events.Message{} // the array keeps it until append moves on
		l.past = l.past[1:]
	}
	for ch := range l.subs {
		select {
		case ch <- m:
		default:
			delete(l.subs, ch)
			close(ch)
		}
	}
}

// Subscribe returns the past events since a time, or none if since is zero, and a channel
// for new ones. The channel is closed when the subscriber calls cancel, or lags too far
// behind.
func (l *Log) Subscribe(since time.Time) (past []events.Message, live <-chan events.Message, cancel func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !since.IsZero() {
		for _, m := range l.past {
			if m.TimeNano >= since.UnixNano() {
				past = append(past, m)
			}
		}
	}
	ch := make(chan events.Message, subscriberBuffer)
	if l.subs == nil {
		l.subs = make(map[chan events.Message]struct{})
	}
	l.subs[ch] = struct{}{}
	return past, ch, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if _, live := l.subs[ch]; live {
			delete(l.subs, ch)
			close(ch)
		}
	}
}

// Container returns a container event. As in Docker, its attributes are the container's
// labels, image and name.
func Container(action events.Action, id string, attributes map[string]string) events.Message {
	return events.Message{Type: events.ContainerEventType, Action: action, Actor: events.Actor{ID: id, Attributes: attributes},
		// Deprecated fields, which older clients still read.
		Status: string(action), ID: id, From: attributes["image"]}
}

// Image returns an event of an image. name is one of its names, or its ID.
func Image(action events.Action, id, name string, labels map[string]string) events.Message {
	attributes := map[string]string{}
	maps.Copy(attributes, labels)
	attributes["name"] = name
	return events.Message{
		Type: events.ImageEventType, Action: action, Actor: events.Actor{ID: id, Attributes: attributes},
		Status: string(action), ID: id,
	}
}

// Volume returns a volume event.
func Volume(action events.Action, name string, attributes map[string]string) events.Message {
	return events.Message{Type: events.VolumeEventType, Action: action, Actor: events.Actor{ID: name, Attributes: attributes}}
}
