// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/atomicfile"
)

// HasState reports whether dir contains the state of a cluster that Open would continue. A
// database without entries and snapshots does not count.
//
// It returns a DamagedError if the database is missing or empty although there must have been
// one: there are snapshots, or used says that this node was part of a cluster. If dir does not
// exist, there is no state, whatever used says.
func HasState(dir string, used bool) (bool, error) {
	snaps, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	path := logPath(dir)
	if err := checkPresent(path); err != nil {
		if errors.As(err, new(*DamagedError)) && !used && len(snaps) == 0 {
			err = nil
		}
		return false, err
	}
	if len(snaps) > 0 {
		return true, nil
	}
	db, err := openDB(path)
	if err != nil {
		return false, err
	}
	defer db.Close()
	last, err := db.LastIndex()
	return last > 0, err
}

// openStores opens the log and the snapshots, and encrypts those of an older version.
func (n *Proposer) openStores() error {
	if err := errors.Join(os.MkdirAll(n.cfg.Dir, 0o700), atomicfile.OverwriteInPlace(n.cfg.Dir)); err != nil {
		return err
	}
	if err := removeUnfinished(filepath.Join(n.cfg.Dir, "snapshots")); err != nil {
		return err
	}
	var err error
	if n.snaps, err = openSnapshots(n.cfg.Dir, n.keys, n.log); err != nil {
		return err
	}
	if err := n.snaps.encryptAgain(); err != nil {
		return err
	}
	path := logPath(n.cfg.Dir)
	list, lerr := n.snaps.List()
	if n.cfg.ForceNewCluster || len(list) > 0 {
		err = checkPresent(path)
	}
	if err == nil {
		err = n.openLog()
	}
	if damaged := new(DamagedError); errors.As(err, &damaged) && n.cfg.ForceNewCluster {
		if lerr != nil || len(list) == 0 {
			return errors.Join(err, lerr) // err says what to do
		}
		aside, rerr := moveAside(path, time.Now())
		if rerr != nil && !errors.Is(rerr, os.ErrNotExist) {
			return errors.Join(err, rerr)
		}
		n.log.Warn("log damaged: continuing from the newest snapshot", "moved_to", cmp.Or(aside, "nothing"), "err", err)
		n.db, err = openLog(filepath.Join(n.cfg.Dir, logFile), n.keys)
	}
	if err != nil {
		return err
	}
	var disk diskStore = n.db
	if n.cfg.disk != nil {
		disk = n.cfg.disk(disk)
	}
	n.disk = newRetryStore(disk, filepath.Join(n.cfg.Dir, logFile), n.cfg.ProposeTimeout, n.log)
	return n.alignTerm()
}

// openLog opens the log, after converting an old one.
func (n *Proposer) openLog() (err error) {
	if err := convertLog(n.cfg.Dir, n.keys); err != nil {
		return err
	}
	n.db, err = openLog(filepath.Join(n.cfg.Dir, logFile), n.keys)
	return err
}

// SetKeys encrypts everything with the first key, also what is already on the disk. The other keys
// decrypt that until then. When it returns without an error, they are no longer needed.
func (n *Proposer) SetKeys(keys []Key) error {
	n.keys.set(keys)
	return errors.Join(n.snaps.encryptAgain(), n.db.encryptAgain())
}

// unfinished ends the names of directories that are not, or no longer, snapshots.
const unfinished = ".tmp"

// removeUnfinished removes snapshots that a killed daemon has left unfinished. hashicorp/raft
// ignores them but never deletes them.
func removeUnfinished(dir string) error {
	rest, err := filepath.Glob(filepath.Join(dir, "*"+unfinished))
	for _, path := range rest {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// alignTerm raises the term of a new log to that of older snapshots, because terms must never
// decrease. The log is new if the old one was lost or moved aside.
func (n *Proposer) alignTerm() error {
	list, err := n.snaps.List()
	if err != nil || len(list) == 0 {
		return err
	}
	term, err := n.db.GetUint64([]byte("CurrentTerm"))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return err
	}
	if term >= list[0].Term {
		return nil
	}
	return n.db.SetUint64([]byte("CurrentTerm"), list[0].Term)
}

func (n *Proposer) openTransport() {
	switch {
	case n.cfg.transport != nil:
		n.transport = n.cfg.transport
	case n.cfg.Stream != nil:
		n.transport = hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
			Stream: n.cfg.Stream, MaxPool: 3, Timeout: 10 * time.Second, Logger: newLogger(n.log),
		})
	default:
		addr, alone := hraft.NewInmemTransport(hraft.ServerAddress(n.cfg.Addr))
		alone.Connect(addr, alone) // connected only to itself
		n.transport = alone
	}
}

func (n *Proposer) singleServer() hraft.Configuration {
	return hraft.Configuration{Servers: []hraft.Server{{
		ID: hraft.ServerID(n.cfg.ID), Address: hraft.ServerAddress(n.cfg.Addr), Suffrage: hraft.Voter,
	}}}
}

// isEmpty reports whether there are neither entries nor snapshots.
func (n *Proposer) isEmpty() (bool, error) {
	last, err := n.db.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	list, err := n.snaps.List()
	return len(list) == 0, err
}

// bootstrap writes the first configuration, unless there is state already.
func (n *Proposer) bootstrap() error {
	if !n.empty {
		return nil
	}
	// A crash during an earlier bootstrap can leave a term without a
	// configuration. This node would then wait for a leader forever.
	if err := n.db.SetUint64([]byte("CurrentTerm"), 0); err != nil {
		return fmt.Errorf("write %s: %w", n.cfg.Dir, err)
	}
	err := hraft.BootstrapCluster(n.raftConfig(nil), n.db, n.db, n.snaps, n.transport, n.singleServer())
	if err != nil && !errors.Is(err, hraft.ErrCantBootstrap) {
		return fmt.Errorf("create a cluster in %s: %w", n.cfg.Dir, err)
	}
	return nil
}

// forceNewCluster makes this node the only server of the configuration. It uses a temporary
// store, because hashicorp/raft's recovery leaves its FSM in an undefined state.
func (n *Proposer) forceNewCluster() error {
	scratch := newFSM(n.log)
	scratch.store = store.NewMemoryStore(nil)
	defer scratch.store.Close()
	var machine hraft.FSM = scratch
	if n.cfg.Forced != nil {
		machine = changingFSM{scratch, n.cfg.Forced}
	}
	if err := hraft.RecoverCluster(n.raftConfig(nil), machine, n.db, n.db, n.snaps, n.transport, n.singleServer()); err != nil {
		return fmt.Errorf("force a new cluster in %s: %w", n.cfg.Dir, err)
	}
	return nil
}

// checkMembership returns ErrNotMember if the state belongs to a cluster without this node. It
// does not check a node that has joined others, which may have removed it while it was
// stopped: they tell it its role.
func (n *Proposer) checkMembership() error {
	if !n.cfg.Bootstrap && !n.cfg.ForceNewCluster {
		return nil
	}
	servers := n.Members() // without any, it waits for a leader to add it
	if len(servers) == 0 || slices.ContainsFunc(servers, func(s Server) bool { return s.ID == n.cfg.ID }) {
		return nil
	}
	return fmt.Errorf("%w: %s has the cluster of server %s, but this is %s; "+
		"start once with --force-new-cluster to make it this server's own",
		ErrNotMember, n.cfg.Dir, servers[0].ID, n.cfg.ID)
}
