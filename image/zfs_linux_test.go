// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/zfs"
	"satld/test/fakefreebsd/toolkernel"
)

// openPool opens a store whose container roots are clones in the pool.
func openPool(t testing.TB, p *zfsPool, state string) *Store {
	t.Helper()
	c := p.config()
	c.StateDir = state
	return open(t, c)
}

// datasets returns the datasets below the root's layers or containers.
func (p *zfsPool) datasets(part string) (names []string) {
	for _, name := range p.all() {
		if last, ok := strings.CutPrefix(name, "tank/satl/"+part+"/"); ok {
			names = append(names, last)
		}
	}
	return names
}

// TestZFSCommands checks the commands of a container's whole life.
func TestZFSCommands(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	img := load(t, s, twoLayers(t))
	p.calls = append(p.calls, "# start")
	root := mount(t, s, img.ID, "c1")
	checkRoot(t, root)
	p.calls = append(p.calls, "# stop, start again")
	if err := s.Unmount(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	mount(t, s, img.ID, "c1")
	p.calls = append(p.calls, "# another of the same image")
	mount(t, s, img.ID, "c2")
	p.calls = append(p.calls, "# remove both, and the image")
	if err := errors.Join(s.Release(t.Context(), "c1"), s.Release(t.Context(), "c2")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
		t.Fatal(err)
	}
	for i, chain := range chainsOf(s.layers.trees([]string{digestOf(baseLayer(t)), digestOf(topLayer(t))})) {
		names := strings.NewReplacer(filepath.Dir(s.images.dir), "STATE", chain, fmt.Sprintf("CHAIN%d", i), "chain-"+chain[:16], fmt.Sprintf("chain-%d", i))
		for j := range p.calls {
			p.calls[j] = names.Replace(p.calls[j])
		}
	}
	golden(t, "testdata/zfs/commands.golden", strings.Join(p.calls, "\n")+"\n")
	if left := append(p.datasets(layersSet), p.datasets(zfs.Containers)...); len(left) > 0 {
		t.Errorf("datasets are left: %v", left)
	}
}

// golden compares got with a file, or rewrites the file with -update.
func golden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		write(t, got, path)
	}
	if want := content(t, path); got != want {
		t.Errorf("%s differs:\n%s", path, got)
	}
}

// TestZFSFound checks that the dataset mounted at the state directory is found.
func TestZFSFound(t *testing.T) {
	for name, tc := range map[string]struct {
		zfsRoot string
		table   string // STATE stands for the state directory
		kind    string
	}{
		"dataset at the directory": {table: "tank/satl\t\tSTATE zfs\trw\t0 0\n", kind: "zfs"},
		"dataset above":            {table: "tank\t\tPARENT zfs\trw\t0 0\n", kind: "copy"},
		"dataset below":            {table: "tank/satl\t\tSTATE/images zfs\trw\t0 0\n", kind: "copy"},
		"covered":                  {table: "tank/satl\t\tSTATE zfs\trw\t0 0\n/dev/md0\t\tSTATE ufs\trw\t0 0\n", kind: "copy"},
		"off":                      {zfsRoot: "off", table: "tank/satl\t\tSTATE zfs\trw\t0 0\n", kind: "copy"},
		"named":                    {zfsRoot: "tank/satl", kind: "zfs"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t)
			state := t.TempDir()
			table := strings.NewReplacer("STATE", state, "PARENT", filepath.Dir(state)).Replace(tc.table)
			defer func(k bsdsys.Kernel) { bsdsys.Host = k }(bsdsys.Host)
			bsdsys.Host = toolkernel.New(func(context.Context, command.Command) (string, error) { return table, nil })
			s := open(t, Config{StateDir: state, ZFSRoot: tc.zfsRoot, tools: p.run})
			if got := s.containers.maker.kind(); got != tc.kind {
				t.Errorf("roots are of kind %s, want %s", got, tc.kind)
			}
		})
	}
}

// TestZFSRefuses checks that foreign and missing datasets are refused.
func TestZFSRefuses(t *testing.T) {
	p := newPool(t)
	refuses := func(what, root, text string) {
		t.Helper()
		c := p.config()
		c.StateDir, c.ZFSRoot = t.TempDir(), root
		s, err := Open(c)
		if err == nil {
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %q", what, err, text)
		}
	}
	refuses("no such dataset", "tank/none", "zfs create -o mountpoint=none tank/none")
	refuses("no name", "tank/satl@x", "not a dataset name")
	refuses("option", "-r", "not a dataset name")
	refuses("long", "tank/"+strings.Repeat("a", 100), "not a dataset name")
	openPool(t, p, "")
	refuses("another daemon's", "tank/satl", "belongs to the state directory")
	for _, name := range []string{"tank/other", "tank/other/containers"} {
		if _, err := p.run(t.Context(), command.New("zfs", "create", name)); err != nil {
			t.Fatal(err)
		}
	}
	refuses("the operator's", "tank/other", "no property satl:state")
	broken := func(_ context.Context, c command.Command) (string, error) {
		return "", &command.Error{Command: c, Status: -1, Err: os.ErrNotExist}
	}
	if _, err := Open(Config{StateDir: t.TempDir(), ZFSRoot: "tank/satl", tools: broken}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without zfs(8): %v", err)
	}
}

// TestDatasetsStayBelowRoot checks that no command touches anything but our own
// layers and containers.
func TestDatasetsStayBelowRoot(t *testing.T) {
	d := newDatasets("tank/satl", "/state", func(_ context.Context, c command.Command) (string, error) {
		t.Errorf("%q was run", c.Argv)
		return "", nil
	})
	for _, name := range []string{"", "tank", "tank/satl", "tank/satl/", "tank/satl/layers", "tank/satl/layers/", "tank/satl/layersx/a",
		"tank/satl/layers/a/b", "tank/satl/layers/a@final", "tank/satl/containers/../a", "tank/satl/volumes/a", "tank/satlx/layers/a",
		"other/satl/layers/a", "tank/satl/containers/-r", "tank/satl/containers/a b", "tank/satl/containers/a,b"} {
		for what, err := range map[string]error{
			"destroy":  d.destroy(t.Context(), name),
			"create":   d.create(t.Context(), name, "", "/x"),
			"snapshot": d.snapshot(t.Context(), name),
		} {
			if !errdefs.IsInvalidArgument(err) {
				t.Errorf("%s %q: %v, want it refused", what, name, err)
			}
		}
	}
}

// TestZFSBusyRoot checks what happens while a root is in use, for example by a
// dying jail.
func TestZFSBusyRoot(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "c")
	write(t, "kept", root, "kept")
	held, err := os.Open(filepath.Join(root, "etc/motd"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	for what, f := range map[string]func() error{
		"unmount": func() error { return s.Unmount(t.Context(), "c") },
		"release": func() error { return s.Release(t.Context(), "c") },
		"sweep":   func() error { return s.Sweep(t.Context(), nil) },
	} {
		if err := f(); !isBusy(err) || !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "tank/satl/containers/c is in use") {
			t.Errorf("%s: %v, want it busy", what, err)
		}
	}
	if got := content(t, root, "kept"); got != "kept" {
		t.Fatalf("kept is %q", got)
	}
	// The root is unmounted, but its dataset is still held.
	held.Close()
	if err := s.Unmount(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	holds := true
	p.fault = func(argv []string, done bool) error {
		if holds && !done && argv[1] == "destroy" {
			return &command.Error{Command: command.New(argv...), Err: errors.New("exit status 1"), Stderr: "cannot destroy 'tank/satl/containers/c': dataset is busy"}
		}
		return nil
	}
	if err := s.Release(t.Context(), "c"); !isBusy(err) {
		t.Errorf("release of a held dataset: %v, want it busy", err)
	}
	if _, ok := s.containers.get("c"); !ok {
		t.Error("the record was removed before the root")
	}
	holds = false
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Errorf("release after it was freed: %v", err)
	}
	checkMissing(t, s.containers.path("c"))
	checkTidy(t, s)
}

// TestZFSHeldBuildRoots checks that roots of builds which dying jails held are unmounted and deleted later.
func TestZFSHeldBuildRoots(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	b := s.BuildRoots()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var held []*os.File
	for _, id := range []string{"committed", "removed"} {
		ok(b.Create(id, nil))
		root, release, err := b.Mount(t.Context(), id)
		ok(err)
		write(t, "x", root, "file")
		f, err := os.Open(filepath.Join(root, "file"))
		ok(err)
		defer f.Close()
		held = append(held, f)
		ok(release())
	}
	if _, err := b.Commit(t.Context(), "committed"); err != nil {
		t.Fatal(err)
	}
	if err := b.Remove(t.Context(), "removed"); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("removing a root in use: %v", err)
	}
	for _, f := range held {
		if got := p.datasets("containers"); !slices.Contains(got, filepath.Base(filepath.Dir(filepath.Dir(f.Name())))) {
			t.Errorf("%s is in use, but the datasets are %q", f.Name(), got)
		}
		f.Close()
	}
	ok(b.UnmountHeld(t.Context()))
	if got := p.datasets("containers"); len(got) > 0 {
		t.Errorf("datasets left: %q", got)
	}
	if _, err := b.Layers("committed"); err != nil {
		t.Error(err)
	}
	checkMissing(t, s.builds.path("removed"))
}

// TestZFSSharedLayers checks that layers shared by images are stored once and
// removed with the last image that has them.
func TestZFSSharedLayers(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	other := tarOf(t, file{Name: "other", Body: "other"})
	web := load(t, s, twoLayers(t))
	web2 := load(t, s, saved(t, "web:2", v1.Config{}, baseLayer(t), other))
	if n := len(p.datasets(layersSet)); n != 0 {
		t.Errorf("%d datasets of layers before any container", n)
	}
	before := s.LayersSize()
	checkRoot(t, mount(t, s, web.ID, "a"))
	if got := content(t, mount(t, s, web2.ID, "b"), "other"); got != "other" {
		t.Errorf("other is %q", got)
	}
	if n := len(p.datasets(layersSet)); n != 3 {
		t.Errorf("%d datasets of layers, want 3: %v", n, p.datasets(layersSet))
	}
	if s.LayersSize() < before {
		t.Errorf("layers take %d bytes, fewer than the %d without datasets", s.LayersSize(), before)
	}
	write(t, string(make([]byte, 1000)), s.containers.path("a"), rootName, "new")
	if n, err := s.Usage(t.Context(), "a"); err != nil || n != 1000 {
		t.Errorf("usage %d %v, want 1000", n, err)
	}
	// A container's layers outlive its image.
	if _, _, err := s.Remove(t.Context(), "web:1", true); err != nil {
		t.Fatal(err)
	}
	checkRoot(t, filepath.Join(s.containers.path("a"), rootName))
	if err := s.Release(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if n := len(p.datasets(layersSet)); n != 3 { // only the name was removed, not the image
		t.Errorf("%d datasets of layers, want 3", n)
	}
	if _, _, err := s.Remove(t.Context(), web.ID, true); err != nil {
		t.Fatal(err)
	}
	if n := len(p.datasets(layersSet)); n != 2 {
		t.Errorf("%d datasets of layers, want 2", n)
	}
	if err := s.Release(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:2", false); err != nil {
		t.Fatal(err)
	}
	if left := append(p.datasets(layersSet), p.datasets(zfs.Containers)...); len(left) > 0 {
		t.Errorf("datasets are left: %v", left)
	}
	checkTidy(t, s)
}

// TestZFSForeignDatasets checks datasets that others made inside ours. Snapshots,
// as of a backup, are removed with their dataset. An operator's clones and
// child datasets are kept.
func TestZFSForeignDatasets(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	img := load(t, s, twoLayers(t))
	mount(t, s, img.ID, "c")
	mount(t, s, img.ID, "d")
	zfs := func(args ...string) {
		t.Helper()
		if _, err := p.run(t.Context(), command.New(append([]string{"zfs"}, args...)...)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range p.all() {
		if strings.HasPrefix(name, "tank/satl/") {
			zfs("snapshot", name+"@daily")
		}
	}
	layers := p.datasets(layersSet)
	for _, l := range layers {
		zfs("clone", "tank/satl/layers/"+l+"@final", "tank/mine-"+l[:8])
	}
	zfs("create", "tank/satl/containers/d/data")
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Errorf("release of a container with snapshots: %v", err)
	}
	if err := s.Release(t.Context(), "d"); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "tank/satl/containers/d/data") {
		t.Errorf("release of a container with a child dataset: %v", err)
	}
	if !p.exists("tank/satl/containers/d/data") {
		t.Fatal("a foreign dataset was destroyed")
	}
	zfs("destroy", "tank/satl/containers/d/data")
	if err := s.Release(t.Context(), "d"); err != nil {
		t.Error(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
		t.Fatal(err)
	}
	if got := p.datasets(layersSet); !slices.Equal(got, layers) {
		t.Errorf("layers %v, want those that have clones", got)
	}
	for _, l := range layers {
		if !p.exists("tank/mine-" + l[:8]) {
			t.Errorf("the operator's clone of %s was destroyed", l)
		}
		zfs("destroy", "tank/mine-"+l[:8])
	}
	s.collect()
	if got := p.datasets(layersSet); len(got) > 0 {
		t.Errorf("layers %v are left", got)
	}
}

// TestZFSReopen checks that a new store finds the roots, mounted or not,
// destroys incomplete ones, and keeps the root of a container it does not know.
func TestZFSReopen(t *testing.T) {
	p := newPool(t)
	state := t.TempDir()
	s := openPool(t, p, state)
	img := load(t, s, twoLayers(t))
	root := mount(t, s, img.ID, "on")
	mount(t, s, img.ID, "off")
	write(t, "kept", s.containers.path("off"), rootName, "kept")
	if err := s.Unmount(t.Context(), "off"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	for _, name := range []string{"tank/satl/containers/stray", "tank/satl/layers/" + strings.Repeat("ab", 32)} {
		if err := p.make(name, "", poolProps{"mountpoint": "/none"}); err != nil {
			t.Fatal(err)
		}
	}
	s = openPool(t, p, state)
	if !s.containers.records["on"].mounted || s.containers.records["off"].mounted {
		t.Errorf("mounted: on %v, off %v", s.containers.records["on"].mounted, s.containers.records["off"].mounted)
	}
	checkRoot(t, root)
	if got := content(t, mount(t, s, img.ID, "off"), "kept"); got != "kept" {
		t.Errorf("kept is %q", got)
	}
	if got := p.datasets(zfs.Containers); !slices.Equal(got, []string{"off", "on", "stray"}) {
		t.Errorf("containers %v", got)
	}
	if got := p.datasets(layersSet); len(got) != 2 {
		t.Errorf("layers %v, want 2", got)
	}
}

// TestZFSMountsAtOnce mounts several containers that need the same layers at
// the same time.
func TestZFSMountsAtOnce(t *testing.T) {
	p := newPool(t)
	s := openPool(t, p, "")
	img := load(t, s, twoLayers(t))
	var group sync.WaitGroup
	for i := range 16 {
		group.Go(func() {
			id := fmt.Sprintf("c%d", i%8)
			root, err := s.Mount(t.Context(), img.ID, id)
			if err != nil {
				t.Error(err)
				return
			}
			checkRoot(t, root)
			if i < 8 && i%2 == 0 {
				s.collect()
			}
		})
	}
	group.Wait()
	if n := len(p.datasets(layersSet)); n != 2 {
		t.Errorf("%d datasets of layers, want 2", n)
	}
	if n := len(p.datasets(zfs.Containers)); n != 8 {
		t.Errorf("%d datasets of containers, want 8", n)
	}
}

// TestZFSNoLayers covers an image without layers, and a root that was copied
// before the host had its dataset.
func TestZFSNoLayers(t *testing.T) {
	p := newPool(t)
	state := t.TempDir()
	s := open(t, Config{StateDir: state, Copy: true})
	img := load(t, s, twoLayers(t))
	mount(t, s, img.ID, "copied")
	s.Close()
	s = openPool(t, p, state)
	if was, now := s.Driver("copied"), s.Driver(""); was != "vfs" || now != "zfs" {
		t.Errorf("drivers: %q for the old root, %q for new ones", was, now)
	}
	checkRoot(t, mount(t, s, img.ID, "copied"))
	if err := s.Release(t.Context(), "copied"); err != nil {
		t.Error(err)
	}
	checkMissing(t, s.containers.path("copied"))
	none := load(t, s, saved(t, "none:1", v1.Config{}))
	write(t, "x", mount(t, s, none.ID, "d"), "x")
}
