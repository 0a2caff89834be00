// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
)

func TestHelpGroupsServiceFlags(t *testing.T) {
	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	root, _ := newRoot(docker)
	entry := regexp.MustCompile(`(?m)^  (?:-\w,|   ) --([\w-]+)`)
	used := map[string]bool{}
	for _, path := range []string{"service create", "service update", "health explain", "health try"} {
		c := cmdtree.Find(root, path)
		help := c.UsageString()
		listed := map[string]int{}
		for _, m := range entry.FindAllStringSubmatch(help, -1) {
			listed[m[1]]++
		}
		if before, _, _ := strings.Cut(help, "\n\nHealth:\n"); entry.MatchString(before) {
			t.Errorf("the flags of %s do not begin with the usual ones:\n%s", path, help)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			used[nameInGroups(f.Name)] = true
			if !f.Hidden && listed[f.Name] != 1 {
				t.Errorf("the help of %s lists --%s %d times", path, f.Name, listed[f.Name])
			}
			if strings.HasPrefix(f.Name, "health-") && nameInGroups(f.Name) == "" {
				t.Errorf("--%s is not in serviceFlagGroups", f.Name)
			}
		})
	}
	for _, group := range serviceFlagGroups {
		for name := range strings.FieldsSeq(group.flags) {
			if !used[name] {
				t.Errorf("the group %q names %s, which matches no flag", group.heading, name)
			}
		}
	}
}
