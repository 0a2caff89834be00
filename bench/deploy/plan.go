// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// system is what deploys a project.
type system int

const (
	satld system = iota
	nginx        // satld, with nginx in front of the service
	swarm
	compose
)

var systemNames = []string{"satld", "nginx", "swarm", "compose"}

func (s system) String() string { return systemNames[s] }

func (s system) onSatld() bool { return s == satld || s == nginx }

// server is the kind of program in the tasks.
type server int

const (
	quick server = iota
	slow
)

var serverNames = []string{"quick", "slow"}

func (s server) String() string { return serverNames[s] }

// delay returns how long the server needs until it listens.
func (s server) delay() time.Duration {
	if s == slow {
		return 10 * time.Second
	}
	return 0
}

// event is one command on a project. Events are played in this order.
type event int

const (
	first event = iota
	update
	rollback
	migration
)

var eventNames = []string{"first", "update", "rollback", "migration"}

func (e event) String() string { return eventNames[e] }

// release returns what the tasks answer after the event.
func (e event) release() string {
	return [...]string{first: "v1", update: "v2", rollback: "v1", migration: "v3"}[e]
}

// project is one setup, which all its events share.
type project struct {
	system   system
	server   server
	replicas int
	events   []event
}

// The sizes that the targets name.
const single, medium, large = 1, 6, 20

// plan returns the projects that the lists select. An empty list selects everything.
func plan(systemList, sizeList, serverList, eventList string) ([]project, error) {
	systems, systemErr := choose[system](systemList, systemNames)
	servers, serverErr := choose[server](serverList, serverNames)
	events, eventErr := choose[event](eventList, eventNames)
	sizes, sizeErr := parseSizes(sizeList)
	if err := errors.Join(systemErr, serverErr, eventErr, sizeErr); err != nil {
		return nil, err
	}
	var projects []project
	for _, sys := range systems {
		for _, srv := range servers {
			for _, replicas := range sizes {
				played := slices.Clone(events)
				// These would take minutes and show nothing new, so they run only if the size was asked for.
				if sizeList == "" && replicas == large {
					played = slices.DeleteFunc(played, func(e event) bool { return sys == nginx || e == migration })
				}
				if len(played) > 0 {
					projects = append(projects, project{sys, srv, replicas, withPrerequisites(played)})
				}
			}
		}
	}
	return projects, nil
}

// withPrerequisites adds the first deploy, and the update that a rollback undoes.
func withPrerequisites(events []event) []event {
	all := append([]event{first}, events...)
	if slices.Contains(events, rollback) {
		all = append(all, update)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// choose returns the indexes in names of the words of a list with commas.
func choose[T ~int](list string, names []string) ([]T, error) {
	all := strings.Join(names, ",")
	var chosen []T
	for word := range strings.SplitSeq(cmp.Or(list, all), ",") {
		i := slices.Index(names, word)
		if i < 0 {
			return nil, fmt.Errorf("%q: want some of %s", word, all)
		}
		chosen = append(chosen, T(i))
	}
	slices.Sort(chosen)
	return slices.Compact(chosen), nil
}

func parseSizes(list string) ([]int, error) {
	if list == "" {
		return []int{single, medium, large}, nil
	}
	var sizes []int
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("%q: want a number of replicas", word)
		}
		sizes = append(sizes, n)
	}
	slices.Sort(sizes)
	return slices.Compact(sizes), nil
}
