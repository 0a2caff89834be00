// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"path/filepath"
	"testing"

	"satld/test/e2e/internal/harness"
)

const unsortedProject = `name: lists
services:
  db:
    image: app:1
    entrypoint: [/app]
    volumes: ["wal:/data/wal", "base:/data"]
    environment: {A: "1", B: "2", C: "3", D: "4", E: "5", F: "6", G: "7", H: "8", I: "9"}
    ulimits: {nofile: 1000, core: 0}
    cap_add: [SYS_NICE, CHOWN]
    extra_hosts: {b: 10.0.0.2, a: 10.0.0.1, c: 10.0.0.3}
    deploy: {placement: {constraints: [node.role==manager, node.labels.a!=b]}}
volumes: {wal: {}, base: {}}
`

// Docker's CLI reorders lists in an update, and the next deploy brings the file's order again.
func TestOrderOfListsRestartsNothing(t *testing.T) {
	harness.LinuxOnly(t, "its lists include ulimits and capabilities, which jails lack")
	harness.Parallel(t)
	d := harness.Loaded(t)
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, unsortedProject)
	up := "compose -f " + file + " up"
	d.ExpectSatl(0, "", up)
	first := d.OnlyContainer("lists_db").ID
	checkKept := func(after string) {
		t.Helper()
		if tasks := d.Tasks("lists_db"); len(tasks) != 1 || d.OnlyContainer("lists_db").ID != first {
			versions, _ := d.Satl("service", "versions", "lists_db")
			t.Fatalf("%s has replaced the task:\n%s", after, versions)
		}
	}

	d.ExpectSatl(0, "", "service update lists_db")
	checkKept("an update without a change")
	d.ExpectSatl(0, "Would leave service lists_db as it is", up+" --dry-run")
	d.Docker("service", "update", "--label-add", "a=b", "--env-add", "A=1", "--cap-add", "CHOWN", "--constraint-rm", "node.id==x", "lists_db")
	checkKept("a new label")
	d.ExpectSatl(0, "", up)
	checkKept("the next deploy")
	d.ExpectSatl(0, "", "service rollback lists_db")
	checkKept("a rollback")

	d.ExpectSatl(0, "", "service update --env-add A=2 lists_db")
	if d.OnlyContainer("lists_db").ID == first {
		t.Error("a new value has not replaced the task")
	}
}
