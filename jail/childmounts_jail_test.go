// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost || fakefreebsd

package jail

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/internal/host/command"
)

// hostScript runs a script in a directory of the host.
func hostScript(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := command.Run(context.Background(), command.Command{Argv: []string{"sh", "-ec", `cd "$0"; ` + script, dir}, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(out), " ")
}

// newTank returns a directory with the file systems photos, photos/raw, and db, which hides a file.
func newTank(t *testing.T) string {
	t.Helper()
	tank := t.TempDir()
	hostScript(t, tank, `mkdir db; echo rows >db/f
		for d in db photos photos/raw; do mkdir -p $d; mount -t tmpfs tmpfs "$0/$d"; done
		echo jpeg >photos/f; echo raw >photos/raw/f`)
	t.Cleanup(func() {
		got := hostScript(t, tank, `cat photos/f photos/raw/f; for d in photos/raw photos db; do umount "$0/$d"; done; cat db/f; ls photos`)
		if got != "jpeg raw rows" {
			t.Errorf("the host is left with %q", got)
		}
	})
	return tank
}

func TestJailBindMountsAreRecursive(t *testing.T) {
	n := newNode(t)
	tank := newTank(t)
	const script = `cd /tank; cat db/f photos/f photos/raw/f; touch photos/raw/new && echo wrote`
	for name, c := range map[string]struct {
		change func(*Spec)
		want   string
	}{
		"plain":          {func(*Spec) {}, "rows jpeg raw wrote"},
		"read-only root": {func(s *Spec) { s.ReadOnly = true }, "rows jpeg raw wrote"},
		"read-only":      {func(s *Spec) { s.Mounts[0].ReadOnly = true }, "rows jpeg raw"},
		"writable below": {func(s *Spec) { s.Mounts[0].ReadOnly, s.Mounts[0].WritableBelow = true, true }, "rows jpeg raw wrote"},
		"not recursive":  {func(s *Spec) { s.Mounts[0].Options = []string{"bind"} }, "rows"},
		"masked":         {func(s *Spec) { s.Mounts = append(s.Mounts, Mount{Type: "tmpfs", Target: "/tank/photos"}) }, "rows"},
		"child is named too": {func(s *Spec) {
			s.Mounts = append(s.Mounts, Mount{Type: "bind", Source: tank + "/photos", Target: "/tank/photos", ReadOnly: true})
		}, "rows jpeg raw"},
	} {
		s := n.spec(script)
		s.Mounts = []Mount{{Type: "bind", Source: tank, Target: "/tank"}}
		c.change(&s)
		n.start(s)
		out, _ := n.output(s.ID)
		n.remove(s.ID)
		n.gone(s.ID)
		arrived := os.Remove(filepath.Join(tank, "photos/raw/new")) == nil
		if got := strings.Join(strings.Fields(out), " "); got != c.want || arrived != strings.HasSuffix(c.want, "wrote") {
			t.Errorf("%s: got %q, want %q; the host got the new file: %v", name, got, c.want, arrived)
		}
	}
}

// ocijail keeps a read-only root, and so all mounts, in a directory that it deletes.
func TestJailFailedCreationKeepsHostFiles(t *testing.T) {
	n := newNode(t)
	tank := newTank(t)
	for name, change := range map[string]func(*Spec){
		"no program": func(s *Spec) { s.Args = []string{"/missing"} },
		"no source": func(s *Spec) {
			s.Mounts = append(s.Mounts, Mount{Type: "bind", Source: tank + "/missing", Target: "/x"})
		},
	} {
		s := n.spec("true")
		s.ReadOnly, s.Mounts = true, []Mount{{Type: "bind", Source: tank, Target: "/tank"}}
		change(&s)
		for range 2 {
			if _, err := n.Create(t.Context(), s); err == nil {
				t.Fatalf("%s: it was created", name)
			}
			n.gone(s.ID)
		}
	}
}
