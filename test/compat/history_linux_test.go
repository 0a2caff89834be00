// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"satld/api/satl"
)

// hasHistory reports whether the release in a directory of testdata records releases of stacks, incidents and bind mounts.
func hasHistory(dir string) bool { return since(dir, "bf36332") }

// blogStack has mounts in another order than Docker's CLI gives them. Its parameter is a version.
const blogStack = `services:
  db:
    image: app:1
    command: [busybox, sh, -c, "echo row >/data/table; until busybox rm /crash 2>&-; do busybox sleep 0.2; done; exit 3"]
    environment: {VERSION: "%d"}
    volumes: ["/var/lib/rows:/data", "/var/lib/busybox:/bin/busybox:ro"]
    deploy: {restart_policy: {delay: 100ms}}
`

// populateHistory creates a stack with two releases, whose service writes to a directory and has crashed once.
func (n *node) populateHistory() {
	n.t.Helper()
	check(n.t, os.Mkdir(n.path("lib/rows"), 0o700))
	n.deployBlog(1)
	n.deployBlog(2)
	n.script("exec -d " + n.blogTask() + " busybox touch /crash")
	n.eventually(func() error {
		list := n.incidents()
		crashed := slices.ContainsFunc(list, func(i satl.Incident) bool { return i.Crashes > 0 })
		if !crashed || slices.ContainsFunc(list, func(i satl.Incident) bool { return i.End.IsZero() }) {
			return fmt.Errorf("the crash is not over: %+v", list)
		}
		return nil
	})
}

func (n *node) deployBlog(version int) {
	n.t.Helper()
	check(n.t, os.WriteFile(n.path("blog.yaml"), fmt.Appendf(nil, blogStack, version), 0o600))
	n.script("stack deploy --detach=false --resolve-image never -c blog.yaml blog")
}

// blogTask waits for the task of the stack, and returns the ID of its container.
func (n *node) blogTask() string {
	n.t.Helper()
	n.await(is("1/1"), "service", "ls", "-f", "name=blog_db", "--format", "{{.Replicas}}")
	return n.await(func(id string) bool { return id != "" }, "ps", "-q", "-f", "label=com.docker.swarm.service.name=blog_db")
}

func (n *node) incidents() []satl.Incident {
	n.t.Helper()
	return get[satl.Incidents](n, "/satl/v1/incidents?service=blog_db&since=2000-01-01T00:00:00Z").Incidents
}

func get[T any](n *node, path string) (answer T) {
	n.t.Helper()
	status, body := n.request(http.MethodGet, path)
	if err := json.Unmarshal(body, &answer); err != nil || status != http.StatusOK {
		n.t.Fatalf("GET %s: status %d, %v: %s", path, status, err, body)
	}
	return answer
}

// releaseContent returns a line for each service in each release of the stack.
func (n *node) releaseContent() (lines []string) {
	n.t.Helper()
	for _, r := range get[[]satl.Release](n, "/satl/v1/stacks/blog/releases") {
		for _, s := range r.Services {
			lines = append(lines, fmt.Sprint("release ", r.Number, r.CreatedAt.UTC(), " ", r.Outcome, ": ", s.Name, " ", s.Revision, s.Changes))
		}
	}
	return lines
}

// incidentContent returns a line for each incident of the stack, with the parts that stay if it recurs.
func (n *node) incidentContent() (lines []string) {
	n.t.Helper()
	for _, i := range n.incidents() {
		var first string // with the fields that every release has
		if len(i.Causes) > 0 {
			first = fmt.Sprintf("{%s %s}", i.Causes[0].Problem, i.Causes[0].Text)
		}
		lines = append(lines, fmt.Sprintf("%s %s %s %d [%s]", i.Start.UTC().Format(time.RFC3339), i.ID, i.Stack, i.Revision, first))
	}
	return lines
}

// checkIncidents compares the incidents with those that the release showed, until they expire after 90 days.
func (n *node) checkIncidents(dir string) {
	n.t.Helper()
	first, _, _ := strings.Cut(readList(n.t, filepath.Join(dir, "incidents.txt"))[0], " ")
	begun, err := time.Parse(time.RFC3339, first)
	check(n.t, err)
	got := n.incidentContent()
	if time.Since(begun) < 89*24*time.Hour {
		sameContent(n.t, dir, "incidents", got)
	}
}

// checkHistory uses what populateHistory has left, if the release has that.
func (n *node) checkHistory(dir string) {
	n.t.Helper()
	if !hasHistory(dir) {
		return
	}
	sameContent(n.t, dir, "releases", n.releaseContent())
	n.checkIncidents(dir)

	// The directory is not part of the state. Only the release's record says that it had data.
	n.await(func(errs string) bool {
		return strings.Contains(errs, "/var/lib/rows with the data of service blog_db is missing")
	},
		"service", "ps", "--no-trunc", "--format", "{{.Error}}", "blog_db")
	check(n.t, os.Mkdir(n.path("lib/rows"), 0o700))
	task := n.blogTask()

	n.script("service update --no-resolve-image blog_db")
	n.deployBlog(2)
	if n.blogTask() != task {
		n.t.Errorf("an unchanged spec has replaced the task:\n%s", n.script("service versions blog_db"))
	}

	n.script("stack rollback --detach --to 1 blog")
	if env := n.script("service inspect blog_db -f {{.Spec.TaskTemplate.ContainerSpec.Env}}"); env != "[VERSION=1]" {
		n.t.Errorf("after the rollback, the environment is %s", env)
	}
}
