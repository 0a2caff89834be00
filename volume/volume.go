// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"crypto/rand"
	"encoding/hex"
	"regexp"
	"time"

	"satld/internal/util/fault"
)

// Driver is the name of the only volume driver, as in Docker.
const Driver = "local"

// AnonymousLabel marks volumes that were created without a name, as in Docker.
const AnonymousLabel = "com.docker.volume.anonymous"

// Spec describes a new volume.
type Spec struct {
	Name    string            // "" is a random one, and the volume is anonymous
	Driver  string            // "" is Driver
	Labels  map[string]string // may be nil
	Options map[string]string // type, device and o, as for Docker's driver local; may be nil

	MustExist bool // Create returns an errdefs.ErrNotFound instead of a new volume
}

// Volume is the state of a volume at one moment.
type Volume struct {
	Name    string
	Storage string // "directory", "btrfs", "zfs" or "device"
	Labels  map[string]string
	Options map[string]string
	Created time.Time
	Path    string   // of its data on this host
	Users   []string // IDs of the containers that have it, running or not, in order
	Moving  bool     // to another node
	Problem error    // why containers cannot use it, and what to do; nil if they can

	ScheduleError error // why the last scheduled snapshot failed; nil if it did not
}

// External reports whether the driver options say where the data is.
func (v Volume) External() bool { return isDevice(v.Options) }

// InstantSnapshots reports whether a snapshot copies no files.
func (v Volume) InstantSnapshots() bool { return v.Storage == kindZFS || v.Storage == kindBtrfs }

// Anonymous reports whether the volume was created without a name.
func (v Volume) Anonymous() bool {
	_, ok := v.Labels[AnonymousLabel]
	return ok
}

// NewName returns a random name for an anonymous volume.
func NewName() string {
	raw := make([]byte, 32)
	_, _ = rand.Read(raw) // never fails
	return hex.EncodeToString(raw)
}

// namePattern is Docker's.
var namePattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// maxName is the longest name of a directory in bytes.
const maxName = 255

// CheckName returns an error with Docker's text if a volume cannot have that name.
func CheckName(name string) error {
	switch {
	case len(name) == 1:
		return fault.Invalid("create %s: volume name is too short, names should be at least two alphanumeric characters", name)
	case len(name) > maxName:
		return fault.Invalid("create %s: volume name is too long, names can have at most %d characters", name, maxName)
	case !namePattern.MatchString(name):
		return fault.Invalid("create %s: %q includes invalid characters for a local volume name, only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. "+
			"If you intended to pass a host directory, use absolute path", name, name)
	}
	return nil
}

// checkDriver refuses all drivers but Driver. The text is Docker's for a missing plugin.
func checkDriver(name, driver string) error {
	if driver != "" && driver != Driver {
		return fault.NotFound("create %s: error looking up volume plugin %s: plugin %q not found", name, driver, driver)
	}
	return nil
}
