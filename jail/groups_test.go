// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// As in Docker, the primary group is also a supplementary one, so that a process cannot
// drop it by running a set-gid program (CVE-2022-36109).
func TestSupplementaryGroups(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"passwd": "root:x:0:0::/root:/bin/sh\nweb:x:1000:1000::/home/web:/bin/sh\n",
		"group":  "root:x:0:\nwheel:x:10:root\nweb:x:1000:\nlogs:x:44:web\nextra:x:45:\n",
	} {
		if err := os.MkdirAll(filepath.Join(root, "etc"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "etc", name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		user  string
		added []string
		want  []uint32
	}{
		{"", nil, []uint32{0, 10}},
		{"root", nil, []uint32{0, 10}},
		{"web", nil, []uint32{1000, 44}},
		{"1000", nil, []uint32{1000, 44}},
		{"1000:1000", nil, []uint32{1000}},
		{"web:extra", nil, []uint32{45}},
		{"4242", nil, []uint32{0}}, // not in /etc/passwd
		{"4242:4243", nil, []uint32{4243}},
		{"web", []string{"extra"}, []uint32{1000, 44, 45}},
		{"1000:1000", []string{"777"}, []uint32{1000, 777}},
	} {
		who, err := lookupUser(root, c.user, c.added)
		if err != nil || !slices.Equal(who.Groups, c.want) || who.GID != c.want[0] {
			t.Errorf("user %q with groups %q: %+v, %v, want groups %v", c.user, c.added, who, err, c.want)
		}
	}
}

// The first process, a probe and an exec have the same groups. An exec as another user
// has that user's groups, and those added for the container.
func TestGroupsOfContainer(t *testing.T) {
	n := newNode(t)
	s := n.spec(noReaper)
	s.User, s.Groups = "web", []string{"extra"}
	n.start(s)
	config, err := n.dir.Bundle(s.ID)
	if err != nil || !slices.Equal(config.Process.User.AdditionalGids, []uint32{1000, 44, 45}) {
		t.Errorf("the bundle has %v, %v", config.Process.User, err)
	}
	const web, root = "44 45 1000", "0 45"
	sorted := func(out string) string {
		gids := strings.Fields(strings.TrimPrefix(out, "Groups:"))
		slices.SortFunc(gids, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }) // by number
		return strings.Join(slices.Compact(gids), " ")
	}
	if _, out, _, err := n.probe(s.ID, patience, "sh", "-c", showGroups); err != nil || sorted(out) != web {
		t.Errorf("a probe has groups %q, %v, want %s", out, err, web)
	}
	for user, want := range map[string]string{"": web, "0": root} {
		var out bytes.Buffer
		p, err := n.Exec(context.Background(), s.ID, ExecSpec{Args: []string{"sh", "-c", showGroups}, User: user, Stdout: &out})
		if err != nil {
			t.Fatal(err)
		}
		if code, err := p.Wait(); code != 0 || err != nil || sorted(out.String()) != want {
			t.Errorf("an exec as %q has groups %q, %d, %v, want %s", user, out.String(), code, err, want)
		}
	}
}
