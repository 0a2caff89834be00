// SPDX-License-Identifier: BSD-2-Clause

// Package world holds the state of a fake FreeBSD host: its jails, interfaces,
// mounts, datasets, packet filter, sysctls and limits, and the faults that a
// test added. The state is one JSON file under one lock, shared by the test and
// by the tools (package tool), each of which runs as a process of its own. How
// the tools behave is not decided here.
package world

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"satld/internal/host/atomicfile"
)

// World is the whole state of one fake host.
type World struct {
	Jails    []*Jail
	NextJID  int
	Links    []*Link
	Mounts   []Mount
	Datasets []*Dataset
	PF       PF
	Sysctls  map[string]string
	Rctl     []string
	Rulesets map[int]map[int]string // of devfs: the rules by their numbers
	Knobs    Knobs
	Faults   []*Fault
	// Wrongs lists operations that would make a real host panic or corrupt its
	// state, and unsupported commands. They fail the test.
	Wrongs []string

	save func() error
}

// Knobs are settings in which hosts differ, and delays.
type Knobs struct {
	// RootDataset is mounted at /; "" is UFS.
	RootDataset string
	// PoolTaken is how many bytes of PoolSpace other programs have filled. Reservations take from the rest.
	PoolTaken int64
	// Dying is how long a removed jail stays dying; negative means until Bury.
	Dying time.Duration
	// PidFileLate is the delay between the end of `ocijail create` and the PID
	// appearing in its pid file.
	PidFileLate time.Duration
	// Release is the FreeBSD release, 14 or 15. They word the refusal to destroy a
	// held snapshot differently, and only epairs of 15 offload checksums. For an anchor
	// that was never loaded, 14 complains on stderr and exits 0, while 15 exits
	// 1. A packet redirected to an empty table reaches the host on 14 and is
	// dropped on 15.
	Release int
	// Listens has the ports on which netstat says that each jail listens, over TCP and UDP.
	Listens []uint16
}

// PoolSpace is the size of a ZFS pool. The files of datasets do not count toward it.
const PoolSpace = 100 << 30

// Jail is a jail, live or dying.
type Jail struct {
	JID      int
	Name     string
	Path     string
	Hostname string
	VNET     bool
	Dying    bool
	GoneAt   time.Time // when a dying jail is gone; zero: not before Bury
	NetNS    string    // bind mount that keeps its namespace
	Tunnels  []string  // names of its tun and tap devices, which are not simulated
}

// Link is an interface.
type Link struct {
	Name        string
	NextName    string // the name that it may have in Linux, because a tool was killed while it renamed it
	Kind        string // "lo", "ether", "bridge", "epair", "vxlan"
	Unit        int    // the number in the original name of a bridge, epair or vxlan
	Jail        string // whose VNET it is in, "" for the host
	MAC         string
	MTU         int
	Up          bool
	Description string
	Options     []string // enabled capabilities
	Groups      []string
	Inet        []string // addresses of both families with prefix length
	Gateway     string   // of the default route through the interface
	Gateway6    string   // the same for IPv6

	// For a bridge: the members with their settings, the member of each static
	// address, and the MAC of each address with proxy ARP or NDP.
	Members   map[string]Port
	Static    map[string]string
	Published map[string]string
	VXLAN     VXLAN
}

// Port holds the settings of a bridge member that differ from the defaults.
type Port struct{ NoLearn, NoDiscover, Private bool }

// VXLAN holds the settings of a tunnel.
type VXLAN struct {
	VNI           int
	Local, Remote string
}

// Mount is an entry of the mount table.
type Mount struct{ From, On, Type, Options string }

// Dataset is a ZFS file system or, with an @ in its name, a snapshot.
type Dataset struct {
	Name     string
	Origin   string // of a clone
	Props    map[string]string
	Mounted  string   // mount point, "" if not mounted
	Deferred bool     // a snapshot that is destroyed with its last clone
	Holds    []string // tags of a snapshot
	Number   int      // unique
	Created  time.Time
	Received bool   // its mount point came with a stream
	GUID     string // of a snapshot and of its copies on other hosts
}

// Fault makes calls of a tool misbehave.
type Fault struct {
	// Match is the text that the command line (tool and arguments joined by
	// spaces) must contain.
	Match string
	// Times is how many calls the fault applies to; 0 means all until Clear.
	Times int
	// Hang delays the call.
	Hang time.Duration
	// Fail makes the call exit 1 without doing anything.
	Fail bool
	// Stdout, unless empty, is all that the call does.
	Stdout string
	// Crash kills `ocijail create` right after jail_set(2).
	Crash bool

	Hits int // how many calls it applied to
}

// fileMode restricts the state files to the test's user.
const fileMode = 0o600

func file(dir string) string { return filepath.Join(dir, "world.json") }

// Init writes the state of a new host to dir.
func Init(dir string, w *World) error {
	data, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return atomicfile.Write(file(dir), data, fileMode)
}

// Update runs change on the state under the lock, and saves the result even if
// change returns an error.
func Update(dir string, change func(w *World) error) error {
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return fmt.Errorf("lock the fake host: %w", err)
	}
	defer lock.Close()
	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		return fmt.Errorf("lock the fake host: %w", err)
	}
	w, saved, err := load(dir)
	if err != nil {
		return err
	}
	w.save = func() error {
		data, err := json.Marshal(w)
		if err != nil || bytes.Equal(data, saved) { // most calls change nothing
			return err
		}
		saved = data
		return atomicfile.Write(file(dir), data, fileMode)
	}
	return errors.Join(change(w), w.save())
}

// Save writes the changes made so far, in the middle of an Update. Call it
// before an action that outlives the tool if the tool is killed. Cleanup then
// undoes the action even if it never happened.
func (w *World) Save() error { return w.save() }

// Read returns a copy of the state.
func Read(dir string) (*World, error) {
	w, _, err := load(dir)
	return w, err
}

// load returns the state and its JSON text.
func load(dir string) (*World, []byte, error) {
	data, err := os.ReadFile(file(dir))
	w := new(World)
	if err == nil {
		err = json.Unmarshal(data, w)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the fake host: %w", err)
	}
	return w, data, nil
}

// Wrong records an operation that fails the test.
func (w *World) Wrong(format string, args ...any) {
	w.Wrongs = append(w.Wrongs, fmt.Sprintf(format, args...))
}

// first returns the first element for which is returns true, or nil.
func first[T any](all []*T, is func(*T) bool) *T {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return nil
}

// Jail returns the jail with a name, live or dying, or nil.
func (w *World) Jail(name string) *Jail {
	return first(w.Jails, func(j *Jail) bool { return j.Name == name })
}

// Link returns an interface of a jail's VNET ("" for the host), or nil.
func (w *World) Link(jail, name string) *Link {
	return first(w.Links, func(l *Link) bool { return l.Jail == jail && l.Name == name })
}

// Dataset returns a file system or snapshot, or nil.
func (w *World) Dataset(name string) *Dataset {
	return first(w.Datasets, func(d *Dataset) bool { return d.Name == name })
}

// DropMount removes the topmost mount on a path from the table.
func (w *World) DropMount(path string) {
	for i, m := range slices.Backward(w.Mounts) {
		if m.On == path {
			w.Mounts = slices.Delete(w.Mounts, i, i+1)
			return
		}
	}
}

// TakeFault returns the first fault that applies to a command line, or an empty
// one, and counts the hit.
func (w *World) TakeFault(line string) Fault {
	for _, f := range w.Faults {
		if strings.Contains(line, f.Match) && (f.Times == 0 || f.Hits < f.Times) {
			f.Hits++
			return *f
		}
	}
	return Fault{}
}
