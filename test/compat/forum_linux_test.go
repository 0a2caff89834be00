// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"os"
	"os/exec"
	"strings"
	"time"

	"satld/api/satl"
	"satld/test/testutil"
)

// hasForum reports whether the release in a directory of testdata has fixed addresses, containers that stay
// stopped, and volumes that record their replica.
func hasForum(dir string) bool { return since(dir, "5036306") }

// forumProject has a replica that stores its data under its hostname in an unnamed volume, and one with a fixed address.
const forumProject = `x-app: &app {image: "app:1", pull_policy: never, volumes: ["/var/lib/busybox:/bin/busybox:ro"], deploy: {update_config: {monitor: 100ms}}}
services:
  queue:
    <<: *app
    restart: always
    volumes: [/data, "/var/lib/busybox:/bin/busybox:ro"]
  resolver: {<<: *app, networks: {default: {ipv4_address: 10.7.0.53}}}
  copied: {<<: *app, restart: always}
  stopped: {<<: *app, restart: always}
networks:
  default: {ipam: {config: [{subnet: 10.7.0.0/24}]}}
`

// forum returns the arguments for a command of Compose.
func (n *node) forum(line string, last ...string) []string {
	n.t.Helper()
	check(n.t, os.WriteFile(n.path("forum.yaml"), []byte(forumProject), 0o600))
	return append(strings.Fields("compose -p forum -f forum.yaml "+line), last...)
}

// populateForum deploys forumProject, and stops one container and one service.
func (n *node) populateForum() {
	n.t.Helper()
	n.satl(n.forum("up")...)
	n.satl(n.forum("exec -T queue busybox sh -c", "echo posts >/data/$(busybox hostname)")...)
	n.await(func(line string) bool { return strings.Contains(line, "the unnamed volume at /data") }, "status", "forum_queue")
	n.satl(n.forum("stop stopped")...)
	n.script("exec forum-copied-1 busybox touch /own")
	n.script("stop forum-copied-1")

	// After a minute, the node notes that a service without the key restart has lasted. The API does not show that.
	lasted := func() bool { return exec.Command("grep", "-rqF", `"Lasted":true`, n.path("lib/satl")).Run() == nil }
	for start := time.Now(); !lasted(); time.Sleep(time.Second) {
		if testutil.Expired(start, 2*time.Minute) {
			n.t.Fatal("no task has lasted")
		}
	}
}

// checkForum uses what populateForum has left in a state directory, if the release has that.
func (n *node) checkForum(dir string) {
	n.t.Helper()
	if !hasForum(dir) {
		return
	}
	n.await(func(addresses string) bool { return strings.Contains(addresses, " 10.7.0.53/") }, n.forum("exec -T resolver busybox ip -o -4 addr")...)
	readPosts := n.forum("exec -T queue busybox sh -c", "busybox cat /data/$(busybox hostname)")
	n.await(is("posts"), readPosts...)
	if past := get[satl.Availability](n, "/satl/v1/availability?service=forum_stopped"); len(past.Services) != 1 {
		n.t.Errorf("the availability of the stopped service is %+v", past)
	}

	if running := n.script("ps -q -f name=forum-copied-1 -f name=forum-stopped-1"); running != "" {
		n.t.Errorf("stopped containers run: %s", running)
	}
	n.await(is("forum-copied-1"), "start", "forum-copied-1")
	n.script("exec forum-copied-1 busybox cat /own")
	n.satl(n.forum("start stopped")...)

	volume := n.script("volume ls -q -f label=com.docker.stack.namespace=forum")
	n.script("volume export -o queue.tar " + volume)
	n.satl(n.forum("down -v")...)
	n.script("volume import --label com.docker.stack.namespace=forum " + volume + " queue.tar")
	n.satl(n.forum("up queue")...)
	n.await(is("posts"), readPosts...)
}
