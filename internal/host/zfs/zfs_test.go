// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/internal/host/mounttable"
)

// TestParse parses a list with every kind of line.
func TestParse(t *testing.T) {
	list, err := os.ReadFile("../../../testdata/freebsd/zfs-list.txt")
	if err != nil {
		t.Fatal(err)
	}
	got, err := parse(string(list))
	if err != nil {
		t.Fatal(err)
	}
	want := []Dataset{
		{Name: "zroot/satl/layers", Used: 311296, State: "/var/db/satl"},
		{Name: "zroot/satl/layers/aaaa1111", Used: 102400, State: "/var/db/satl"},
		{Name: "zroot/satl/layers/aaaa1111@final", State: "/var/db/satl"},
		{Name: "zroot/satl/layers/bbbb2222", Origin: "zroot/satl/layers/aaaa1111@final", Mounted: true, Used: 69632, State: "/var/db/satl"},
		{Name: "zroot/usr"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	for _, bad := range []string{"\n", "a\tb\n", "a\t-\tno\t1K\t-\n", "a\t-\tno\t1\t-\t-\n"} {
		if got, err := parse(bad); err == nil {
			t.Errorf("%q is read as %+v", bad, got)
		}
	}
}

func TestCheckRoot(t *testing.T) {
	for name, ok := range map[string]bool{
		"zroot": true, "zroot/satl": true, "zroot/a.b_c:d-e/f": true, strings.Repeat("a", 100): true,
		"": false, "/zroot": false, "zroot/": false, "zroot//a": false, "zroot/satl@x": false, "-r": false, "zroot/a b": false,
		"off,": false, strings.Repeat("a", 101): false,
	} {
		if err := CheckRoot(name); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// TestAdvice checks that errors of a whole pool say what to do. The texts are those of libzfs_util.c.
func TestAdvice(t *testing.T) {
	for stderr, want := range map[string]string{
		"cannot create 'tank/satl/volumes/a': pool is read-only":             "import it again without readonly=on",
		"cannot create 'tank/satl/volumes/a': out of space":                  "add a disk",
		"cannot open 'tank/satl/volumes/a': pool I/O is currently suspended": "zpool clear",
		"cannot create 'tank/satl/volumes/a': dataset already exists":        "already exists",
	} {
		d := Datasets{Run: func(_ context.Context, c command.Command) (string, error) {
			return "", &command.Error{Command: c, Status: 1, Stderr: stderr, Err: errors.New("exit status 1")}
		}}
		if _, err := d.Call(t.Context(), "create", "tank/satl/volumes/a"); err == nil || !strings.Contains(err.Error(), stderr) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v", stderr, err)
		}
	}
}

func TestBusy(t *testing.T) {
	for stderr, want := range map[string]bool{
		"cannot destroy snapshot tank/a@s: dataset is busy":                                              true,
		"cannot destroy snapshot tank/a@s: it's being held. Run 'zfs holds -r tank/a@s' to see holders.": true,
		"cannot unmount '/a': pool or dataset is busy":                                                   true,
		"cannot destroy 'tank/a': permission denied":                                                     false,
	} {
		err := Busy("tank/a", &command.Error{Status: 1, Stderr: stderr, Err: errors.New("exit status 1")})
		if got := errors.As(err, new(*mounttable.BusyError)); got != want {
			t.Errorf("%q: busy is %v", stderr, got)
		}
	}
}

// FuzzList checks that a list is read without loss, and that no list makes Destroy change another dataset or one
// of another owner.
func FuzzList(f *testing.F) {
	const name = "tank/satl/layers/a"
	for _, seed := range []string{
		"", "\n", name + "\t-\tyes\t1\t/state\n", name + "\t-\tno\t1\t/other\n", "tank\t-\tyes\t1\t/state\n",
		name + "\ttank/b@c\tno\t1\t/state\n" + name + "@final\t-\t-\t0\t/state\n" + name + "/below\t-\tno\t1\t/state\n",
		name + "\t-\tno\t1\t/state\n" + name + "@final\t-\t-\t0\t-\n",
	} {
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text string, deferred bool) {
		all, parseErr := parse(text)
		var again strings.Builder
		for _, d := range all {
			fmt.Fprintf(&again, "%s\t%s\t%s\t%d\t%s\n", d.Name, cmp.Or(d.Origin, "-"), map[bool]string{true: "yes", false: "no"}[d.Mounted], d.Used, cmp.Or(d.State, "-"))
		}
		if second, err := parse(again.String()); err != nil || !slices.Equal(all, second) {
			t.Fatalf("%+v is read again as %+v, %v", all, second, err)
		}
		foreign := slices.ContainsFunc(all, func(d Dataset) bool {
			return d.Name == name && d.State != "/state" || d.Name != name && !strings.HasPrefix(d.Name, name+"@")
		})
		sets := Datasets{Root: "tank/satl", Parts: []string{"layers"}, State: "/state", Run: func(_ context.Context, c command.Command) (string, error) {
			if slices.Contains(c.Argv, "snapshot,bookmark") {
				return "", nil
			}
			if c.Argv[1] == "list" {
				return text, nil
			}
			if target, _, _ := strings.Cut(c.Argv[len(c.Argv)-1], "@"); target != name || foreign || parseErr != nil {
				t.Fatalf("ran %q", c.Argv)
			}
			return "", nil
		}}
		if err := sets.Destroy(t.Context(), name, deferred); err == nil && (foreign || parseErr != nil) {
			t.Fatal("no error")
		}
		if values, err := sets.Get(t.Context(), name, "used", "quota"); err == nil && len(values) != 2 {
			t.Fatalf("got %q for two properties", values)
		}
	})
}
