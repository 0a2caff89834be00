// SPDX-License-Identifier: BSD-2-Clause

package zfslayout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/internal/host/command"
	"satld/internal/host/mounttable"
	"satld/test/fakefreebsd"
	"satld/test/nettest"
	"satld/test/testutil"
)

// host is a simulated FreeBSD host with its root on ZFS.
type host struct {
	*testing.T
	dir, root string
}

func newHost(t *testing.T) *host {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: mounting requires root")
	}
	dir := filepath.Join(t.TempDir(), "satl")
	fake := fakefreebsd.Install(t)
	fake.Use(t)
	fake.BootFromZFS()
	return &host{T: t, dir: dir}
}

func (h *host) find() Dir {
	h.Helper()
	d, err := Find(h.Context(), h.dir, h.root, slog.New(slog.DiscardHandler))
	nettest.Must(h, err)
	return d
}

// sh runs a script, in which $0 is the state directory.
func (h *host) sh(script string) string {
	h.Helper()
	out, err := command.Run(h.Context(), command.Command{Argv: []string{"sh", "-ec", script, h.dir}, Timeout: time.Minute})
	nettest.Must(h, err)
	return strings.TrimSpace(out)
}

func (h *host) wantDataset(name string) {
	h.Helper()
	if d := h.find(); d.Dataset() != name || !d.HasOwnDataset() || d.InBootEnvironment() {
		h.Fatalf("the directory is on %+v, want %s", d.holder, name)
	}
}

func TestRoot(t *testing.T) {
	for _, c := range []struct{ system, holder, want string }{
		{"zroot/ROOT/default", "zroot/ROOT/default", "zroot/satl"},
		{"zroot/ROOT/default", "zroot/ROOT/default/var", "zroot/satl"},
		{"tank/crypt/ROOT/14", "tank/crypt/ROOT/14", "tank/crypt/satl"},
		{"tank/root", "tank/root", "tank/satl"},
		{"tank", "tank", "tank/satl"},
		{"zroot/ROOT/default", "zroot/var/db", "zroot/var/db/satl"},
		{"/dev/gpt/rootfs", "tank/var", "tank/var/satl"},
	} {
		d := Dir{system: mounttable.Mount{From: c.system}, holder: mounttable.Mount{From: c.holder, Type: "zfs"}}
		if got := d.root(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestProvide(t *testing.T) {
	for name, c := range map[string]struct{ before, root, want string }{
		"new":                   {"true", "", "zroot/satl"},
		"without a mount point": {"zfs create -o mountpoint=none zroot/jails", "zroot/jails", "zroot/jails/state"},
		"name taken":            {"zfs create -o mountpoint=none zroot/satl", "", "zroot/satl/state"},
		"not mounted":           {`zfs create -o canmount=noauto -o mountpoint="$0" zroot/satl`, "", "zroot/satl"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.root = c.root
			h.sh(c.before)
			nettest.Must(t, h.find().Provide(t.Context()))
			h.wantDataset(c.want)
		})
	}
}

// A move is interrupted at each command in turn. Then the machine boots, and the move is repeated or finished.
func TestInterruptedMove(t *testing.T) {
	testutil.Slow(t, "runs hundreds of commands")
	errKilled := errors.New("killed")
	for step, interrupted := 0, true; interrupted; step++ {
		interrupted = false
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			h := newHost(t)
			h.root = "zroot/satl"
			h.sh(`zfs create zroot/satl; zfs create zroot/satl/volumes; zfs create -o mountpoint="$0/volumes/db/_data" zroot/satl/volumes/db
				cd "$0"; echo rows >volumes/db/_data/table; echo services >store; touch deleted`)
			d, left := h.find(), step
			d.sets.Run = func(ctx context.Context, c command.Command) (string, error) {
				if left--; left < 0 {
					return "", errKilled
				}
				return command.Run(ctx, c)
			}
			err := d.Move(t.Context())
			if interrupted = errors.Is(err, errKilled); !interrupted {
				nettest.Must(t, err)
			}
			h.sh("zfs mount zroot/satl/state || true; zfs mount zroot/satl/volumes/db || true")
			d = h.find()
			empty, err := d.Empty()
			nettest.Must(t, err)
			want := "deleted store volumes services rows"
			if empty {
				nettest.Must(t, d.Provide(t.Context()))
			} else if !d.HasOwnDataset() { // satld goes on with the original
				want = "store volumes services more rows"
				h.sh(`cd "$0"; rm deleted; echo more >>store`)
				nettest.Must(t, d.Move(t.Context()))
			}
			h.wantDataset("zroot/satl/state")
			if got := h.sh(`zfs mount zroot/satl/volumes/db || true; cd "$0"; echo * $(cat store volumes/db/_data/table)`); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestMoveRefuses(t *testing.T) {
	for want, before := range map[string]string{
		"rename or delete it":     `mkdir "$0.moved"`,
		"unmount it for the move": `zfs create -o mountpoint="$0/volumes" zroot/fast`,
		"has other files":         `zfs create -o canmount=noauto -o mountpoint="$0" zroot/satl`,
	} {
		t.Run(want, func(t *testing.T) {
			h := newHost(t)
			h.sh(`mkdir "$0"; touch "$0/store"; ` + before)
			if err := h.find().Move(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
			h.sh(`test -f "$0/store"`)
		})
	}
}

func TestUncover(t *testing.T) {
	h := newHost(t)
	nettest.Must(t, h.find().Provide(t.Context()))
	h.sh(`touch "$0/lock"; zfs snapshot zroot/satl@sent; zfs send -p zroot/satl@sent >"$0.stream"; zfs receive -u zroot/backup@sent <"$0.stream"
		zfs mount zroot/backup; zfs create -o mountpoint="$0/volumes/db/_data" zroot/satl/db`)
	nettest.Must(t, h.find().Uncover(t.Context()))
	h.wantDataset("zroot/satl")

	h.sh("zfs mount zroot/backup")
	later := time.Now().Add(time.Hour)
	nettest.Must(t, os.Chtimes(filepath.Join(h.dir, "lock"), later, later))
	if err := h.find().Uncover(t.Context()); err == nil || !strings.Contains(err.Error(), "in place of zroot/satl") {
		t.Errorf("a backup on which a daemon has run: %v", err)
	}

	h.sh("zfs unmount zroot/backup; zfs unmount zroot/satl; zfs mount zroot/backup; zfs mount zroot/satl")
	nettest.Must(t, h.find().Uncover(t.Context()))
	h.wantDataset("zroot/satl")
}

func TestProvideAfterLossOfCopy(t *testing.T) {
	h := newHost(t)
	h.sh(`mkdir "$0.moved"`)
	if err := h.find().Provide(t.Context()); err == nil || !strings.Contains(err.Error(), "was moved") || h.find().HasOwnDataset() {
		t.Errorf("got %v, and the directory is on %s", err, h.find().Dataset())
	}
}
