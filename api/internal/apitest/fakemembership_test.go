// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"io"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
)

// membership records the requested changes of membership.
type membership struct {
	joined []cluster.JoinOptions
	left   []bool // the force flags
	inits  []cluster.InitOptions
	forced int
	locked bool
	key    string // unlocks it
	err    error  // returned by all methods
	ended  chan struct{}
}

func (m *membership) Ended() <-chan struct{} { return m.ended }

func (m *membership) Join(_ context.Context, j cluster.JoinOptions) error {
	m.joined = append(m.joined, j)
	return m.err
}

func (m *membership) Leave(_ context.Context, force bool) error {
	m.left = append(m.left, force)
	return m.err
}

func (m *membership) Init(_ context.Context, o cluster.InitOptions) error {
	m.inits = append(m.inits, o)
	return m.err
}

func (m *membership) ForceNewCluster(context.Context) error {
	m.forced++
	return m.err
}

func (m *membership) Locked() bool { return m.locked }

func (m *membership) Unlock(_ context.Context, key string) error {
	if m.err == nil && key == m.key {
		m.locked = false
	}
	return m.err
}

func (m *membership) UnlockKey() (string, error)         { return m.key, m.err }
func (m *membership) UsesUnlockKey() bool                { return true }
func (m *membership) UseUnlockKey(context.Context) error { return m.err }

func (m *membership) Backup(w io.Writer, passphrase string, _ time.Time) error {
	if m.err == nil {
		_, m.err = io.WriteString(w, "the whole cluster, encrypted with "+passphrase)
	}
	return m.err
}

func (m *membership) Managers() []api.Peer {
	return []api.Peer{{NodeID: fakeNodeID, Addr: "127.0.0.1:2377"}}
}
