// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"satld/internal/host/atomicfile"
)

const (
	// logFile is the file with the log. Its entries are encrypted.
	logFile = "log.db"
	// plainLogFile is the log of versions of satld that did not encrypt it.
	plainLogFile = "raft.db"
)

// logPath returns the path of the log in dir. It is that of an old log until that is converted.
func logPath(dir string) string {
	path, old := filepath.Join(dir, logFile), filepath.Join(dir, plainLogFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(old); err == nil {
			return old
		}
	}
	return path
}

// convertLog replaces an old log by an encrypted one. The old file must go as a whole, because bbolt
// does not overwrite the pages that it no longer uses. A damaged file that was moved aside is deleted
// at the next start, because it is not encrypted either.
//
// If it is interrupted, the next start repeats it.
func convertLog(dir string, keys *keyring) error {
	path, old := filepath.Join(dir, logFile), filepath.Join(dir, plainLogFile)
	if logPath(dir) == old {
		if err := copyLog(old, path, keys); err != nil {
			return err
		}
	}
	if _, err := os.Stat(path); err != nil {
		return ignoreMissing(err)
	}
	rest, err := filepath.Glob(old + "*")
	for _, file := range rest {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

func copyLog(from, to string, keys *keyring) error {
	source, err := openDB(from)
	if err != nil {
		return err
	}
	defer source.Close()
	if err := checkLog(from, source); err != nil {
		return err
	}
	next := atomicfile.TempName(to)
	if err := ignoreMissing(os.Remove(next)); err != nil {
		return err
	}
	db, err := newDB(next, true)
	if err != nil {
		return err
	}
	err = copyEntries(source, &encryptedLog{BoltStore: db, keys: keys})
	if err = errors.Join(err, db.Sync(), db.Close()); err != nil {
		return fmt.Errorf("encrypt %s: %w", from, errors.Join(err, os.Remove(next)))
	}
	if err := os.Rename(next, to); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(to))
}

// copyEntries copies the log, the term and the vote.
func copyEntries(from *raftboltdb.BoltStore, to *encryptedLog) error {
	for _, name := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} { // hashicorp/raft's
		value, err := from.Get([]byte(name))
		if errors.Is(err, raftboltdb.ErrKeyNotFound) {
			continue
		}
		if err == nil {
			err = to.Set([]byte(name), value)
		}
		if err != nil {
			return err
		}
	}
	first, err1 := from.FirstIndex()
	last, err2 := from.LastIndex()
	if err := errors.Join(err1, err2); err != nil || last == 0 {
		return err
	}
	var batch []*hraft.Log
	size := 0
	for i := first; i <= last; i++ {
		l := new(hraft.Log)
		if err := from.GetLog(i, l); err != nil {
			return err
		}
		batch = append(batch, l)
		size += len(l.Data)
		if i == last || len(batch) == batchEntries || size >= batchBytes {
			if err := to.StoreLogs(batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
