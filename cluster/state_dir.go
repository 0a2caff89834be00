// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/ca"
	"golang.org/x/sys/unix"

	"satld/cluster/internal/keys"
	"satld/raft"
)

// stateDirs are the paths in the state directory that belong to one cluster. Those of the next
// cluster are prepared beside them.
type stateDirs struct {
	certificates, raft, record, routes     string
	nextCertificates, nextRaft, nextRecord string
	cloneOf                                string // exists on a clone, and has the address of its original
}

func dirsOf(stateDir string) stateDirs {
	return stateDirs{
		certificates:     filepath.Join(stateDir, "certificates"),
		raft:             filepath.Join(stateDir, "raft"),
		record:           recordPath(stateDir),
		routes:           filepath.Join(stateDir, "routes.json"),
		cloneOf:          filepath.Join(stateDir, "clone-of"),
		nextCertificates: filepath.Join(stateDir, "certificates.next"),
		nextRaft:         filepath.Join(stateDir, "raft.next"), // only of a restored cluster
		nextRecord:       filepath.Join(stateDir, "cluster.next.json"),
	}
}

// finishChange completes a join, leave or restore. It does nothing unless nextRecord exists.
// That file decides the change: from then on, this process or the next one completes it.
func finishChange(stateDir string) error {
	d := dirsOf(stateDir)
	if decided, err := keys.FileExists(d.nextRecord); err != nil || !decided {
		return err
	}
	next, err := readRecord(d.nextRecord)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(d.routes); err != nil {
		return fmt.Errorf("remove the previous cluster's routes: %w", err)
	}
	if err := os.RemoveAll(d.cloneOf); err != nil {
		return err
	}
	if next.Restored {
		// Restore requires that there is no store, so none is removed here.
		if err := os.Rename(d.nextRaft, d.raft); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("install the restored store: %w", err)
		}
	} else if err := os.RemoveAll(d.raft); err != nil {
		return fmt.Errorf("remove the previous cluster's store: %w", err)
	}
	// After a crash between the two renames below, the certificates are in place.
	pending, err := keys.FileExists(d.nextCertificates)
	if err != nil {
		return err
	}
	if pending {
		if err := os.RemoveAll(d.certificates); err != nil {
			return fmt.Errorf("remove the previous cluster's certificates: %w", err)
		}
		if err := os.Rename(d.nextCertificates, d.certificates); err != nil {
			return fmt.Errorf("install the new cluster's certificates: %w", err)
		}
	}
	if err := os.Rename(d.nextRecord, d.record); err != nil {
		return fmt.Errorf("record the new cluster: %w", err)
	}
	return nil
}

// savedState is what the state directory says about this node's cluster.
type savedState struct {
	record   *recordFile
	hasStore bool // a store exists; with ForceNewCluster it may be damaged
	// joined means that the node knows other managers. It then never starts a cluster of its
	// own, whatever has happened to its store.
	joined bool
	// lostStore means that the store is missing although the node was part of a cluster that
	// it did not leave.
	lostStore bool
}

func readSavedState(cfg Config) (s savedState, err error) {
	if s.record, err = openRecord(cfg.StateDir); err != nil {
		return s, err
	}
	if cfg.ForceNewCluster {
		if err := s.record.setManagers(nil); err != nil {
			return s, err
		}
	}
	used, err := usedBefore(cfg.StateDir)
	if err != nil {
		return s, err
	}
	s.joined = len(s.record.managers()) > 0
	s.hasStore, err = raft.HasState(dirsOf(cfg.StateDir).raft, used && !s.joined)
	if errors.As(err, new(*raft.DamagedError)) && cfg.ForceNewCluster {
		s.hasStore, err = true, nil
	}
	s.lostStore = !s.hasStore && used && !s.joined && !s.record.get().Left
	return s, err
}

// usedBefore reports whether the node was part of a cluster before. It checks
// for files that are created only after the first write to the cluster's store.
func usedBefore(stateDir string) (bool, error) {
	if found, err := filepath.Glob(filepath.Join(stateDir, "executor", "*", "container.json")); err != nil || len(found) > 0 {
		return len(found) > 0, err
	}
	// The root's key is a file only until the store contains it (see seed).
	cert, err := keys.FileExists(filepath.Join(stateDir, "certificates", "swarm-node.crt"))
	if err != nil || !cert {
		return false, err
	}
	key, err := keys.FileExists(filepath.Join(stateDir, "certificates", "swarm-root-ca.key"))
	return err == nil && !key, err
}

// ReadLog calls each for all entries in the store's log of a manager that is not running or locked. It
// is for tests that check what the daemon has written.
func ReadLog(stateDir string, each func(*hraft.Log)) error {
	d := dirsOf(stateDir)
	file, err := keys.OpenFile(ca.NewConfigPaths(d.certificates).Node, nil)
	if err != nil {
		return err
	}
	if _, _, err := file.Read(); err != nil {
		return err
	}
	return raft.ReadLog(d.raft, file.StoreKeys(), each)
}

// LockState creates dir if necessary and locks it against other daemons, until
// unlock or the end of the process. If it is locked, the error names the
// process that holds the lock.
func LockState(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the state directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		holder := make([]byte, 32)
		n, _ := f.ReadAt(holder, 0)
		return nil, fmt.Errorf("another satld (pid %s) uses the state directory %s: "+
			"stop it, or choose another directory with --state-dir", holder[:n], dir)
	}
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt(fmt.Appendf(nil, "%d", os.Getpid()), 0) // only for the message above
	}
	return func() { f.Close() }, nil
}

// startCluster replaces the cluster in the state directory by a new one, which the next
// membership creates.
func startCluster(stateDir string, record clusterRecord) error {
	d := dirsOf(stateDir)
	// An empty directory for the next certificates makes finishChange remove the current ones;
	// without certificates the node starts a new cluster.
	if err := errors.Join(os.RemoveAll(d.nextCertificates), os.MkdirAll(d.nextCertificates, 0o700)); err != nil {
		return err
	}
	record.Left = true
	if err := writeRecord(d.nextRecord, record); err != nil {
		return err
	}
	return finishChange(stateDir)
}
