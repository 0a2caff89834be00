// SPDX-License-Identifier: BSD-2-Clause

package rebrand

import "testing"

func TestRebrandError(t *testing.T) {
	for in, want := range map[string]string{
		"docker: no such image\n\nRun 'docker run --help' for more information":                       "satl: no such image\n\nRun 'satl run --help' for more information",
		`this node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect`: `this node is not a swarm manager. Use "satl swarm init" or "satl swarm join" to connect`,
		"Cannot connect to the Docker daemon at unix:///s. Is the docker daemon running?":             "Cannot connect to satld at unix:///s. Is it running?",
		"permission denied while trying to connect to the Docker daemon socket at unix:///s":          "permission denied while trying to connect to satld's socket at unix:///s\nRun satl as root, or as a member of the group that satld's --socket-group names.",
		"pull docker.io/library/docker: not found":                                                    "pull docker.io/library/docker: not found",
	} {
		if got := Error(in); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
