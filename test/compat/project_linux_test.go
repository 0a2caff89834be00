// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"os"
	"slices"
	"strings"
)

// hasProject reports whether the release in a directory of testdata has stored deploys, and replicas that outlast their tasks.
func hasProject(dir string) bool { return since(dir, "a70d7a8") }

// wikiProject has a replica that notes its hostname in an unnamed volume, a migration, and a cron job.
const wikiProject = `x-app: &app {image: "app:1", pull_policy: never, volumes: ["/var/lib/busybox:/bin/busybox:ro"]}
services:
  db:
    <<: *app
    command: [busybox, sh, -c, "busybox hostname >>/data/starts; busybox sleep 100000"]
    volumes: [/data, "/var/lib/busybox:/bin/busybox:ro"]
    depends_on: {migrate: {condition: service_completed_successfully}}
    deploy: {update_config: {monitor: 100ms}, restart_policy: {delay: 100ms}}
  migrate: {<<: *app, command: [busybox, "true"]}
  worker: {<<: *app, deploy: {update_config: {monitor: 100ms}}}
  report:
    <<: *app
    command: [busybox, "true"]
    deploy: {mode: replicated-job, labels: {satl.schedule: "@yearly"}}
`

func (n *node) compose(line string) string {
	n.t.Helper()
	check(n.t, os.WriteFile(n.path("wiki.yaml"), []byte(wikiProject), 0o600))
	return n.script("compose -p wiki -f wiki.yaml " + line)
}

// populateProject deploys wikiProject, and stops its cron job.
func (n *node) populateProject() {
	n.t.Helper()
	n.compose("up")
	n.compose("stop report")
	n.await(func(line string) bool { return strings.Contains(line, "the unnamed volume at /data") }, "status", "wiki_db")
}

// checkProject uses what populateProject has left in a state directory, if the release has that.
func (n *node) checkProject(dir string) {
	n.t.Helper()
	if !hasProject(dir) {
		return
	}
	n.compose("start report")
	if schedule := n.script("service inspect wiki_report -f", `{{index .Spec.Labels "satl.schedule"}}`); schedule != "@yearly" {
		n.t.Errorf("after the start, the schedule is %q", schedule)
	}

	out := n.compose("up")
	for service, want := range map[string]string{"wiki_db": "1", "wiki_migrate": "2", "wiki_worker": "1"} { // each up runs the migration
		if count := n.script("service versions "+service+" --format", "{{len .Revisions}}"); count != want {
			n.t.Errorf("an unchanged file has left %s with %s revisions, want %s:\n%s", service, count, want, out)
		}
	}

	starts := n.await(func(names string) bool { return len(strings.Fields(names)) > 1 },
		strings.Fields("compose -p wiki -f wiki.yaml exec -T db busybox cat /data/starts")...)
	if len(slices.Compact(strings.Fields(starts))) != 1 {
		n.t.Errorf("the replica has started with the hostnames %q", starts)
	}
}
