// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/host/unreadable"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// jailRecord is written before a jail is created, and removed when nothing of the jail is
// left. That may be long after its container was forgotten.
type jailRecord struct {
	Rootfs  string
	Limits  bool      `json:",omitempty"` // rctl(8) has rules for it
	Deleted time.Time `json:",omitzero"`  // when its removal began
}

// jailRecords is a directory with one file for each record.
type jailRecords struct {
	dir string

	mu sync.Mutex
	// deleted contains jailRecord.Deleted of records that could not be written. Jails must be
	// removed even if the disk is full.
	deleted map[string]time.Time
}

func (d *jailRecords) file(name string) string { return filepath.Join(d.dir, name+".json") }

// read returns a jail's record. The error is shim.ErrDamaged if it cannot be read or decoded.
func (d *jailRecords) read(name string) (r jailRecord, ok bool, err error) {
	b, err := os.ReadFile(d.file(name))
	if unreadable.Is(err) {
		return jailRecord{}, false, fmt.Errorf("read the record of jail %s: %w: %w", name, shim.ErrDamaged, err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return r, false, nil
	}
	if err != nil {
		return r, false, fmt.Errorf("read the record of jail %s: %w", name, err)
	}
	if err := json.Unmarshal(b, &r); err != nil {
		return jailRecord{}, false, fmt.Errorf("read the record of jail %s: %w: %w", name, shim.ErrDamaged, err)
	}
	if r.Deleted.IsZero() {
		d.mu.Lock()
		defer d.mu.Unlock()
		r.Deleted = d.deleted[name]
	}
	return r, true, nil
}

// markDeleted records that the removal of a jail has begun.
func (d *jailRecords) markDeleted(name string, r jailRecord, log *slog.Logger) {
	r.Deleted = time.Now()
	err := d.write(name, r)
	if err == nil {
		return
	}
	log.Warn("cannot record removal of jail", "jail", name, "err", err)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.deleted == nil {
		d.deleted = make(map[string]time.Time)
	}
	d.deleted[name] = r.Deleted
}

// write replaces a record. It does not sync, because a power failure also ends the jail and
// its mounts.
func (d *jailRecords) write(name string, r jailRecord) error {
	b, err := json.Marshal(r)
	if err == nil {
		err = atomicfile.Write(d.file(name), b, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the record of jail %s: %w", name, err)
	}
	return nil
}

func (d *jailRecords) remove(name string) error {
	if err := os.Remove(d.file(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.deleted, name)
	return nil
}

// names returns the names of all jails with a record.
func (d *jailRecords) names() (names []string, err error) {
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return nil, fmt.Errorf("list the records of jails: %w", err)
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".json"); ok && oci.CheckID(name) == nil {
			names = append(names, name)
		}
	}
	return names, nil
}

// all returns the readable records. The error describes the others.
func (d *jailRecords) all() (map[string]jailRecord, error) {
	names, err := d.names()
	if err != nil {
		return nil, err
	}
	found := make(map[string]jailRecord)
	var errs []error
	for _, name := range names {
		r, ok, err := d.read(name)
		if ok {
			found[name] = r
		}
		errs = append(errs, err)
	}
	return found, errors.Join(errs...)
}
