// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"
	"github.com/moby/swarmkit/v2/manager/encryption"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"

	"satld/internal/loop"
)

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
	if _, err := openKeyFile(paths.Node, [][]byte{unlock}); err == ErrLocked {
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
		return "", errNotManager
	}
	key := clusterUnlockKey(m.store, m.id.clusterID())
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
		return errNotManager
	}
	if key := clusterUnlockKey(m.store, m.id.clusterID()); !key.usable() {
		if err := m.calls.askLeader(ctx, callUseUnlockKey, readMark(key.KEK), nil); err != nil {
			return fmt.Errorf("start to use the unlock key: %w", err)
		}
	}
	for !m.keeper.current() {
		if !loop.Sleep(ctx, readyPoll) {
			return errdefs.ErrUnavailable.WithMessage("this manager's files are not yet protected as the cluster wants it: see the log")
		}
	}
	return nil
}

// UsesUnlockKey reports whether this manager's files are protected as the cluster wants it.
func (n *Node) UsesUnlockKey() bool {
	k := n.current.Load().keeper
	return k != nil && k.current()
}

// openLocked opens a membership without its store and its keys. It knows no other node and accepts no
// connection, so all calls fail at once.
func (m *membership) openLocked() (err error) {
	m.locked = true
	m.listener.Close()
	if m.id, err = placeholderIdentity(dirsOf(m.cfg.StateDir).certificates); err != nil {
		return err
	}
	m.conns = newConns(m.id.sec)
	m.broker = connectionbroker.New(remotes.NewRemotes())
	m.store = store.NewMemoryStore(nil)
	if err := m.connect(true); err != nil {
		return err
	}
	return m.servers.pipe.Close()
}

// placeholderIdentity returns an identity with this node's IDs that no other node accepts.
func placeholderIdentity(dir string) (*identity, error) {
	paths := ca.NewConfigPaths(dir)
	node, cluster, err := certificateSubject(paths.Node.Cert)
	if err != nil {
		return nil, err
	}
	root, err := ca.CreateRootCA(ca.DefaultRootCN)
	if err != nil {
		return nil, err
	}
	pair, issuer, err := root.IssueAndSaveNewCertificates(unsaved{}, node, ca.WorkerRole, cluster)
	if err != nil {
		return nil, err
	}
	sec, cancel, err := ca.NewSecurityConfig(&root, nil, pair, issuer)
	if err != nil {
		return nil, err
	}
	return &identity{sec: sec, paths: paths, close: cancel}, nil
}

// unsaved is a ca.KeyWriter that does not store certificates.
type unsaved struct{ ca.KeyWriter }

func (unsaved) Write(_, _ []byte, _ *ca.KEKData) error { return nil }
