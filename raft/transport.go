// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"io"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// heartbeatGap is the time after the last heartbeat to a member after which this node has
// certainly stopped leading it. No heartbeat takes that long.
const heartbeatGap = 15 * time.Second

// transport supports pre-votes, as all of hashicorp/raft's do.
type transport interface {
	hraft.Transport
	hraft.WithPreVote
}

// outageTransport delays the failure of a message to an unreachable member until heartbeats
// reach the member again. Otherwise hashicorp/raft would double its wait after each failure,
// up to 10 s. A member that returns after half a minute would be out of date for that time,
// and not count for a majority. With this transport, an outage is a single failure. Heartbeats
// continue at least twice a second.
//
// A leader whose disk hangs sends nothing. hashicorp/raft continues its heartbeats while it
// waits for the disk, so the other members would keep a leader that cannot write. Without
// heartbeats they elect another one. The old leader steps down when its disk recovers, because
// it has not heard from a majority for longer than its lease.
type outageTransport struct {
	hraft.Transport
	hraft.WithPreVote
	hung   func() bool // reports whether this node's disk hangs
	alive  func(hraft.ServerID)
	closed <-chan struct{}

	mu      sync.Mutex
	pending map[hraft.ServerID]*heartbeatResult
}

// heartbeatResult is the outcome of the next heartbeat to a member.
type heartbeatResult struct {
	done     chan struct{} // closed once it is known
	answered bool
}

// newOutageTransport wraps a transport. alive is called when a member answers a heartbeat.
func newOutageTransport(t transport, hung func() bool, alive func(hraft.ServerID), closed <-chan struct{}) hraft.Transport {
	return &outageTransport{Transport: t, WithPreVote: t, hung: hung, alive: alive, closed: closed, pending: make(map[hraft.ServerID]*heartbeatResult)}
}

// AppendEntries implements hraft.Transport.
func (r *outageTransport) AppendEntries(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest, resp *hraft.AppendEntriesResponse) error {
	err := errHung
	if !r.hung() {
		err = r.Transport.AppendEntries(id, target, args, resp)
	}
	if isHeartbeat(args) {
		r.record(id, err == nil)
		if err == nil {
			r.alive(id)
		}
	} else if err != nil {
		r.await(id)
	}
	return err
}

// AppendEntriesPipeline implements hraft.Transport by refusing. After a failed answer, hashicorp/raft stops reading
// a pipeline, and its next send can then block forever: the member gets heartbeats but no entries, and Close
// fails. The store writes one transaction at a time, so a pipeline gains little.
func (*outageTransport) AppendEntriesPipeline(hraft.ServerID, hraft.ServerAddress) (hraft.AppendPipeline, error) {
	return nil, hraft.ErrPipelineReplicationNotSupported
}

// InstallSnapshot implements hraft.Transport.
func (r *outageTransport) InstallSnapshot(id hraft.ServerID, target hraft.ServerAddress, args *hraft.InstallSnapshotRequest, resp *hraft.InstallSnapshotResponse, data io.Reader) error {
	err := r.Transport.InstallSnapshot(id, target, args, resp, data)
	if err != nil {
		r.await(id)
	}
	return err
}

// isHeartbeat reports whether a request is a heartbeat: it contains no position in the log.
func isHeartbeat(args *hraft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// next returns the result of the next heartbeat to a member.
func (r *outageTransport) next(id hraft.ServerID) *heartbeatResult {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[id] == nil {
		r.pending[id] = &heartbeatResult{done: make(chan struct{})}
	}
	return r.pending[id]
}

// record passes the outcome of a heartbeat to the waiting callers of await.
func (r *outageTransport) record(id hraft.ServerID, answered bool) {
	p := r.next(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[id] != p {
		return // a heartbeat of an earlier leadership ended first
	}
	p.answered = answered
	close(p.done)
	delete(r.pending, id)
}

// await waits until a member answers a heartbeat, or heartbeats are no longer sent.
func (r *outageTransport) await(id hraft.ServerID) {
	for {
		p := r.next(id)
		select {
		case <-p.done:
			if p.answered {
				return
			}
		case <-time.After(heartbeatGap):
			return
		case <-r.closed:
			return
		}
	}
}
