// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
)

// A status that the store refuses is retried, and holds up no other.
func TestRefusedStatus(t *testing.T) {
	lead(t, []string{"a", "b"}, func(t *testing.T, l *leader) {
		a := l.connect("a", "")
		l.assign("good", "a")
		l.assign("bad", "a")
		l.disk.bad.Store("bad")
		a.mustReport("good", api.TaskStateStarting)
		a.mustReport("bad", api.TaskStateStarting)
		time.Sleep(passingDelay)
		l.expectTask("good", api.TaskStateStarting)
		l.disk.bad.Store("b")
		l.connect("b", "")
		time.Sleep(lastRetry)
		l.expectTask("bad", api.TaskStateStarting)
		l.disk.bad.Store("")
		time.Sleep(lastRetry)
		l.expectNode("b", api.NodeStatus_READY)
	})
}

// No session outlives a term with its pending statuses, so the agent repeats them.
func TestPendingStatusAtEndOfTerm(t *testing.T) {
	lead(t, []string{"a"}, func(t *testing.T, l *leader) {
		a := l.connect("a", "")
		l.assign("t", "a")
		l.disk.refuse.Store(true)
		a.mustReport("t", api.TaskStateFailed)
		l.stop()
		l.disk.refuse.Store(false)
		l.start()
		if _, code := a.session.take(); code != codes.Aborted {
			t.Errorf("the session ended with %v", code)
		}
		l.connect("a", a.id).mustReport("t", api.TaskStateFailed)
		l.expectTask("t", api.TaskStateFailed)
	})
}

// beatFor sends the heartbeats of some agents.
func beatFor(d time.Duration, agents ...*agent) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		for _, a := range agents {
			if _, err := a.Heartbeat(a.ctx, &api.HeartbeatRequest{SessionID: a.id}); err != nil {
				a.t.Fatal(err)
			}
		}
	}
}

// A leader that has heard no node gives all of them more time, also after the first one is back.
func TestLeaderCutOff(t *testing.T) {
	for _, away := range []time.Duration{12 * time.Second, 25 * time.Second} {
		lead(t, []string{"leader", "quick", "slow", "lost"}, func(_ *testing.T, l *leader) {
			self, quick, slow := l.connect("leader", ""), l.connect("quick", ""), l.connect("slow", "")
			l.connect("lost", "")
			beatFor(away, self)
			beatFor(10*time.Second, self, quick)
			l.expectNode("slow", api.NodeStatus_READY)
			beatFor(37*time.Second-away, self, quick, slow)
			l.expectNode("lost", api.NodeStatus_DOWN)
			beatFor(missedBeats*(DefaultHeartbeat+beatJitter), self, quick)
			l.expectNode("slow", api.NodeStatus_DOWN)
		})
	}
}

// Timers are never late in virtual time, so this one is set in the past.
func TestLeaderFrozen(t *testing.T) {
	lead(t, []string{"a"}, func(_ *testing.T, l *leader) {
		l.connect("a", "")
		term := l.term.Load()
		term.mu.Lock()
		term.expire(term.node("a"), -time.Minute, "", func() bool { return false })
		term.mu.Unlock()
		time.Sleep(reconnectBeats*DefaultHeartbeat - time.Second)
		l.expectNode("a", api.NodeStatus_READY)
		time.Sleep(time.Second)
		l.expectNode("a", api.NodeStatus_DOWN)
	})
}

// The only worker gets no extra time if it leaves, or its daemon ends.
func TestOnlyWorkerHangsUp(t *testing.T) {
	lead(t, []string{"a"}, func(_ *testing.T, l *leader) {
		l.connect("a", "").hangUp()
		time.Sleep(missedBeats * (DefaultHeartbeat + beatJitter))
		l.expectNode("a", api.NodeStatus_DOWN)
	})
}
