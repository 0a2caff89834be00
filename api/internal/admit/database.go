// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
	"satld/internal/util/fault"
)

// databaseDir matches where the usual images of PostgreSQL, MySQL and MongoDB keep their data.
var databaseDir = regexp.MustCompile(`^(/var/lib/(postgresql(/data)?|mysql)|/var/db/(postgres|mysql)|/data/db)$`)

func isDatabase(data traits.Data) bool { return databaseDir.MatchString(path.Clean(data.Mount.Target)) }

// ownPGData matches the variable that gives each replica of PostgreSQL a directory of its own.
var ownPGData = regexp.MustCompile(`^PGDATA=.*\{\{`)

// checkDatabase refuses replicas that would write the files of one database. A lock file does not stop the second
// PostgreSQL, because it cannot see the process of the first. A service that already runs like that only gets a
// warning, so that it can still be updated and scaled down. current is nil at creation.
func checkDatabase(current *api.Service, next *api.ServiceSpec) (warnings []string, _ error) {
	dir, writers := databaseWriters(next)
	if writers < 2 {
		return nil, nil
	}
	problem := fmt.Sprintf("%d replicas of service %s could write the same database in %s, which can destroy it. "+
		"Run one replica, or give each its own volume with a name such as data-{{.Task.Slot}}. If they only read it, mount it with :ro",
		writers, next.Annotations.Name, dir)
	if current != nil {
		if _, before := databaseWriters(&current.Spec); before >= writers {
			return []string{problem}, nil
		}
	}
	return nil, under("volumes", fault.Invalid("%s", problem))
}

// databaseWriters returns the directory of a database, and how many replicas can have the same files there.
func databaseWriters(spec *api.ServiceSpec) (dir string, writers uint64) {
	c := spec.Task.GetContainer()
	if c == nil || spec.GetReplicated() == nil {
		return "", 0
	}
	if slices.ContainsFunc(c.Env, ownPGData.MatchString) {
		return "", 0
	}
	d := traits.OfService(spec)
	onePerNode := d.Has(traits.HostPort) || spec.Task.Placement != nil && spec.Task.Placement.MaxReplicas == 1
	for _, data := range d.Data {
		ownFiles := data.Sharing == traits.Own || onePerNode && !data.OnFileServer()
		if data.Writable() && !ownFiles && isDatabase(data) {
			return path.Clean(data.Mount.Target), spec.GetReplicated().Replicas
		}
	}
	return "", 0
}
