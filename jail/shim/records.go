// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/host/oom"
	"satld/internal/host/unreadable"
)

// Dir is the state directory that the shim and the daemon share.
type Dir string

const (
	initName    = "init.json"
	startedName = "started.json"
	endedName   = "ended.json" // renamed to exitName when the log is complete
	exitName    = "exit.json"
	lossyName   = "output.lost" // exists if output was discarded

	// LogBeginName is a file with the position in a shared log at which a container's own output
	// begins. The daemon writes it.
	LogBeginName = "log.begin"
)

// Containers returns the directory with a subdirectory for each container.
func (d Dir) Containers() string { return filepath.Join(string(d), "containers") }

// Container returns the directory of one container: its bundle, pipes, records and log.
func (d Dir) Container(id string) string { return filepath.Join(d.Containers(), id) }

// Logs returns the directory of a container's log.
func (d Dir) Logs(id string) string { return filepath.Join(d.Container(id), "log") }

// ShimLog returns the path of the shim's own log.
func (d Dir) ShimLog() string { return filepath.Join(string(d), "shim.log") }

func (d Dir) file(id, name string) string { return filepath.Join(d.Container(id), name) }

// Init describes a container's first process, and what a new shim needs to adopt the
// container.
type Init struct {
	Pid     int
	Ticks   uint64 // its start (StartTicks), which distinguishes it from later processes with the same pid
	Waiting string `json:",omitempty"` // its command line before it is started
	OOMFile string `json:",omitempty"` // see cgroup.OOMFile
	// Jail is removed when the first process has ended, which ends the others. Linux does that by itself.
	Jail string `json:",omitempty"`
	// End is a command with the same purpose, in the records of earlier releases.
	End         []string   `json:",omitempty"`
	TTY         bool       `json:",omitempty"`
	Stdin       bool       `json:",omitempty"`
	StdinOnce   bool       `json:",omitempty"`
	StdinWhole  bool       `json:",omitempty"`
	LogMaxSize  int64      `json:",omitempty"`
	LogMaxFiles int        `json:",omitempty"`
	LogCompress bool       `json:",omitempty"`
	Attached    bool       `json:",omitempty"` // a client will attach, and wants all output
	Shim        Generation `json:",omitempty"` // the shim that holds it
	Transient   bool       `json:",omitempty"` // it is deleted after a reboot, so its records need not survive one
}

// writeFile replaces one of the container's records, and syncs it to disk unless the container is transient.
func (v Init) writeFile(path string, data []byte, mode fs.FileMode) error {
	if v.Transient {
		return atomicfile.Write(path, data, mode)
	}
	return atomicfile.WriteDurably(path, data, mode)
}

// Started records when the first process was started. It is not synced to disk, because it is
// meaningless after a reboot.
type Started struct{ At time.Time }

// Exit records how the first process ended.
type Exit struct {
	Code      int // 0-255, 128+signal if a signal killed it, -1 if unknown
	At        time.Time
	OOMKilled bool
	Kills     oom.Kills `json:",omitzero"` // shims of earlier releases set only OOMKilled
}

// ErrDamaged means that a record exists but cannot be read, for example because its content
// was lost in a power failure.
var ErrDamaged = errors.New("damaged")

// ReadInit reads the record of a container's first process. ok is false if there
// is none.
func (d Dir) ReadInit(id string) (v Init, ok bool, err error) {
	path := d.file(id, initName)
	ok, err = readJSON(path, &v)
	if ok && v.Pid <= 0 {
		return v, false, fmt.Errorf("read %s: %w: it has no pid", path, ErrDamaged)
	}
	v.Ticks = migrateTicks(id, v)
	return v, ok, err
}

// ReadStarted reads the record of a container's start. ok is false if there is none. If the
// record is damaged, it returns the time of the file.
func (d Dir) ReadStarted(id string) (v Started, ok bool, err error) {
	path := d.file(id, startedName)
	ok, err = readJSON(path, &v)
	if errors.Is(err, ErrDamaged) {
		st, serr := os.Stat(path)
		if serr != nil {
			return v, false, serr
		}
		return Started{At: st.ModTime()}, true, nil
	}
	return v, ok, err
}

// ReadExit reads the record of a container's exit. ok is false if there is none.
func (d Dir) ReadExit(id string) (v Exit, ok bool, err error) {
	ok, err = readJSON(d.file(id, exitName), &v)
	return v, ok, err
}

// writeInit syncs the record to disk. Without it, the end of the container could not be
// detected after a power failure.
func (d Dir) writeInit(id string, v Init) error {
	return writeJSON(v.writeFile, d.file(id, initName), v)
}

func (d Dir) writeStarted(id string, v Started) error {
	return writeJSON(atomicfile.Write, d.file(id, startedName), v)
}

// WriteExit records a container's exit, unless one is already recorded.
func (d Dir) WriteExit(id string, e Exit) error {
	if known, err := d.hasExit(id); known || err != nil {
		return err
	}
	return writeJSON(atomicfile.WriteDurably, d.file(id, exitName), e)
}

// hasExit reports whether a readable exit is recorded.
func (d Dir) hasExit(id string) (bool, error) {
	_, ok, err := d.ReadExit(id)
	if errors.Is(err, ErrDamaged) {
		return false, nil
	}
	return ok, err
}

// writeEnded records an exit that is not published yet, because the log still lacks output. It
// syncs to disk: there is no other copy of the status, and without it a task that has
// succeeded would run again.
func (d Dir) writeEnded(id string, of Init, e Exit) error {
	return writeJSON(of.writeFile, d.file(id, endedName), e)
}

// reserveEnded makes sure that writeEnded succeeds on a full disk.
func (d Dir) reserveEnded(id string) error {
	return atomicfile.Reserve(d.file(id, endedName), 512)
}

func (d Dir) readEnded(id string) (v Exit, ok bool, err error) {
	ok, err = readJSON(d.file(id, endedName), &v)
	return v, ok, err
}

// publishEnded publishes the exit that writeEnded has recorded, unless the daemon has recorded
// another one. If a power failure undoes this, the next shim repeats it.
func (d Dir) publishEnded(id string) error {
	if known, err := d.hasExit(id); known || err != nil {
		return err
	}
	return os.Rename(d.file(id, endedName), d.file(id, exitName))
}

// markOutputLost records that a container's log lacks output. The disk is probably full, so the
// marker is a hard link, which needs neither an inode nor a block.
func (d Dir) markOutputLost(id string) error {
	if d.OutputLost(id) {
		return nil
	}
	return os.Link(d.file(id, endedName), d.file(id, lossyName))
}

// OutputLost reports whether output of an ended container was discarded because its log could
// not be written.
func (d Dir) OutputLost(id string) bool {
	_, err := os.Lstat(d.file(id, lossyName))
	return err == nil
}

func readJSON(path string, v any) (bool, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if unreadable.Is(err) {
		return false, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return false, err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return false, fmt.Errorf("read %s: %w: %w", path, ErrDamaged, err)
	}
	return true, nil
}

func writeJSON(write func(path string, data []byte, mode fs.FileMode) error, path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return write(path, b, 0o600)
}

// Remove deletes the directory of a container. Its record goes first: a shim would adopt a container
// that has a record but no exit, and hold it forever.
func (d Dir) Remove(id string) error {
	if err := os.RemoveAll(d.file(id, initName)); err != nil {
		return err
	}
	return os.RemoveAll(d.Container(id))
}
