// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/raft"
)

// proposer is a raft log with a single member. It commits at once, or fails as
// raft does.
type proposer struct {
	mu      sync.Mutex
	index   uint64
	store   *store.MemoryStore
	pending int // writes whose outcome is still unknown
	// fault decides the outcome of a proposal: 0 commits, 1 refuses, 2 commits
	// later.
	fault  func() int
	later  time.Duration
	commit func() // called after each commit
	// copies has a deep copy of each object that was written, by the store's own pointer to it.
	copies map[api.StoreObject]api.StoreObject
}

func (p *proposer) ProposeValue(_ context.Context, actions []api.StoreAction, commit func()) error {
	p.mu.Lock()
	fault := 0
	if p.fault != nil {
		fault = p.fault()
	}
	switch {
	case p.pending > 0:
		p.mu.Unlock()
		return &raft.WriteError{Reason: raft.ErrUndecided}
	case fault == 1:
		p.mu.Unlock()
		return &raft.WriteError{Reason: raft.ErrNotLeader}
	case fault == 2:
		p.pending++
		p.mu.Unlock()
		go func() {
			time.Sleep(p.later)
			if err := p.store.ApplyStoreActions(actions); err != nil {
				panic(err) // cannot conflict: nothing else was written meanwhile
			}
			p.mu.Lock()
			p.index++
			p.pending--
			p.mu.Unlock()
			if p.commit != nil {
				p.commit()
			}
		}()
		return &raft.WriteError{Reason: raft.ErrUnknown}
	}
	p.index++
	p.remember(actions)
	p.mu.Unlock()
	commit()
	if p.commit != nil {
		p.commit()
	}
	return nil
}

// remember fills copies. The caller holds mu.
func (p *proposer) remember(actions []api.StoreAction) {
	if p.copies == nil {
		p.copies = map[api.StoreObject]api.StoreObject{}
	}
	for _, a := range actions {
		var o api.StoreObject
		switch target := a.Target.(type) {
		case *api.StoreAction_Task:
			o = target.Task
		case *api.StoreAction_Service:
			o = target.Service
		case *api.StoreAction_Node:
			o = target.Node
		case *api.StoreAction_Cluster:
			o = target.Cluster
		}
		if o != nil && a.Action != api.StoreActionKindRemove {
			p.copies[o] = o.CopyStoreObject()
		}
	}
}

// checkUnmodified reports objects that were changed without a write, by code that read them
// with storepeek.
func (p *proposer) checkUnmodified(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for stored, written := range p.copies {
		if task, ok := stored.(*api.Task); ok { // SwarmKit's scheduler sets this field of stored tasks
			written.(*api.Task).AssignedGenericResources = task.AssignedGenericResources
		}
		if !reflect.DeepEqual(stored, written) {
			t.Errorf("an object in the store was modified: it is\n%v\nbut was written as\n%v", stored, written)
			return
		}
	}
}

func (p *proposer) GetVersion() *api.Version {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &api.Version{Index: p.index}
}

func (p *proposer) ChangesBetween(api.Version, api.Version) ([]state.Change, error) {
	panic("not used")
}
