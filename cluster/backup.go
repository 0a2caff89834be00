// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/atomicfile"
	"satld/raft"
)

// A backup is a tar archive of these files. The checksums are at its end, so a truncated
// backup has none.
const (
	backupFormat = 1

	backupInfoFile = "backup.json"
	backupRoot     = "certificates/swarm-root-ca.crt"
	backupCert     = "certificates/swarm-node.crt"
	backupKey      = "certificates/swarm-node.key"
	backupStore    = "store"
	backupSums     = "SHA256SUMS"

	// maxBackup bounds how much of a backup is read, in bytes.
	maxBackup = 4 << 30
)

// backupParts are the files that SHA256SUMS covers, in the archive's order.
var backupParts = []string{backupInfoFile, backupRoot, backupCert, backupKey, backupStore}

// BackupInfo describes a backup.
type BackupInfo struct {
	Format    int
	Taken     time.Time
	ClusterID string
	NodeID    string
	Hostname  string
	Addr      string // that the node advertised
	Index     uint64 // of the store in raft's log
	Term      uint64
	Services  int
	Nodes     int
}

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
	out, err := n.encryptBackup(w, passphrase)
	if err != nil {
		return err
	}
	var state bytes.Buffer
	at, err := m.raft.Backup(&state)
	if err != nil {
		return fmt.Errorf("back up the store: %w", err)
	}
	info := BackupInfo{
		Format: backupFormat, Taken: now.UTC(), ClusterID: m.id.clusterID(), NodeID: m.id.nodeID(),
		Hostname: n.cfg.Hostname, Addr: m.advertise, Index: at.Index, Term: at.Term,
	}
	m.store.View(func(tx store.ReadTx) {
		services, _ := store.FindServices(tx, store.All)
		nodes, _ := store.FindNodes(tx, store.All)
		info.Services, info.Nodes = len(services), len(nodes)
	})
	text, err := json.MarshalIndent(info, "", "\t")
	if err != nil {
		return err
	}
	cert, key, err := m.id.sec.KeyReader().Read()
	if err != nil {
		return fmt.Errorf("read this node's certificate: %w", err)
	}
	err = writeBackup(out, now, map[string][]byte{
		backupInfoFile: append(text, '\n'), backupRoot: m.id.sec.RootCA().Certs, backupCert: cert, backupKey: withoutStoreKeys(key), backupStore: state.Bytes(),
	})
	return errors.Join(err, out.Close())
}

func writeBackup(w io.Writer, now time.Time, parts map[string][]byte) error {
	out := tar.NewWriter(w)
	put := func(name string, data []byte) error {
		head := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(data)), ModTime: now, Typeflag: tar.TypeReg, Format: tar.FormatPAX}
		if err := out.WriteHeader(head); err != nil {
			return err
		}
		_, err := out.Write(data)
		return err
	}
	for _, name := range backupParts {
		if err := put(name, parts[name]); err != nil {
			return err
		}
	}
	return errors.Join(put(backupSums, sums(parts)), out.Close())
}

// sums returns the checksums of the parts in the format of sha256sum(1).
func sums(parts map[string][]byte) []byte {
	var b bytes.Buffer
	for _, name := range backupParts {
		fmt.Fprintf(&b, "%x  %s\n", sha256.Sum256(parts[name]), name)
	}
	return b.Bytes()
}

// readBackup returns the parts of a backup after checking that it is complete.
func readBackup(r io.Reader) (info BackupInfo, parts map[string][]byte, err error) {
	parts = make(map[string][]byte)
	in := tar.NewReader(io.LimitReader(r, maxBackup))
	for {
		head, err := in.Next()
		if err == io.EOF {
			break
		}
		if err == nil {
			parts[head.Name], err = io.ReadAll(in)
		}
		if err != nil {
			return info, nil, fmt.Errorf("read backup: not a backup, or truncated: %w", err)
		}
	}
	for _, name := range append([]string{backupSums}, backupParts...) {
		if _, there := parts[name]; !there {
			return info, nil, fmt.Errorf("read backup: not a backup, or truncated: %s is missing", name)
		}
	}
	if !bytes.Equal(parts[backupSums], sums(parts)) {
		return info, nil, fmt.Errorf("read backup: damaged: the content does not match %s", backupSums)
	}
	if err := json.Unmarshal(parts[backupInfoFile], &info); err != nil {
		return info, nil, fmt.Errorf("decode %s: %w", backupInfoFile, err)
	}
	if info.Format != backupFormat {
		return info, nil, fmt.Errorf("read backup: its format is %d, but this satld reads %d", info.Format, backupFormat)
	}
	return info, parts, nil
}

// checkCertificates returns an error unless the key and the certificates match each other and
// the node that the backup names.
func checkCertificates(info BackupInfo, parts map[string][]byte) error {
	pair, err := tls.X509KeyPair(parts[backupCert], parts[backupKey])
	if err != nil {
		return fmt.Errorf("check the node's certificate in the backup: %w", err)
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return fmt.Errorf("check the node's certificate in the backup: %w", err)
	}
	if _, err := ca.NewRootCA(parts[backupRoot], nil, nil, ca.DefaultNodeCertExpiration, nil); err != nil {
		return fmt.Errorf("check the root certificate in the backup: %w", err)
	}
	if id := leaf.Subject.CommonName; id != info.NodeID || strings.Join(leaf.Subject.Organization, ",") != info.ClusterID {
		return fmt.Errorf("the certificate in the backup belongs to node %s of cluster %s", id, strings.Join(leaf.Subject.Organization, ","))
	}
	return nil
}

// Restore creates a node's state from a backup. The node must not be running or have a
// cluster. It becomes the only manager of the cluster, in the state that the cluster had at
// the time of the backup. The caller holds LockState on stateDir. An error leaves everything
// as it was. After a crash, either nothing has changed or the next start completes the
// restore. passphrase is called if the backup is encrypted, and may return an undecoded file.
//
// The first start needs no unlock key, even if the cluster has one.
func Restore(stateDir string, r io.Reader, passphrase func() (string, error), log *slog.Logger) (BackupInfo, error) {
	r, err := decryptBackup(r, passphrase)
	if err != nil {
		return BackupInfo{}, err
	}
	info, parts, err := readBackup(r)
	if err != nil {
		return info, err
	}
	if err := checkCertificates(info, parts); err != nil {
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
	if err := atomicfile.WriteDurably(paths.RootCA.Cert, parts[backupRoot], 0o644); err != nil {
		return info, undo(err)
	}
	keyFile := newKeyFile(paths.Node, nil)
	if err := keyFile.Write(parts[backupCert], parts[backupKey], nil); err != nil {
		return info, undo(err)
	}
	keys, err := keyFile.savedStoreKeys()
	if err != nil {
		return info, undo(err)
	}
	err = raft.Restore(d.nextRaft, keys[0], raft.Server{ID: info.NodeID, Addr: cmp.Or(info.Addr, "127.0.0.1:"+defaultPort)},
		raft.Position{Index: info.Index, Term: info.Term}, bytes.NewReader(parts[backupStore]), log,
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
		exists, err := fileExists(path)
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

// demoteOthers makes all managers except one workers. That manager continues
// alone: the votes and logs of the others are no longer valid.
func demoteOthers(tx store.Tx, self string) error {
	nodes, err := store.FindNodes(tx, store.All)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.ID == self || n.Role != api.NodeRoleManager && n.Spec.DesiredRole != api.NodeRoleManager {
			continue
		}
		n = n.Copy()
		n.Role, n.Spec.DesiredRole, n.ManagerStatus = api.NodeRoleWorker, api.NodeRoleWorker, nil
		if err := store.UpdateNode(tx, n); err != nil {
			return err
		}
	}
	return nil
}
