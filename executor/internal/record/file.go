// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/mounts"
	"satld/internal/host/atomicfile"
	"satld/internal/host/unreadable"
	"satld/internal/model/policy"
)

// recordVersion is raised when older daemons can no longer read the record.
const recordVersion = 2

// File returns the path of a container's record.
func File(dir, id string) string { return filepath.Join(dir, id, "container.json") }

// OldFile returns the path of the previous version of the record.
func OldFile(dir, id string) string { return File(dir, id) + ".old" }

// FileMode is the mode of files in the state directory.
const FileMode = 0o600

// Save replaces the record atomically. It does not wait until the data is on disk: a
// power failure ends the container anyway, and its task is then replaced.
func Save(dir string, r Record) error {
	r.Version = recordVersion
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode record of container %s: %w", r.ID, err)
	}
	path := File(dir, r.ID)
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = atomicfile.LinkOld(path, OldFile(dir, r.ID))
	}
	if err == nil {
		err = atomicfile.Write(path, data, FileMode)
	}
	if err != nil {
		return fmt.Errorf("save record of container %s: %w", r.ID, err)
	}
	return nil
}

// LoadAll reads all records. strays are directories without one, left by an interrupted
// creation or removal. damaged describes lost and damaged records; the daemon starts in spite
// of them: see Load.
func LoadAll(dir string) (records []Record, strays []string, damaged, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil, nil
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("read containers: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		r, damage, err := Load(dir, e.Name())
		if errors.Is(err, fs.ErrNotExist) {
			strays = append(strays, e.Name())
			continue
		}
		if err != nil {
			return nil, nil, nil, err
		}
		damaged = errors.Join(damaged, damage)
		records = append(records, r)
	}
	return records, strays, damaged, nil
}

// errDamaged means that the content of a record is not what was written.
var errDamaged = errors.New("damaged")

// Load reads the record of a container, or the previous one if that is lost, damaged or
// unreadable; damage then says why. If neither is usable, it returns the record of a container that
// ended with an error: it is stopped, because its settings are unknown, and its root is kept until
// an operator removes it. An unreadable file may be intact, and is left for a later daemon. err is
// fs.ErrNotExist if there is no record, and never reports damage.
func Load(dir, id string) (r Record, damage, err error) {
	var readErr error
	for _, path := range []string{File(dir, id), OldFile(dir, id)} {
		r, err = readRecord(path, id)
		switch {
		case err == nil:
			r.Unreadable = readErr
			return r, damage, nil
		case unreadable.Is(err):
			readErr = cmp.Or(readErr, err)
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errDamaged):
			return Record{}, nil, err
		}
		damage = errors.Join(damage, err)
	}
	if readErr == nil && !errors.Is(damage, errDamaged) {
		return Record{}, nil, damage
	}
	return Record{
		ID: id, Name: ShortID(id), State: Exited, ExitCode: -1, Error: "record damaged: the container was stopped and its files were kept",
		Config: &container.Config{}, HostConfig: &container.HostConfig{}, Unreadable: readErr,
	}, damage, nil
}

func readRecord(path, id string) (r Record, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Record{}, fmt.Errorf("read record of container %s: %w", id, err)
	}
	var flags phaseFlags          // in records of older daemons
	var old struct{ Preset bool } // likewise
	if err := cmp.Or(json.Unmarshal(data, &r), json.Unmarshal(data, &flags), json.Unmarshal(data, &old)); err != nil {
		return Record{}, fmt.Errorf("read record %s: %w: %w", path, errDamaged, err)
	}
	if flags != (phaseFlags{}) {
		r.Phase, r.Reason = flags.phase()
	}
	if old.Preset {
		r.Level = policy.Full
	}
	if r.Mounts == nil && r.HostConfig != nil {
		r.Mounts = mounts.Recorded(r.HostConfig)
	}
	if r.Version < 2 {
		var networks separateNetworks
		if err := json.Unmarshal(data, &networks); err != nil {
			return Record{}, fmt.Errorf("read record %s: %w: %w", path, errDamaged, err)
		}
		r.Endpoints = networks.endpoints()
	}
	if r.Version > recordVersion {
		return Record{}, fmt.Errorf("read record %s: version %d was written by a newer satld", path, r.Version)
	}
	if r.ID != id {
		return Record{}, fmt.Errorf("read record %s: %w: it belongs to container %q", path, errDamaged, r.ID)
	}
	return r, nil
}

// phaseFlags are the fields that older records have instead of Phase and Reason.
type phaseFlags struct {
	Proved, Stopping    bool
	Unhealthy, Unrouted string
}

// phase translates the flags. Older records also have the flag Withdrawn, for a container
// being stopped or killed. It is not needed: a container that still runs, and was not told to
// stop, has survived the kill.
func (f phaseFlags) phase() (Phase, string) {
	switch {
	case f.Stopping && f.Proved:
		return PhaseStopping, f.Unhealthy
	case f.Stopping:
		return PhaseAborting, f.Unhealthy
	case f.Unhealthy != "":
		return PhaseReplaceable, f.Unhealthy
	case f.Proved && f.Unrouted != "":
		return PhaseUnhealthy, f.Unrouted
	case f.Proved:
		return PhaseServing, ""
	}
	return PhaseStarting, ""
}

// separateNetworks are the fields that older records have instead of Endpoints.
type separateNetworks struct {
	NetworkIDs []string
	Aliases    map[string][]string
	Addrs      map[string]netip.Addr
	IngressID  string
}

func (s separateNetworks) endpoints() []Endpoint {
	var out []Endpoint
	for _, id := range s.NetworkIDs {
		out = append(out, Endpoint{NetworkID: id, Aliases: s.Aliases[id], Addr: s.Addrs[id], Ingress: id == s.IngressID})
	}
	return out
}
