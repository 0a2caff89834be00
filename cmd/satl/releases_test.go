// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// hasLine reports whether a line such as "satl volume ls -f --filter VALUE" describes a command
// or a flag below root.
func hasLine(root *cobra.Command, line string) bool {
	path, _, _ := strings.Cut(line, " -")
	c := root
	if path != root.Name() {
		c = cmdtree.Find(root, strings.TrimPrefix(path, root.Name()))
	}
	if c == nil || path == line {
		return c != nil
	}
	flags, takesValue := strings.CutSuffix(strings.TrimPrefix(line, path), " VALUE")
	short, long, _ := strings.Cut(flags, " --")
	f := c.Flag(long)
	return f != nil && takesValue == (f.NoOptDefVal == "") && (short == "" || short == " -"+f.Shorthand)
}

// satl has the commands, aliases and flags of all releases. Package test/compat records them.
func TestReleasedCommands(t *testing.T) {
	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	root, _ := newRoot(docker)
	for _, line := range []string{"satl volume none", "satl volume ls --none", "satl volume ls -x --quiet", "satl volume ls --quiet VALUE"} {
		if hasLine(root, line) {
			t.Errorf("the comparison cannot fail: it finds %q", line)
		}
	}
	lists, err := filepath.Glob("../../test/compat/testdata/*/satl.txt")
	if err != nil || len(lists) == 0 {
		t.Fatalf("no lists of releases: %v", err)
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); !strings.HasPrefix(line, "#") && !hasLine(root, line) {
				t.Errorf("release %s has, and this tree lacks: %s", filepath.Base(filepath.Dir(list)), line)
			}
		}
	}
}
