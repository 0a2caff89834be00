// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

const (
	// openTimeout bounds the wait for another process's lock on the file.
	openTimeout = time.Second
)

// openDB checks the database at path and opens it.
func openDB(path string) (db *raftboltdb.BoltStore, err error) {
	err = catchFaults(path, func() error {
		if err := CheckDB(path); err != nil {
			if isIO(err) {
				return fmt.Errorf("read %s: %w", path, err)
			}
			return &DamagedError{Path: path, Advice: advise(path), Err: err}
		}
		db, err = newDB(path, false)
		return err
	})
	return db, err
}

// openLog opens the encrypted log at path and checks all its entries.
func openLog(path string, keys *keyring) (*encryptedLog, error) {
	db, err := openDB(path)
	if err != nil {
		return nil, err
	}
	e := &encryptedLog{BoltStore: db, keys: keys}
	if err := checkLog(path, e); err != nil {
		db.Close()
		return nil, err
	}
	return e, nil
}

// ReadLog calls each for all entries in the log of a node that is not running.
func ReadLog(dir string, keys []Key, each func(*hraft.Log)) error {
	e, err := openLog(filepath.Join(dir, logFile), newKeyring(keys))
	if err != nil {
		return err
	}
	defer e.Close()
	first, err1 := e.FirstIndex()
	last, err2 := e.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return err
	}
	for i := first; i <= last; i++ {
		var l hraft.Log
		if err := e.GetLog(i, &l); err != nil {
			return err
		}
		each(&l)
	}
	return nil
}

// checkLog returns a DamagedError if an entry is missing or damaged.
func checkLog(path string, logs hraft.LogStore) error {
	return catchFaults(path, func() error {
		err := checkEntries(logs)
		if errors.Is(err, ErrUnknownKey) {
			return fmt.Errorf("read %s: %w", path, err) // the file may be intact
		}
		if err != nil {
			return &DamagedError{Path: path, Advice: advise(path), Err: err}
		}
		return nil
	})
}

// catchFaults turns a panic into a DamagedError, and a memory fault into a panic. They happen, for
// example, if the file is truncated while it is read.
func catchFaults(path string, read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = &DamagedError{Path: path, Advice: advise(path), Err: fmt.Errorf("%v", p)}
		}
	}()
	return read()
}

// newDB opens or creates a database without checking it.
//
// The free list is not synced but rebuilt at each start, so the cost of a commit does not
// depend on how much was deleted before. Writes are synced unless unsynced is true.
func newDB(path string, unsynced bool) (*raftboltdb.BoltStore, error) {
	db, err := raftboltdb.New(raftboltdb.Options{
		Path:   path,
		NoSync: unsynced,
		BoltOptions: &bbolt.Options{
			Timeout:        openTimeout,
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
		MsgpackUseNewTimeFormat: true,
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("open %s: locked by another process", path)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return db, nil
}

// checkPresent returns a DamagedError if the log at path is missing or empty.
func checkPresent(path string) error {
	st, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = errMissing
	case err != nil:
		return err
	case st.Size() == 0:
		err = errEmpty
	default:
		return nil
	}
	return &DamagedError{Path: path, Advice: advise(path), Err: err}
}

var (
	errMissing = errors.New("the file is missing, but this node was part of a cluster")
	errEmpty   = errors.New("the file is empty, but this node was part of a cluster")
)

// advise returns what an operator can do about a damaged log.
func advise(path string) string {
	dir := filepath.Dir(path)
	snapshots := filepath.Join(dir, "snapshots")
	if list, err := os.ReadDir(snapshots); err == nil && len(list) == 0 || errors.Is(err, os.ErrNotExist) {
		return fmt.Sprintf("restore the file from a copy; there is no snapshot in %s "+
			"that --force-new-cluster could continue from; "+
			"without a copy, move %s away to start an empty cluster, which stops this node's tasks", snapshots, dir)
	}
	return fmt.Sprintf("restore the file from a copy, or start once with "+
		"--force-new-cluster to continue from the newest snapshot in %s, which loses later changes", snapshots)
}

// isIO reports whether an error comes from the system, such as a failing disk, and not from
// the content of the file.
func isIO(err error) bool {
	return errors.As(err, new(*fs.PathError))
}

// moveAside renames a damaged file and returns its new name.
func moveAside(path string, now time.Time) (string, error) {
	to := fmt.Sprintf("%s.damaged-%d", path, now.Unix())
	if err := os.Rename(path, to); err != nil {
		return "", err
	}
	return to, nil
}
