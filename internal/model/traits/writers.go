// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"path"
	"slices"
	"strings"
)

// Intersects reports whether two mounts on one node show some of the same files.
func (d Data) Intersects(other Data) bool {
	for _, a := range d.locations() {
		for _, b := range other.locations() {
			if below(a, b) || below(b, a) {
				return true
			}
		}
	}
	return false
}

// locations returns the paths of the data: absolute ones on the host, and relative ones that begin with a volume's name.
func (d Data) locations() []string {
	if strings.Contains(d.Mount.Source, ".Service.") {
		return nil // each service has its own
	}
	var subpath string
	if o := d.Mount.VolumeOptions; o != nil {
		subpath = o.Subpath
	}
	paths := []string{path.Join(d.Mount.Source, subpath)}
	if path.IsAbs(d.Device()) {
		paths = append(paths, path.Join(d.Device(), subpath))
	}
	return paths
}

// Writes reports whether tasks can write to some of the data.
func (d Description) Writes(data Data) bool {
	return slices.ContainsFunc(d.Data, func(own Data) bool { return own.Writable() && own.Intersects(data) })
}

// TakesFrom returns the data of another service that this one begins to write to, and that may not bear two writers.
// before describes this service as it has run so far, and is zero for a new one.
func (d Description) TakesFrom(other, before Description) (taken []Data) {
	if d.Lifetime.IsJob() || other.Lifetime.IsJob() {
		return nil // a backup or a migration works beside its server
	}
	if d.Order == ChosenStartFirst || other.Order == ChosenStartFirst {
		return nil
	}
	for _, data := range other.Data {
		hasSeveralWriters := data.Sharing == Shared && !other.Single && !d.Single
		if data.Exclusive() && !hasSeveralWriters && d.Writes(data) && !before.Writes(data) {
			taken = append(taken, data)
		}
	}
	return taken
}
