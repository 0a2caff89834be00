// SPDX-License-Identifier: BSD-2-Clause

package keys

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

	"satld/internal/host/atomicfile"
	"satld/internal/store/storewatch"
	"satld/raft"
)

// keysPeriod is how often the keys are checked without an event, and after a failure.
const keysPeriod = 10 * time.Second

// exposedFile, beside the key file, has the certificate whose private key was on the disk in plain text before
// autolock was turned on. It exists until the certificate is renewed, which also replaces the key.
const exposedFile = "exposed.crt"

// Keeper protects a manager's key file with the cluster's unlock key, and then encrypts the store
// with the new key that the file got. It also replaces a private key that was unprotected.
// Each step can be interrupted; the next start continues.
type Keeper struct {
	ID    *Identity
	Store *store.MemoryStore
	Raft  *raft.Proposer
	Renew func() // requests a new certificate, and retries until it succeeds
	Log   *slog.Logger

	renewing []byte // the certificate whose renewal was requested
}

// Run keeps the keys as the store wants them until ctx is done.
func (k *Keeper) Run(ctx context.Context) error {
	storewatch.Repeat(ctx, k.Store, keysPeriod, func() {
		if err := errors.Join(k.pass(), k.renewExposed()); err != nil {
			k.Log.Error("cannot change the keys of the cluster's state on this node; trying again", "err", err)
		}
	}, api.EventUpdateCluster{}, api.EventCreateCluster{})
	return nil
}

func (k *Keeper) pass() error {
	wanted := k.Wanted()
	if !wanted.known {
		return nil
	}
	if wanted.Usable() {
		if wanted.KEK != nil && k.ID.File.UnlockKey() == nil {
			if err := k.markExposed(); err != nil {
				return fmt.Errorf("record that this node's key must be replaced: %w", err)
			}
		}
		changed, err := k.ID.File.setUnlockKey(wanted.KEKData)
		if err != nil {
			return err
		}
		if changed {
			k.Log.Info("unlock key changed", "autolock", wanted.KEK != nil)
		}
	}
	if len(k.ID.File.StoreKeys()) == 1 {
		return nil
	}
	keys, err := k.ID.File.SavedStoreKeys()
	if err != nil {
		return err
	}
	if err := k.Raft.SetKeys(keys); err != nil {
		return err
	}
	k.Log.Info("cluster store encrypted with a new key")
	return k.ID.File.DropStoreKeys(keys[1:])
}

// markExposed writes exposedFile.
func (k *Keeper) markExposed() error {
	cert, err := os.ReadFile(k.ID.Paths.Node.Cert)
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(filepath.Join(k.ID.File.dir, exposedFile), cert, 0o600)
}

// renewExposed requests a renewal as long as this node has the certificate in exposedFile.
func (k *Keeper) renewExposed() error {
	path := filepath.Join(k.ID.File.dir, exposedFile)
	exposed, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	cert, err := os.ReadFile(k.ID.Paths.Node.Cert)
	if err != nil {
		return err
	}
	if !bytes.Equal(cert, exposed) {
		return os.Remove(path)
	}
	if k.ID.File.UnlockKey() != nil && !bytes.Equal(cert, k.renewing) {
		k.renewing = cert
		k.Renew()
	}
	return nil
}

// InUse returns the unlock key that protects the files of a manager with a new certificate. While no client has
// read the cluster's, that is the previous one, which only the key file still has.
func (k *Keeper) InUse() ca.KEKData {
	if wanted := k.Wanted(); wanted.Usable() {
		return wanted.KEKData
	}
	_, previous := k.ID.File.GetCurrentState()
	return previous
}

// Current reports whether this manager's key file is protected as the store says.
func (k *Keeper) Current() bool {
	wanted := k.Wanted()
	return wanted.Usable() && bytes.Equal(wanted.KEK, k.ID.File.UnlockKey())
}

// UnlockKey is the cluster's unlock key, which is nil without autolock.
type UnlockKey struct {
	ca.KEKData
	known bool // false as long as the store does not have the cluster
	Read  bool // a client has read it
}

// Usable reports whether managers may use the key. If they did before a client has read it, and then
// all ended, the cluster would be lost.
func (u UnlockKey) Usable() bool { return u.known && (u.KEK == nil || u.Read) }

// Wanted returns the cluster's unlock key.
func (k *Keeper) Wanted() (key UnlockKey) {
	k.Store.View(func(tx store.ReadTx) {
		c := store.GetCluster(tx, k.ID.ClusterID())
		if c == nil {
			return
		}
		key.known, key.Version = true, c.Meta.Version.Index
		if k := managersKey(c); k != nil && c.Spec.EncryptionConfig.AutoLockManagers {
			key.KEK, key.Read = k.Key, k.LamportTime == ReadMark(k.Key)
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

// ReadMark returns what the LamportTime of an unlock key is once a client has read the key. SwarmKit
// does not use the field for these keys, and keeps it when it replaces the key.
func ReadMark(key []byte) uint64 {
	sum := sha256.Sum256(key)
	return binary.BigEndian.Uint64(sum[:])
}

// MarkRead records that a client has read the unlock key with a mark.
func MarkRead(s *store.MemoryStore, mark uint64) error {
	return s.Update(func(tx store.Tx) error {
		clusters, err := store.FindClusters(tx, store.All)
		if err != nil || len(clusters) == 0 {
			return err
		}
		c := clusters[0]
		k := managersKey(c)
		if k == nil || ReadMark(k.Key) != mark || k.LamportTime == mark {
			return nil // it has another key by now, or knows already
		}
		k.LamportTime = mark
		return store.UpdateCluster(tx, c)
	})
}
