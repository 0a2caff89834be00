// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/atomicfile"
	"satld/internal/storewatch"
	"satld/raft"
)

// keysPeriod is how often the keys are checked without an event, and after a failure.
const keysPeriod = 10 * time.Second

// exposedFile, beside the key file, has the certificate whose private key was on the disk in plain text before
// autolock was turned on. It exists until the certificate is renewed, which also replaces the key.
const exposedFile = "exposed.crt"

// keyKeeper protects a manager's key file with the cluster's unlock key, and then encrypts the store
// with the new key that the file got. It also replaces a private key that was unprotected.
// Each step can be interrupted; the next start continues.
type keyKeeper struct {
	id    *identity
	store *store.MemoryStore
	raft  *raft.Proposer
	cert  *certRenewer
	log   *slog.Logger

	renewing []byte // the certificate whose renewal was requested
}

func (k *keyKeeper) run(ctx context.Context) error {
	storewatch.Repeat(ctx, k.store, keysPeriod, func() {
		if err := errors.Join(k.pass(), k.renewExposed()); err != nil {
			k.log.Error("cannot change the keys of the cluster's state on this node; trying again", "err", err)
		}
	}, api.EventUpdateCluster{}, api.EventCreateCluster{})
	return nil
}

func (k *keyKeeper) pass() error {
	wanted := clusterUnlockKey(k.store, k.id.clusterID())
	if !wanted.known {
		return nil
	}
	changed := false
	if wanted.usable() {
		if wanted.KEK != nil && k.id.keys.unlockKey() == nil {
			if err := k.markExposed(); err != nil {
				return fmt.Errorf("record that this node's key must be replaced: %w", err)
			}
		}
		var err error
		if changed, err = k.id.keys.setUnlockKey(wanted.KEKData); err != nil {
			return err
		}
	}
	if changed {
		k.log.Info("unlock key changed", "autolock", wanted.KEK != nil)
	}
	if len(k.id.keys.storeKeys()) == 1 {
		return nil
	}
	keys, err := k.id.keys.savedStoreKeys()
	if err != nil {
		return err
	}
	if err := k.raft.SetKeys(keys); err != nil {
		return err
	}
	k.log.Info("cluster store encrypted with a new key")
	return k.id.keys.dropStoreKeys(keys[1:])
}

// markExposed writes exposedFile.
func (k *keyKeeper) markExposed() error {
	cert, err := os.ReadFile(k.id.paths.Node.Cert)
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(filepath.Join(k.id.keys.dir, exposedFile), cert, 0o600)
}

// renewExposed requests a renewal as long as this node has the certificate in exposedFile.
func (k *keyKeeper) renewExposed() error {
	path := filepath.Join(k.id.keys.dir, exposedFile)
	exposed, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	cert, err := os.ReadFile(k.id.paths.Node.Cert)
	if err != nil {
		return err
	}
	if !bytes.Equal(cert, exposed) {
		return os.Remove(path)
	}
	if k.id.keys.unlockKey() != nil && !bytes.Equal(cert, k.renewing) {
		k.renewing = cert
		k.cert.Renew() // retries until it succeeds
	}
	return nil
}

// keyInUse returns the unlock key that protects the files of a manager with a new certificate. While no client has
// read the cluster's, that is the previous one, which only the key file still has.
func (k *keyKeeper) keyInUse() ca.KEKData {
	if wanted := clusterUnlockKey(k.store, k.id.clusterID()); wanted.usable() {
		return wanted.KEKData
	}
	_, previous := k.id.keys.GetCurrentState()
	return previous
}

// current reports whether this manager's key file is protected as the store says.
func (k *keyKeeper) current() bool {
	wanted := clusterUnlockKey(k.store, k.id.clusterID())
	return wanted.usable() && bytes.Equal(wanted.KEK, k.id.keys.unlockKey())
}

// unlockKey is the cluster's unlock key, which is nil without autolock.
type unlockKey struct {
	ca.KEKData
	known bool // false as long as the store does not have the cluster
	read  bool // a client has read it
}

// usable reports whether managers may use the key. If they did before a client has read it, and then
// all ended, the cluster would be lost.
func (u unlockKey) usable() bool { return u.known && (u.KEK == nil || u.read) }

func clusterUnlockKey(s *store.MemoryStore, clusterID string) (key unlockKey) {
	s.View(func(tx store.ReadTx) {
		c := store.GetCluster(tx, clusterID)
		if c == nil {
			return
		}
		key.known, key.Version = true, c.Meta.Version.Index
		if k := managersKey(c); k != nil && c.Spec.EncryptionConfig.AutoLockManagers {
			key.KEK, key.read = k.Key, k.LamportTime == readMark(k.Key)
		}
	})
	return key
}

// managersKey returns the cluster's unlock key of managers, if it has one.
func managersKey(c *api.Cluster) *api.EncryptionKey {
	for _, k := range c.UnlockKeys {
		if k.Subsystem == ca.ManagerRole {
			return k
		}
	}
	return nil
}

// readMark returns what the LamportTime of an unlock key is once a client has read the key. SwarmKit
// does not use the field for these keys, and keeps it when it replaces the key.
func readMark(key []byte) uint64 {
	sum := sha256.Sum256(key)
	return binary.BigEndian.Uint64(sum[:])
}

// useUnlockKey records that a client has read the unlock key with a mark.
func (h *leaderHandlers) useUnlockKey(_ context.Context, _ string, mark uint64) (any, error) {
	return nil, h.store.Update(func(tx store.Tx) error {
		clusters, err := store.FindClusters(tx, store.All)
		if err != nil || len(clusters) == 0 {
			return err
		}
		c := clusters[0].Copy()
		k := managersKey(c)
		if k == nil || readMark(k.Key) != mark || k.LamportTime == mark {
			return nil // it has another key by now, or knows already
		}
		k.LamportTime = mark
		return store.UpdateCluster(tx, c)
	})
}
