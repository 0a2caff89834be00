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

// Holder is a dataset, or all snapshots of one.
type Holder struct {
	Dataset   string
	Snapshots bool
	Bytes     int64
}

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
	switch {
	case h.Dataset == "":
		return where
	case h.Snapshots:
		return fmt.Sprintf("%s; snapshots of %s hold %s", where, h.Dataset, units.BytesSize(float64(h.Bytes)))
	}
	return fmt.Sprintf("%s; %s holds %s", where, h.Dataset, units.BytesSize(float64(h.Bytes)))
}

// Command returns the command that shows what takes the space.
func (p Pool) Command() string { return "zfs list -r -o space " + p.Name }
