// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/encryption"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"

	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
)

// ErrLocked is Docker's error for a manager that needs the unlock key.
var ErrLocked = keys.ErrLocked

// Errors of Unlock and Leave. Their texts are Docker's.
var (
	errNotLocked   = errdefs.ErrConflict.WithMessage("swarm is not locked")
	errWrongKey    = errdefs.ErrUnauthenticated.WithMessage("swarm could not be unlocked: invalid key provided")
	errLeaveLocked = errdefs.ErrUnavailable.WithMessage("Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.")
)

// Locked reports whether this node is a manager that needs the unlock key. Its containers run, but
// it takes no part in the cluster.
func (n *Node) Locked() bool { return n.current.Load().locked }

// Unlock lets a locked manager continue its start. key is the cluster's unlock key as users know it.
func (n *Node) Unlock(ctx context.Context, key string) error {
	if !n.changing.TryLock() {
		return errChanging
	}
	defer n.changing.Unlock()
	if !n.Locked() {
		return errNotLocked
	}
	unlock, err := encryption.ParseHumanReadableKey(key)
	if err != nil {
		return errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	paths := ca.NewConfigPaths(dirsOf(n.cfg.StateDir).certificates)
	if _, err := keys.OpenFile(paths.Node, [][]byte{unlock}); err == ErrLocked {
		return errWrongKey
	} else if err != nil {
		return err
	}
	return n.change(ctx, func() error {
		n.unlock = append(n.unlock, unlock)
		return nil
	})
}

// UnlockKey returns the cluster's unlock key as users know it, or "" without autolock. Managers need it
// once UseUnlockKey was called.
func (n *Node) UnlockKey() (string, error) {
	m := n.current.Load()
	if m.keeper == nil {
		return "", rpc.ErrNotManager
	}
	key := m.keeper.Wanted()
	if key.KEK == nil {
		return "", nil
	}
	return encryption.HumanReadableKey(key.KEK), nil
}

// UseUnlockKey tells the managers that a client has read the cluster's unlock key, and waits until this
// one needs the key when it starts. Without autolock, it waits until this manager needs none.
func (n *Node) UseUnlockKey(ctx context.Context) error {
	m := n.current.Load()
	if m.keeper == nil {
		return rpc.ErrNotManager
	}
	if key := m.keeper.Wanted(); !key.Usable() {
		if err := m.calls.AskLeader(ctx, rpc.CallUseUnlockKey, keys.ReadMark(key.KEK), nil); err != nil {
			return fmt.Errorf("start to use the unlock key: %w", err)
		}
	}
	if !loop.Until(ctx, readyPoll, m.keeper.Current) {
		return errdefs.ErrUnavailable.WithMessage("this manager's files are not yet protected as the cluster wants it: see the log")
	}
	return nil
}

// UsesUnlockKey reports whether this manager's files are protected as the cluster wants it.
func (n *Node) UsesUnlockKey() bool {
	k := n.current.Load().keeper
	return k != nil && k.Current()
}

// openLocked opens a membership without its store and its keys.
func (m *membership) openLocked() (err error) {
	m.locked = true
	if m.id, err = keys.PlaceholderIdentity(dirsOf(m.cfg.StateDir).certificates); err != nil {
		return err
	}
	m.openConns()
	return m.openIsolated()
}

// openIsolated opens a membership that knows no other node and accepts no connection, so all calls fail at once.
func (m *membership) openIsolated() error {
	m.listener.Close()
	m.store = store.NewMemoryStore(nil)
	if err := m.connect(remotes.NewRemotes(), true); err != nil {
		return err
	}
	return m.servers.Pipe.Close()
}
