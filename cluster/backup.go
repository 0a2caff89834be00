// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/encryption"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/backup"
	"satld/cluster/internal/keys"
	"satld/internal/host/atomicfile"
	"satld/raft"
)

// Backup writes the whole state of the cluster as this manager knows it. That includes the key
// of the root certificate and this manager's identity. It is encrypted with a passphrase, or with
// the cluster's unlock key if that is "". With neither, it is a plain tar archive.
func (n *Node) Backup(w io.Writer, passphrase string, now time.Time) error {
	m := n.current.Load()
	if m.locked {
		return ErrLocked
	}
	if m.raft == nil {
		return errdefs.ErrFailedPrecondition.WithMessage("this node is a worker: only a manager has the state to back up")
	}
	out, err := m.encryptBackup(w, passphrase)
	if err != nil {
		return err
	}
	var state bytes.Buffer
	at, err := m.raft.Backup(&state)
	if err != nil {
		return fmt.Errorf("back up the store: %w", err)
	}
	info := backup.Info{
		Format: backup.Format, Taken: now.UTC(), ClusterID: m.id.ClusterID(), NodeID: m.id.NodeID(),
		Hostname: n.cfg.Hostname, Addr: m.advertise, Index: at.Index, Term: at.Term,
	}
	m.store.View(func(tx store.ReadTx) {
		services, _ := store.FindServices(tx, store.All)
		nodes, _ := store.FindNodes(tx, store.All)
		info.Services, info.Nodes = len(services), len(nodes)
	})
	cert, key, err := m.id.Sec.KeyReader().Read()
	if err != nil {
		return fmt.Errorf("read this node's certificate: %w", err)
	}
	err = backup.Archive{Info: info, Root: m.id.Sec.RootCA().Certs, Cert: cert, Key: keys.WithoutStoreKeys(key), Store: state.Bytes()}.Write(out)
	return errors.Join(err, out.Close())
}

// errNoPassphrase is for a backup that would be encrypted with a key that no operator has.
var errNoPassphrase = errdefs.ErrInvalidArgument.WithMessage("the cluster has autolock, but its unlock key has not been read, so a backup " +
	"needs a passphrase: use `satl swarm backup --passphrase-file`, or run `satl swarm unlock-key` first")

// encryptBackup returns a writer that encrypts a backup. "" selects the unlock key, or no
// encryption if the cluster has none.
func (m *membership) encryptBackup(w io.Writer, passphrase string) (io.WriteCloser, error) {
	switch key := m.keeper.Wanted(); {
	case passphrase != "" || key.KEK == nil:
		return backup.Encrypt(w, passphrase, backup.PassphraseCost)
	case key.Read:
		return backup.Encrypt(w, encryption.HumanReadableKey(key.KEK), backup.UnlockKeyCost)
	}
	return nil, errNoPassphrase
}

// Restore creates a node's state from a backup. The node must not be running or have a
// cluster. It becomes the only manager of the cluster, in the state that the cluster had at
// the time of the backup. The caller holds LockState on stateDir. An error leaves everything
// as it was. After a crash, either nothing has changed or the next start completes the
// restore. passphrase is called if the backup is encrypted, and may return an undecoded file.
//
// The first start needs no unlock key, even if the cluster has one.
func Restore(stateDir string, r io.Reader, passphrase func() (string, error), log *slog.Logger) (backup.Info, error) {
	r, err := backup.Decrypt(r, passphrase)
	if err != nil {
		return backup.Info{}, err
	}
	a, err := backup.Read(r)
	info := a.Info
	if err != nil {
		return info, err
	}
	d := dirsOf(stateDir)
	if err := checkNoCluster(stateDir, d); err != nil {
		return info, err
	}
	own, err := openRecord(stateDir)
	if err != nil {
		return info, err
	}
	// An interrupted attempt may have left these.
	if err := errors.Join(os.RemoveAll(d.nextCertificates), os.RemoveAll(d.nextRaft), os.MkdirAll(d.nextCertificates, 0o700)); err != nil {
		return info, err
	}
	undo := func(err error) error {
		return errors.Join(err, os.RemoveAll(d.nextCertificates), os.RemoveAll(d.nextRaft))
	}
	paths := ca.NewConfigPaths(d.nextCertificates)
	if err := atomicfile.WriteDurably(paths.RootCA.Cert, a.Root, 0o644); err != nil {
		return info, undo(err)
	}
	file := keys.NewFile(paths.Node, nil)
	if err := file.Write(a.Cert, a.Key, nil); err != nil {
		return info, undo(err)
	}
	saved, err := file.SavedStoreKeys()
	if err != nil {
		return info, undo(err)
	}
	err = raft.Restore(d.nextRaft, saved[0], raft.Server{ID: info.NodeID, Addr: cmp.Or(info.Addr, "127.0.0.1:"+defaultPort)},
		raft.Position{Index: info.Index, Term: info.Term}, bytes.NewReader(a.Store), log,
		func(tx store.Tx) error {
			if c := store.GetCluster(tx, info.ClusterID); c == nil || len(c.RootCA.CAKey) == 0 || store.GetNode(tx, info.NodeID) == nil {
				return errors.New("it lacks the cluster object, its key, or this node")
			}
			return demoteOthers(tx, info.NodeID)
		})
	if err != nil {
		return info, undo(fmt.Errorf("restore the store: %w", err))
	}
	if err := writeRecord(d.nextRecord, clusterRecord{Advertise: own.get().Advertise, Restored: true}); err != nil {
		return info, undo(err)
	}
	return info, finishChange(stateDir)
}

// checkNoCluster returns an error if the state directory has the state of a
// cluster.
func checkNoCluster(stateDir string, d stateDirs) error {
	for _, path := range []string{d.nextRecord, d.raft, d.certificates} {
		exists, err := keys.FileExists(path)
		if err != nil {
			return err
		}
		if exists {
			return fmt.Errorf("%s already has the state of a cluster: move %s, %s and %s away first, or restore to another --state-dir",
				stateDir, filepath.Base(d.raft), filepath.Base(d.certificates), filepath.Base(d.record))
		}
	}
	return nil
}
