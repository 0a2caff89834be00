// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"time"

	"satld/internal/model/facts"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/snapshot"
)

const (
	// waveShare limits a wave to that part of the replicas, rounded up.
	waveShare = 4
	// stopPatience is how long stopping tasks can hold up a rollout. It covers the longest drain and the default grace period.
	stopPatience = 45 * time.Second
)

// freePlaces returns how many further slots may begin beside some that are in flight, and when time alone may change that.
func freePlaces(s *snapshot.Snapshot, inFlight int) (free int, next time.Time) {
	byParallelism := max(s.Rollout.Config.AtATime()-inFlight, 0)
	if !s.ProvesOnce() {
		return byParallelism, time.Time{}
	}
	if free, next = freeInWave(s, inFlight); !s.InWaves() {
		free = min(free, byParallelism)
	}
	return free, next
}

// freeInWave is freePlaces for the size of a wave.
//
// An old task keeps its place until it has ended, because it still holds memory and connections. But the rollout does
// not stand still for longer than stopPatience, and one that a user has asked for begins without waiting for earlier stops.
//
// For example, 20 replicas have 5 places. If 2 slots are in flight and 2 old tasks are stopping, one slot begins. If
// 5 old tasks take an hour to finish their work, one slot begins every 45 s.
func freeInWave(s *snapshot.Snapshot, inFlight int) (free int, next time.Time) {
	places, least := (len(s.Progress())+waveShare-1)/waveShare, 1
	if chosen := s.Rollout.Config.Parallelism != 1 || facts.OneByOne(s.Service.Spec.Annotations.Labels); chosen {
		places, least = s.Rollout.Config.AtATime(), s.Rollout.Config.AtATime()
	}
	free = places - inFlight
	var lastStop time.Time
	for _, sl := range s.Slots {
		for _, t := range sl.Stopping {
			free, lastStop = free-1, loop.Later(lastStop, t.State.Stop.OrderedAt)
		}
	}
	if free > 0 || inFlight > 0 {
		return max(free, 0), time.Time{}
	}
	begins := s.Rollout.Trigger != rolloutstate.Automatic && !lastStop.After(s.Rollout.StartedAt)
	if !begins && s.Now.Sub(lastStop).Abs() < stopPatience {
		return 0, lastStop.Add(stopPatience)
	}
	return least, time.Time{}
}
