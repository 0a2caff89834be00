// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"satld/cluster/internal/clones"
	"satld/swarmspec"
)

// running is the only daemon that answers the leader.
type running clones.Instance

func (r running) Identify(_ context.Context, _, addr string) (clones.Instance, error) {
	if addr != r.Addr {
		return clones.Instance{}, context.DeadlineExceeded
	}
	return clones.Instance(r), nil
}

func (r running) Reaches(_ context.Context, _, addr string) bool { return addr == r.Addr }

// claim asks for the session of node a, and returns OK if it begins.
func (l *leader) claim(by clones.Instance) codes.Code {
	md, _ := metadata.FromOutgoingContext(clones.WithRun(l.t.Context(), by.Run))
	ctx := context.WithValue(metadata.NewIncomingContext(l.t.Context(), md), ca.LocalRequestKey, ca.RemoteNodeInfo{NodeID: "a"})
	description := &api.NodeDescription{Engine: &api.EngineDescription{Labels: map[string]string{swarmspec.AddrLabel: by.Addr, swarmspec.FixedAddressesLabel: "true"}}}
	s := &stream[api.SessionMessage]{ctx: ctx}
	s.serve(func() error { return l.Session(&api.SessionRequest{Description: description}, s) })
	_, code := s.take()
	return code
}

func TestClaims(t *testing.T) {
	first := clones.Instance{Run: "1", Addr: "old:2377"}
	moved := clones.Instance{Run: "1", Addr: "new:2377"}
	restarted := clones.Instance{Run: "2", Addr: "old:2377"}
	other := clones.Instance{Run: "2", Addr: "new:2377"}
	for name, c := range map[string]struct {
		by, answers clones.Instance
		after       time.Duration
		newLeader   bool
		want        codes.Code
	}{
		"restart":                        {by: restarted, answers: restarted},
		"new address":                    {by: moved, answers: moved},
		"power cut and new address":      {by: other, answers: other, after: 2 * DefaultHeartbeat},
		"clone":                          {by: other, answers: first, want: codes.AlreadyExists},
		"clone under a new leader":       {by: other, answers: first, newLeader: true, want: codes.AlreadyExists},
		"clone with a fixed address":     {by: restarted, answers: first, want: codes.AlreadyExists},
		"clone of a running machine":     {by: moved, answers: first, want: codes.AlreadyExists},
		"original only sends heartbeats": {by: other, want: codes.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			lead(t, []string{"a"}, func(t *testing.T, l *leader) {
				l.Nodes = running(c.answers)
				l.claim(first)
				time.Sleep(c.after)
				if c.newLeader {
					l.stop()
					l.start()
				}
				if got := l.claim(c.by); got != c.want {
					t.Errorf("got %v, want %v", got, c.want)
				}
			})
		})
	}
}
