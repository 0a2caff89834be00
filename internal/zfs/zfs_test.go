// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"satld/internal/command"
)

// TestParse parses a list with every kind of line.
func TestParse(t *testing.T) {
	list, err := os.ReadFile("../../testdata/freebsd/zfs-list.txt")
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
		if got := errors.As(err, new(*BusyError)); got != want {
			t.Errorf("%q: busy is %v", stderr, got)
		}
	}
}
