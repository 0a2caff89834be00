// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/manager/state/store"
)

const (
	pgData      = `{"Type":"volume","Source":"db","Target":"/var/lib/postgresql/data"}`
	sameDBFiles = "could write the same database"
)

// databaseSpec returns a spec with a mount. container and task have further fields, each after a comma.
func databaseSpec(replicas int, mount, container, task string) string {
	return fmt.Sprintf(`{"Name":"db","Mode":{"Replicated":{"Replicas":%d}},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Mounts":[%s]%s}%s}}`,
		replicas, mount, container, task)
}

func TestReplicasOfOneDatabase(t *testing.T) {
	const onePerNode = `,"Placement":{"MaxReplicas":1}`
	with := func(fields string) string { return strings.TrimSuffix(pgData, "}") + "," + fields + "}" }
	onNFS := with(`"VolumeOptions":{"DriverConfig":{"Options":{"type":"nfs","device":":/db","o":"addr=192.0.2.1"}}}`)
	for name, c := range map[string]struct {
		spec    string
		refused bool
	}{
		"a volume":              {databaseSpec(2, pgData, "", ""), true},
		"a directory":           {databaseSpec(2, `{"Type":"bind","Source":"/srv/db","Target":"/var/lib/mysql/"}`, "", ""), true},
		"a file server":         {databaseSpec(2, onNFS, "", onePerNode), true},
		"one replica":           {databaseSpec(1, pgData, "", ""), false},
		"one replica on a node": {databaseSpec(3, pgData, "", onePerNode), false},
		"a volume for each":     {databaseSpec(3, strings.Replace(pgData, `"db"`, `"db-{{.Task.Slot}}"`, 1), "", ""), false},
		"an unnamed volume":     {databaseSpec(3, strings.Replace(pgData, `"db"`, `""`, 1), "", ""), false},
		"a directory for each":  {databaseSpec(3, pgData, `,"Env":["PGDATA=/var/lib/postgresql/data/{{.Task.Slot}}"]`, ""), false},
		"readers":               {databaseSpec(2, with(`"ReadOnly":true`), "", ""), false},
		"uploads":               {databaseSpec(2, `{"Type":"volume","Source":"uploads","Target":"/data"}`, "", ""), false},
	} {
		t.Run(name, func(t *testing.T) {
			code := 201
			if c.refused {
				code = 400
			}
			if body := newFixture(t).must(t, code, "POST", "/services/create", c.spec); strings.Contains(body, sameDBFiles) != c.refused {
				t.Error(body)
			}
		})
	}
}

func TestScalingADatabase(t *testing.T) {
	f := newFixture(t)
	id, _ := f.create(t, databaseSpec(1, pgData, "", ""))
	scale := func(replicas, code int, warns bool) {
		t.Helper()
		path := fmt.Sprintf("/services/%s/update?version=%d", id, f.service(t, id).Version.Index)
		if body := f.must(t, code, "POST", path, databaseSpec(replicas, pgData, "", "")); strings.Contains(body, sameDBFiles) != warns {
			t.Errorf("%d replicas: %s", replicas, body)
		}
	}
	scale(2, 400, true)
	f.cluster.update(t, func(tx store.Tx) error { // as an earlier release has accepted it
		s := store.GetService(tx, id)
		s.Spec.GetReplicated().Replicas = 3
		return store.UpdateService(tx, s)
	})
	scale(3, 200, true)
	scale(4, 400, true)
	scale(2, 200, true)
	scale(1, 200, false)
}
