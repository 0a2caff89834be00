// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/moby/swarmkit/v2/agent"
	"github.com/moby/swarmkit/v2/api"
	bolt "go.etcd.io/bbolt"

	"satld/internal/atomicfile"
	"satld/internal/loop"
	"satld/raft"
)

// taskReserve is free space in the agent's database, in bytes. It is enough for some hundred
// changes of state.
const taskReserve = 512 << 10

// repairInterval is the time between attempts to write to the agent's database.
const repairInterval = time.Second

// syncInterval is the time between two syncs of the agent's database, if it has changed.
const syncInterval = time.Second

// taskDBPath returns the path of the agent's database of this node's tasks.
func taskDBPath(stateDir string) string { return filepath.Join(stateDir, "worker", "tasks.db") }

// openTaskDB opens the agent's database. It moves a damaged one aside and starts with an empty
// one: the store has every task that matters, with its state.
func openTaskDB(stateDir string, log *slog.Logger) (*taskDB, error) {
	path := taskDBPath(stateDir)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if err := atomicfile.OverwriteInPlace(filepath.Dir(path)); err != nil {
		return nil, err
	}
	if err := raft.CheckDB(path); errors.As(err, new(syscall.Errno)) {
		return nil, fmt.Errorf("read %s: %w", path, err) // the database itself may be intact
	} else if err != nil {
		aside := fmt.Sprintf("%s.damaged-%d", path, time.Now().Unix())
		log.Warn("task database of the agent damaged: starting with an empty one", "file", path, "moved_to", aside, "err", err)
		if err := os.Rename(path, aside); err != nil {
			return nil, err
		}
	}
	failures := newWriteFailures()
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second, NoFreelistSync: true, FreelistType: bolt.FreelistMapType, Logger: failures})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	switch err := reserveSpace(db); {
	case errors.Is(err, syscall.ENOSPC):
		// Start anyway: running tasks are adopted and probed on a full disk
		// too.
		log.Error("disk full: changes of task state are lost", "file", path, "err", err)
	case err != nil:
		db.Close()
		return nil, fmt.Errorf("write %s: %w", path, err)
	}
	db.NoSync = true
	return &taskDB{db, failures}, nil
}

// taskDB is the agent's database. The agent commits five times during the start of a task, so
// commits do not wait for the disk. A power failure can take back the last second, which the agent
// makes up for from the containers and the store. One during a sync can damage the file.
type taskDB struct {
	*bolt.DB
	failures writeFailures
}

// keepSynced syncs the changes until ctx is done.
func (db *taskDB) keepSynced(ctx context.Context, log *slog.Logger) {
	var synced int64
	for loop.Sleep(ctx, syncInterval) {
		stats := db.Stats()
		if writes := stats.TxStats.GetWrite(); writes != synced {
			if err := db.sync(); err != nil {
				log.Error("cannot sync the task database of the agent", "file", db.Path(), "err", err)
			}
			synced = writes
		}
	}
}

// sync holds commits back meanwhile, so that the disk does not get half of one.
func (db *taskDB) sync() error {
	tx, err := db.Begin(true)
	if err != nil {
		return err
	}
	return errors.Join(db.Sync(), tx.Rollback())
}

// Close syncs and closes the database.
func (db *taskDB) Close() error { return errors.Join(db.sync(), db.DB.Close()) }

// writeFailures is the database's logger. It reports failed writes, because SwarmKit's agent only
// logs them.
type writeFailures struct {
	*bolt.DefaultLogger // discards everything
	seen                chan struct{}
}

func newWriteFailures() writeFailures {
	return writeFailures{&bolt.DefaultLogger{Logger: stdlog.New(io.Discard, "", 0)}, make(chan struct{}, 1)}
}

// Errorf implements bolt.Logger.
func (f writeFailures) Errorf(_ string, args ...any) {
	for _, a := range args {
		if err, ok := a.(error); ok && errors.As(err, new(syscall.Errno)) {
			loop.Nudge(f.seen)
		}
	}
}

// awaitRepair returns when a write has failed and the database can be written again. Until then,
// the agent may run tasks that the database does not have, and it reports no change of their state.
func (db *taskDB) awaitRepair(ctx context.Context) error {
	select {
	case <-db.failures.seen:
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		select { // forget the failure of the last attempt
		case <-db.failures.seen:
		default:
		}
		if reserveSpace(db.DB) == nil {
			return nil
		}
		if !loop.Sleep(ctx, repairInterval) {
			return ctx.Err()
		}
	}
}

// reserveSpace leaves free pages in the file, so that tasks can still change their state on a
// full disk. SwarmKit's agent does not repeat a failed write.
func reserveSpace(db *bolt.DB) error {
	name := []byte("satl-reserve")
	put := func(tx *bolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		return b.Put(name, make([]byte, taskReserve))
	}
	if err := db.Update(put); err != nil {
		return err
	}
	return db.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket(name) })
}

// logLostStore logs that the cluster's store is missing, and which tasks are lost with it. The
// new cluster does not know them, so its agent stops them.
func logLostStore(dir string, tasks *bolt.DB, log *slog.Logger) {
	log.Error("cluster store missing: starting a new cluster and stopping this node's tasks", "dir", dir,
		"remedy", "stop the daemon and restore the state directory from a copy; "+
			"or put back the store, and the directory certificates.CLUSTER as certificates")
	err := tasks.View(func(tx *bolt.Tx) error {
		return agent.WalkTasks(tx, func(t *api.Task) error {
			log.Error("stopping task of the lost cluster", "task_id", t.ID, "service", t.ServiceAnnotations.Name)
			return nil
		})
	})
	if err != nil {
		log.Error("cannot list tasks of the lost cluster", "err", err)
	}
}
