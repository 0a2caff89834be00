// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/view"
)

func (s *sim) service() (svc *api.Service) {
	s.store.View(func(tx store.ReadTx) { svc = storepeek.Service(tx, "web") })
	return svc
}

// tasks returns the service's tasks, oldest first.
func (s *sim) tasks() (out []*api.Task) {
	s.store.View(func(tx store.ReadTx) { out = storepeek.TasksOf(tx, "web") })
	slices.SortFunc(out, func(a, b *api.Task) int { return newestFirst(b, a) })
	return out
}

// serving returns the tasks that run and are meant to.
func (s *sim) serving() []*api.Task {
	return slices.DeleteFunc(s.tasks(), func(t *api.Task) bool {
		return t.Status.State != api.TaskStateRunning || !isLive(t)
	})
}

func imageOf(t *api.Task) string { return t.Spec.GetContainer().Image }

// images returns the number of serving tasks with an image.
func (s *sim) images(name string) (n int) {
	for _, t := range s.serving() {
		if imageOf(t) == name {
			n++
		}
	}
	return n
}

func (s *sim) status() string {
	u := s.service().UpdateStatus
	if u == nil {
		return "none"
	}
	return u.State.String()
}

// ids returns the sorted IDs of tasks.
func ids(tasks []*api.Task) (out []string) {
	for _, t := range tasks {
		out = append(out, t.ID)
	}
	slices.Sort(out)
	return out
}

// await lets virtual time pass until a condition holds, and returns how long
// that took.
func (s *sim) await(within time.Duration, what string, holds func() bool) time.Duration {
	s.t.Helper()
	begin := time.Now()
	for {
		synctest.Wait()
		if holds() {
			return time.Since(begin)
		}
		if time.Since(begin) > within {
			s.t.Fatalf("%s: did not happen within %v\n%s", what, within, s.dump())
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (s *sim) awaitServing(image string, n int) time.Duration {
	s.t.Helper()
	return s.await(5*time.Minute, fmt.Sprintf("%d tasks of %s serve", n, image), func() bool { return s.images(image) == n })
}

func (s *sim) awaitStatus(want api.UpdateStatus_UpdateState) time.Duration {
	s.t.Helper()
	return s.await(3*time.Hour, "status "+want.String(), func() bool { return s.status() == want.String() })
}

func (s *sim) dump() string {
	out := fmt.Sprintf("status %s", s.status())
	if u := s.service().UpdateStatus; u != nil {
		out += ": " + u.Message
	}
	for _, t := range s.tasks() {
		out += fmt.Sprintf("\n  %s slot %d on %q %s v%v %s/%s %s %q %v", t.ID[:5], t.Slot, t.NodeID, imageOf(t), versionOf(t),
			t.Status.State, t.DesiredState, t.Status.Err, t.Status.Message, t.Annotations.Labels)
	}
	return out
}

func versionOf(t *api.Task) uint64 {
	if v := SpecVersion(t); v != nil {
		return v.Index
	}
	return 0
}

func (s *sim) view() (v View) {
	s.store.View(func(tx store.ReadTx) { v = view.Of(tx, "web", "") })
	return v
}
