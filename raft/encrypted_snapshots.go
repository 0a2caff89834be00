// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"filippo.io/age"
	hraft "github.com/hashicorp/raft"

	"satld/internal/host/atomicfile"
)

// encryptedSnapshots are snapshots whose content is encrypted in the files. Their metadata, which
// lists the managers, is not.
type encryptedSnapshots struct {
	*hraft.FileSnapshotStore
	dir  string // contains snapshots/
	keys *keyring
	log  *slog.Logger
	// creating is held for reading while a snapshot is written, so that encryptAgain can wait for
	// those with an older key.
	creating sync.RWMutex
}

func openSnapshots(dir string, keys *keyring, log *slog.Logger) (*encryptedSnapshots, error) {
	files, err := hraft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, newLogger(log))
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	return &encryptedSnapshots{FileSnapshotStore: files, dir: dir, keys: keys, log: log}, nil
}

// Create implements hraft.SnapshotStore.
func (s *encryptedSnapshots) Create(version hraft.SnapshotVersion, index, term uint64, servers hraft.Configuration, serversIndex uint64, t hraft.Transport) (hraft.SnapshotSink, error) {
	s.creating.RLock()
	ended := sync.OnceFunc(s.creating.RUnlock)
	sink, err := s.createIn(s.FileSnapshotStore, version, index, term, servers, serversIndex, t)
	if err != nil {
		ended()
		return nil, err
	}
	sink.ended = ended
	return sink, nil
}

func (s *encryptedSnapshots) createIn(files hraft.SnapshotStore, version hraft.SnapshotVersion, index, term uint64, servers hraft.Configuration, serversIndex uint64, t hraft.Transport) (*encryptedSink, error) {
	sink, err := s.createFile(files, version, index, term, servers, serversIndex, t)
	if err != nil {
		return nil, err
	}
	w, err := age.Encrypt(sink, s.keys.current())
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &encryptedSink{sink, w, func() {}}, nil
}

// createFile begins a snapshot under an unused ID. hashicorp/raft makes it of the term, the index and
// the current millisecond, so a copy can get the ID of its original.
func (s *encryptedSnapshots) createFile(files hraft.SnapshotStore, version hraft.SnapshotVersion, index, term uint64, servers hraft.Configuration, serversIndex uint64, t hraft.Transport) (hraft.SnapshotSink, error) {
	for {
		sink, err := files.Create(version, index, term, servers, serversIndex, t)
		if err != nil {
			return nil, err
		}
		if _, err := os.Lstat(s.path(sink.ID())); err != nil {
			return sink, nil // Close reports a directory that cannot be used
		}
		if err := sink.Cancel(); err != nil {
			return nil, err
		}
		time.Sleep(time.Millisecond)
	}
}

// encryptedSink encrypts a new snapshot.
type encryptedSink struct {
	hraft.SnapshotSink
	w     io.WriteCloser
	ended func() // called after Close or Cancel
}

func (s *encryptedSink) Write(b []byte) (int, error) { return s.w.Write(b) }

// Close completes the snapshot.
func (s *encryptedSink) Close() error {
	defer s.ended()
	if err := s.w.Close(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}

// Cancel removes the snapshot.
func (s *encryptedSink) Cancel() error {
	defer s.ended()
	return s.SnapshotSink.Cancel()
}

// Open implements hraft.SnapshotStore. The size that it returns is that of the content.
func (s *encryptedSnapshots) Open(id string) (*hraft.SnapshotMeta, io.ReadCloser, error) {
	meta, whole, err := s.FileSnapshotStore.Open(id) // compares the checksum
	if err != nil {
		return nil, nil, err
	}
	if err := whole.Close(); err != nil {
		return nil, nil, err
	}
	f, err := os.Open(s.statePath(id))
	if err != nil {
		return nil, nil, err
	}
	content, size, err := age.DecryptReaderAt(f, meta.Size, s.keys)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("decrypt %s: %w", f.Name(), err), f.Close())
	}
	meta.Size = size
	return meta, struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(content, 0, size), f}, nil
}

func (s *encryptedSnapshots) path(id string) string { return filepath.Join(s.dir, "snapshots", id) }

func (s *encryptedSnapshots) statePath(id string) string {
	return filepath.Join(s.path(id), "state.bin")
}

// encryption is how a snapshot is encrypted.
type encryption int

const (
	plain      encryption = iota // by versions of satld that did not encrypt
	olderKey                     // with a key that is no longer the current one
	currentKey                   //
)

func (s *encryptedSnapshots) encryptionOf(id string) (encryption, error) {
	f, err := os.Open(s.statePath(id))
	if err != nil {
		return plain, err
	}
	defer f.Close()
	head, err := age.ExtractHeader(f)
	key := s.keys.current().id()
	switch {
	case err != nil:
		return plain, nil
	case bytes.Contains(head, fmt.Appendf(nil, "-> %s %s\n", snapshotStanza, hex.EncodeToString(key[:]))):
		return currentKey, nil
	}
	return olderKey, nil
}

// encryptAgain replaces all snapshots that are not encrypted with the current key. It keeps a
// damaged one only if there is no other.
func (s *encryptedSnapshots) encryptAgain() error {
	s.creating.Lock()
	s.creating.Unlock() //nolint:staticcheck // new ones have the current key
	// hashicorp/raft removes the oldest snapshot whenever it gets one too many.
	files, err := hraft.NewFileSnapshotStoreWithLogger(s.dir, 2*snapshotsKept, newLogger(s.log))
	if err != nil {
		return err
	}
	list, err := files.List()
	if err != nil {
		return err
	}
	usable := 0
	for _, meta := range slices.Backward(list) { // the oldest first, so that the order stays
		how, err := s.encryptionOf(meta.ID)
		if errors.Is(err, os.ErrNotExist) {
			continue // removed meanwhile, or damaged
		}
		if err == nil && how != currentKey {
			err = s.replace(files, meta.ID, how)
		}
		if err != nil && !errors.Is(err, errDamagedSnapshot) {
			return fmt.Errorf("encrypt snapshot %s: %w", s.path(meta.ID), err)
		}
		if err != nil {
			s.log.Warn("snapshot damaged", "dir", s.path(meta.ID), "err", err)
			continue
		}
		usable++
	}
	if usable == 0 {
		return nil
	}
	return s.removeOthers()
}

var errDamagedSnapshot = errors.New("cannot read the snapshot")

// replace writes a snapshot again, encrypted with the current key, and removes the old one.
func (s *encryptedSnapshots) replace(files *hraft.FileSnapshotStore, id string, how encryption) error {
	from := hraft.SnapshotStore(s)
	if how == plain {
		from = files
	}
	meta, content, err := from.Open(id)
	if errors.Is(err, ErrUnknownKey) {
		return err // it may be intact
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errDamagedSnapshot, err)
	}
	defer content.Close()
	_, addresses := hraft.NewInmemTransport("") // encodes them like any other transport
	sink, err := s.createIn(files, meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, addresses)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, content); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	return s.remove(id)
}

// removeOthers removes everything else that is not encrypted with the current key: snapshots that
// raft ignores because they are damaged.
func (s *encryptedSnapshots) removeOthers() error {
	all, err := os.ReadDir(filepath.Join(s.dir, "snapshots"))
	if err != nil {
		return err
	}
	for _, e := range all {
		if !e.IsDir() || filepath.Ext(e.Name()) == unfinished {
			continue
		}
		how, err := s.encryptionOf(e.Name())
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err == nil && how != currentKey {
			if err := s.remove(e.Name()); err != nil {
				return err
			}
		}
	}
	return nil
}

// remove removes a snapshot. If it is interrupted, the next start removes the rest.
func (s *encryptedSnapshots) remove(id string) error {
	path := s.path(id)
	if err := os.Rename(path, path+unfinished); err != nil {
		return err
	}
	// After a power failure it must not be back, because its key may be gone.
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	return os.RemoveAll(path + unfinished)
}
