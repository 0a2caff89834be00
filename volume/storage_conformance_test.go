// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/command"
)

// conformance tests that a storage keeps the contract of the interface. All storages take the same
// steps.
type conformance struct {
	dir  string                           // where the volumes are created
	open func(run command.Runner) storage // returns the storage
	run  command.Runner                   // nil: command.Run
	// losesNewer means that a rollback deletes the newer snapshots.
	losesNewer bool
	// beside lists what may be in a volume's directory besides the data.
	beside []string

	*testing.T
	have map[string]string // what each volume should have, as state returns it
}

// conformanceStep is one call of a storage. It is made several times: killed before and after each
// of its commands, then completed, then repeated.
type conformanceStep struct {
	name string
	do   func(ctx context.Context, s storage) error
	want map[string]string // the volumes that it changes, as state returns them
	// partly means that a killed call leaves data that is neither the old nor the new.
	partly bool
}

func (c *conformance) path(volume string) string { return filepath.Join(c.dir, volume, dataName) }

func (c *conformance) test(t *testing.T) {
	c.T, c.have = t, make(map[string]string)
	if c.run == nil {
		c.run = command.Run
	}
	for _, v := range []string{"db", "copy", "moved"} {
		try(t, os.Mkdir(filepath.Join(c.dir, v), 0o700))
	}
	db, moved := c.path("db"), c.path("moved")
	write := func(volume, text string) func(context.Context, storage) error {
		return func(context.Context, storage) error {
			return os.WriteFile(filepath.Join(c.path(volume), "file"), []byte(text), 0o600)
		}
	}
	snapshot := func(name string) func(context.Context, storage) error {
		return func(ctx context.Context, s storage) error { return s.snapshot(ctx, db, name, c.freeze) }
	}
	second := " second=two"
	if c.losesNewer {
		second = ""
	}
	c.steps([]conformanceStep{
		{name: "create", do: func(ctx context.Context, s storage) error {
			return errors.Join(s.create(ctx, db), s.configure(ctx, db, properties{}))
		}, want: map[string]string{"db": "none"}},
		{name: "write what does not change", do: func(context.Context, storage) error {
			return os.WriteFile(filepath.Join(db, "large"), make([]byte, 100000), 0o600)
		}, want: map[string]string{"db": "none"}},
		{name: "write", do: write("db", "one"), want: map[string]string{"db": "one"}},
		{name: "first snapshot", do: snapshot("first"), want: map[string]string{"db": "one first=one"}},
		{name: "write", do: write("db", "two"), want: map[string]string{"db": "two first=one"}},
		{name: "second snapshot", do: snapshot("second"), want: map[string]string{"db": "two first=one second=two"}},
	})
	if c.losesNewer {
		if err := c.open(c.run).rollback(t.Context(), db, "first", []string{"second"}, false); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "second") {
			t.Errorf("rollback that loses a snapshot: %v", err)
		}
		c.check("refused rollback")
	}
	c.steps([]conformanceStep{
		{name: "rollback", do: func(ctx context.Context, s storage) error {
			return s.rollback(ctx, db, "first", []string{"second"}, c.losesNewer)
		}, want: map[string]string{"db": "one first=one" + second}},
		{name: "clone", do: func(ctx context.Context, s storage) error {
			return s.clone(ctx, db, "first", c.path("copy"))
		}, want: map[string]string{"copy": "one"}},
		{name: "write to the clone", do: write("copy", "three"), want: map[string]string{"copy": "three"}},
		{name: "remove a snapshot", do: func(ctx context.Context, s storage) error {
			return s.removeSnapshot(ctx, db, "second")
		}, want: map[string]string{"db": "one first=one"}},
	})

	if full, ok := c.stream("first", ""); ok {
		c.cut(full)
		c.steps([]conformanceStep{
			{name: "receive", do: func(ctx context.Context, s storage) error {
				return s.receive(ctx, moved, bytes.NewReader(full))
			}, want: map[string]string{"moved": "one first=one"}},
			{name: "write", do: write("db", "four"), want: map[string]string{"db": "four first=one"}},
			{name: "third snapshot", do: snapshot("third"), want: map[string]string{"db": "four first=one third=four"}},
		})
		changes, _ := c.stream("third", "first")
		if len(changes) > len(full)/2 {
			t.Errorf("the changes take %d bytes, everything %d", len(changes), len(full))
		}
		c.cut(changes)
		c.steps([]conformanceStep{{name: "receive changes", do: func(ctx context.Context, s storage) error {
			return s.receive(ctx, moved, bytes.NewReader(changes))
		}, want: map[string]string{"moved": "four first=one third=four"}}})
	}

	for _, v := range []string{"db", "copy", "moved"} { // the clone does not need its source
		c.steps([]conformanceStep{{name: "destroy " + v, partly: true, do: func(ctx context.Context, s storage) error {
			return s.destroy(ctx, c.path(v))
		}, want: map[string]string{v: ""}}})
		if left := names(t, filepath.Join(c.dir, v)); len(left) > 0 {
			t.Errorf("%s: left behind: %q", v, left)
		}
	}
}

// steps takes steps, one after the other.
func (c *conformance) steps(steps []conformanceStep) {
	c.Helper()
	for _, step := range steps {
		old := maps.Clone(c.have)
		maps.Copy(c.have, step.want)
		for moment := 0; c.killed(step, moment); moment++ {
			for v, want := range c.have {
				// Snapshots may be incomplete until the call is repeated.
				data := func(state string) string { data, _, _ := strings.Cut(state, " "); return data }
				if got := data(c.state(v)); !step.partly && got != data(want) && got != data(old[v]) {
					c.Errorf("%s, killed at moment %d: volume %s has %q, neither %q nor %q", step.name, moment, v, got, old[v], want)
				}
			}
		}
		c.check(step.name)
		if err := step.do(c.Context(), c.open(c.run)); err != nil {
			c.Errorf("repeated %s: %v", step.name, err)
		}
		c.check("repeated " + step.name)
	}
}

// killed takes a step and stops it before or after one of its commands, as if the daemon had been
// killed. It reports whether the step was stopped: otherwise it is complete.
func (c *conformance) killed(step conformanceStep, moment int) (stopped bool) {
	c.Helper()
	pass := func() {
		if moment--; moment < 0 {
			stopped = true
			panic("killed")
		}
	}
	s := c.open(func(ctx context.Context, cmd command.Command) (string, error) {
		pass()
		defer pass()
		return c.run(ctx, cmd)
	})
	defer func() {
		if why := recover(); why != nil && !stopped {
			panic(why)
		}
	}()
	if err := step.do(c.Context(), s); err != nil {
		c.Fatalf("%s: %v", step.name, err)
	}
	return stopped
}

// freeze fails the test if the storage never lets the processes continue.
func (c *conformance) freeze(context.Context) (func(), error) {
	resumed := false
	c.Cleanup(func() {
		if !resumed {
			c.Error("the processes were not resumed")
		}
	})
	return func() { resumed = true }, nil
}

// check compares all volumes with what they should have.
func (c *conformance) check(step string) {
	c.Helper()
	for v, want := range c.have {
		if got := c.state(v); got != want {
			c.Errorf("after %s, volume %s has %q, want %q", step, v, got, want)
		}
		for _, name := range names(c, filepath.Join(c.dir, v)) {
			if name != dataName && !slices.Contains(c.beside, name) {
				c.Errorf("after %s, volume %s has a directory %s", step, v, name)
			}
		}
	}
}

// state returns the content of a volume's file, and that of each snapshot: "two first=one". It is
// "" if the volume does not exist.
func (c *conformance) state(volume string) string {
	c.Helper()
	s, path := c.open(c.run), c.path(volume)
	read := func(dir string) string {
		if _, err := os.Stat(filepath.Join(dir, "file")); errors.Is(err, fs.ErrNotExist) {
			return "none"
		}
		return content(dir, "file")
	}
	if err := s.mount(c.Context(), path); errdefs.IsFailedPrecondition(err) {
		return ""
	} else if err != nil {
		c.Fatal(err)
	}
	text := read(path)
	list, err := s.snapshots(c.Context(), path)
	if err != nil {
		c.Fatal(err)
	}
	slices.Sort(list)
	for _, name := range list {
		dir, release, err := s.open(c.Context(), path, name)
		if err != nil {
			c.Fatal(err)
		}
		text += fmt.Sprintf(" %s=%s", name, read(dir))
		try(c.T, release())
	}
	return text
}

// stream returns what the storage sends of a snapshot, and false if it has no format of its own.
func (c *conformance) stream(name, base string) ([]byte, bool) {
	c.Helper()
	var b bytes.Buffer
	err := c.open(c.run).send(c.Context(), c.path("db"), name, base, &b)
	if errdefs.IsNotImplemented(err) && b.Len() == 0 {
		return nil, false
	}
	if err != nil {
		c.Fatal(err)
	}
	return b.Bytes(), true
}

// cut has the storage receive parts of a stream. They change nothing.
func (c *conformance) cut(stream []byte) {
	c.Helper()
	for _, n := range []int{0, 1, len(stream) / 3, len(stream) - 10, len(stream) - 1} {
		if err := c.open(c.run).receive(c.Context(), c.path("moved"), bytes.NewReader(stream[:n])); err == nil {
			c.Errorf("received %d of %d bytes without an error", n, len(stream))
		}
		c.check(fmt.Sprintf("receiving %d of %d bytes", n, len(stream)))
	}
}
