// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"satld/internal/host/atomicfile"
)

const (
	recordName   = "volume.json"
	removingName = "removing.json" // the record's name while the volume is being removed
	dataName     = "_data"         // as in Docker, whose users copy volumes by this name

	// Between these is the ID of a move.
	incomingPrefix  = "incoming-"
	departingPrefix = "departing-"
	recordSuffix    = ".json"
)

// recordVersion is raised when older daemons can no longer read the record.
const recordVersion = 1

// record is what volume.json says about a volume. It is written when the volume's data exists, and
// renamed when the removal begins. So a killed daemon leaves a volume that exists or one that does
// not. Neither step of a removal needs space on the disk.
type record struct {
	Version int
	Storage string // kind of its storage: see kindDirectory
	Labels  map[string]string
	Options map[string]string
	Created time.Time

	// Snapshots has the complete snapshots in the order of their creation. Pending is the one that is
	// being taken or rolled back to. Whether it exists in the end is decided by the storage.
	Snapshots []Snapshot `json:",omitempty"`
	Pending   *Snapshot  `json:",omitempty"`

	// Arrival is set in the record of a volume that comes from another node.
	Arrival *arrival `json:",omitempty"`

	// The rest is the name of the record's file.
	removing bool   // its data is being deleted or was never complete
	move     string // ID of the move to or from another node that is not complete
}

// fileName returns the name of the record's file, which is the state of the volume: a change of that
// is one step, and needs no space on the disk.
func (r record) fileName() string {
	switch {
	case r.removing:
		return removingName
	case r.move != "" && r.Arrival != nil:
		return incomingPrefix + r.move + recordSuffix
	case r.move != "":
		return departingPrefix + r.move + recordSuffix
	}
	return recordName
}

// These kinds of storage exist. The record names the kind, so that a volume keeps its storage
// when new volumes get another one.
const (
	kindDirectory = "directory"
	kindDevice    = "device"
	kindBtrfs     = "btrfs"
	kindZFS       = "zfs"
)

var kinds = []string{kindDirectory, kindDevice, kindBtrfs, kindZFS}

// writeRecord writes the record of the volume in dir to the disk.
func writeRecord(dir string, r record) error {
	r.Version = recordVersion
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(filepath.Join(dir, r.fileName()), data, 0o600)
}

// findRecord returns the path of the record in dir, and the state that it stands for. The error is
// fs.ErrNotExist if there is none.
func findRecord(dir string) (path string, r record, err error) {
	entries, err := os.ReadDir(dir) // in order, and volume.json is the last
	if err != nil {
		return "", r, err
	}
	for _, e := range entries {
		id, ok := strings.CutSuffix(e.Name(), recordSuffix)
		if !ok {
			continue
		}
		path, r = filepath.Join(dir, e.Name()), record{removing: e.Name() == removingName}
		if move, ok := strings.CutPrefix(id, departingPrefix); ok {
			r.move = move
		} else if move, ok := strings.CutPrefix(id, incomingPrefix); ok {
			r.move, r.Arrival = move, &arrival{}
		}
	}
	if path == "" {
		return "", r, &fs.PathError{Op: "find record", Path: dir, Err: fs.ErrNotExist}
	}
	return path, r, nil
}

// readRecord reads the record of the volume in dir. The error is fs.ErrNotExist if there is
// none.
func readRecord(dir string) (r record, err error) {
	path, r, err := findRecord(dir)
	if err != nil {
		return r, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return r, err
	}
	arrives := r.Arrival != nil
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("damaged record %s: %w", path, err)
	}
	if !arrives { // what is left of a complete move
		r.Arrival = nil
	}
	if r.Version > recordVersion || !slices.Contains(kinds, r.Storage) {
		return r, fmt.Errorf("record %s was written by a newer satld (version %d, storage %q)", path, r.Version, r.Storage)
	}
	return r, nil
}

// markRemoving records that the data of the volume in dir is being deleted, or no longer is.
func markRemoving(dir string, removing bool) error {
	return renameRecord(dir, record{removing: !removing}, record{removing: removing})
}

// renameRecord changes the state of the volume in dir. After an error it has the old one: otherwise the
// next daemon could delete a volume that is in use.
func renameRecord(dir string, from, to record) error {
	old, now := filepath.Join(dir, from.fileName()), filepath.Join(dir, to.fileName())
	if err := os.Rename(old, now); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return errors.Join(err, os.Rename(now, old))
	}
	return nil
}

// removeRecord deletes the directory of a volume without data.
func removeRecord(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if name := e.Name(); isRecord(name) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
		}
	}
	return errors.Join(err, os.Remove(dir))
}

// isRecord reports whether a file in a volume's directory is a record, complete or not.
func isRecord(name string) bool {
	return strings.HasSuffix(name, recordSuffix) || strings.HasSuffix(name, atomicfile.TempName(recordSuffix))
}
