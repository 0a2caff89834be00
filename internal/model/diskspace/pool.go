// SPDX-License-Identifier: BSD-2-Clause

package diskspace

import (
	"fmt"
	"strings"

	"github.com/docker/go-units"
)

// Pool is the ZFS pool, or the dataset with a quota, whose space a disk shares. It is zero for other disks.
type Pool struct {
	Name    string
	Largest Holder // only known while space is short
}

// Holder is what takes space in a pool.
type Holder struct {
	Dataset string
	Use     Use
	Bytes   int64
}

// Use is how a dataset takes space.
type Use int

// The uses.
const (
	Files       Use = iota
	Snapshots       // all of them together
	Reservation     // or a refreservation
	Tree            // the dataset and all below it
)

// describe returns what follows the free space in a sentence.
func (p Pool) describe() string {
	if p.Name == "" {
		return ""
	}
	where := " in pool " + p.Name
	if strings.Contains(p.Name, "/") {
		where = " in the quota of " + p.Name
	}
	h := p.Largest
	if h.Dataset == "" {
		return where
	}
	size := units.BytesSize(float64(h.Bytes))
	switch h.Use {
	case Snapshots:
		return fmt.Sprintf("%s; snapshots of %s hold %s", where, h.Dataset, size)
	case Reservation:
		return fmt.Sprintf("%s; %s reserves %s", where, h.Dataset, size)
	case Tree:
		return fmt.Sprintf("%s; %s and the datasets below it hold %s", where, h.Dataset, size)
	}
	return fmt.Sprintf("%s; %s holds %s", where, h.Dataset, size)
}

// Command returns the command that shows what takes the space. The columns of "space" leave out a reservation.
func (p Pool) Command() string {
	if p.Largest.Use == Reservation {
		return "zfs list -r -o name,used,reservation,refreservation " + p.Name
	}
	return "zfs list -r -o space " + p.Name
}
