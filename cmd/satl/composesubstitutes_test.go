// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"regexp"
	"strings"
	"testing"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

// dockerComposeCommands are those of Docker Compose 2.40, with its hidden one and its alias.
const dockerComposeCommands = `alpha attach bridge build commit config convert cp create down events exec export images kill logs ls pause port ps
	publish pull push restart rm run scale start stats stop top unpause up version volumes wait watch`

func TestEachCommandOfDockerComposeExistsOrNamesOurs(t *testing.T) {
	t.Parallel()
	d, root := daemontest.Start(t, nil), tree(t)
	advised := regexp.MustCompile(`'satl ([a-z][a-z ]*[a-z])(?: --([a-z-]+))?`)
	for name := range strings.FieldsSeq(dockerComposeCommands) {
		cmd := cmdtree.Find(root, "compose "+name)
		if cmd == nil {
			t.Errorf("satl compose lacks %s", name)
			continue
		}
		if !cmd.Hidden {
			continue
		}
		_, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "compose", "-p", "shop", name, "--any-flag", "web")
		ours := advised.FindAllStringSubmatch(stderr, -1)
		if code != 1 || len(ours) == 0 {
			t.Errorf("compose %s exits with %d: %s", name, code, stderr)
		}
		for _, match := range ours {
			other := cmdtree.Find(root, match[1])
			if other == nil || other.Hidden || match[2] != "" && other.Flag(match[2]) == nil {
				t.Errorf("compose %s advises %s', which does not exist", name, match[0])
			}
		}
	}
}
