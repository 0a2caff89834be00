// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"

	"satld/internal/host/command"
	"satld/internal/host/meter"
	"satld/internal/host/zfs"
	"satld/internal/util/fault"
)

// datasets stores the data of a volume as the dataset ROOT/volumes/NAME. It stays mounted at the
// volume's path, so that the data can always be found there, like that of a plain directory.
//
// The directory at path exists before the dataset, and until it is destroyed. A dataset without
// that directory has the data of a volume whose record was lost, and is not touched.
type datasets struct{ zfs.Datasets }

const (
	volumesSet = "volumes"
	// snapshotRoom is the length that is reserved for the names of snapshots.
	snapshotRoom = 40
	// hiddenSnapshots is a property of all volumes, because a database wants an empty directory.
	hiddenSnapshots = "snapdir=hidden"
)

func newDatasets(root, state string, run command.Runner) datasets {
	return datasets{zfs.Datasets{Root: root, Parts: []string{volumesSet}, State: state, Run: run}}
}

func unavailable(format string, args ...any) error {
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf(format, args...))
}

// name returns the dataset of the volume whose data is at path.
func (d datasets) name(path string) (string, error) {
	if d.Root == "" {
		return "", unavailable("the data at %s is a ZFS dataset: set zfs_root to the dataset that it was created below", path)
	}
	return d.Root + "/" + volumesSet + "/" + filepath.Base(filepath.Dir(path)), nil
}

// find looks up the dataset at path. The error is an errdefs.ErrFailedPrecondition if it is
// missing.
func (d datasets) find(ctx context.Context, path string) (zfs.Dataset, error) {
	name, err := d.name(path)
	if err != nil {
		return zfs.Dataset{}, err
	}
	found, ok, err := d.One(ctx, name)
	if err != nil || ok {
		return found, err
	}
	if err := d.CheckRootExists(ctx); err != nil {
		return found, unavailable("%v", err)
	}
	return found, unavailable("dataset %s does not exist: restore it from a backup, or remove the volume", name)
}

// claim creates the directory at path for a new dataset, and reports whether the dataset exists
// already, from an interrupted call.
func (d datasets) claim(ctx context.Context, path string) (name string, exists bool, err error) {
	if name, err = d.name(path); err != nil {
		return "", false, err
	}
	if longest := zfs.MaxName - snapshotRoom; len(name) > longest {
		return "", false, fault.Invalid("volume name is too long: the name of its dataset, %s, can have at most %d characters", name, longest)
	}
	if exists, err = d.PrepareFor(ctx, name); err != nil {
		return "", false, err
	}
	if _, statErr := os.Lstat(path); exists && errors.Is(statErr, fs.ErrNotExist) {
		err = fault.Conflict("dataset %s exists and may have the data of a lost volume: rename or destroy it", name)
	}
	if err == nil {
		err = os.Mkdir(path, 0o755)
	}
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return name, exists, err
}

// create draws on the reserve of a full pool, because each task gets new anonymous volumes.
func (d datasets) create(ctx context.Context, path string) error {
	return d.WithRoom(ctx, func() error { return d.createDataset(ctx, path) })
}

func (d datasets) createDataset(ctx context.Context, path string) error {
	name, exists, err := d.claim(ctx, path)
	if err != nil {
		return err
	}
	if exists {
		return d.mount(ctx, path)
	}
	_, err = d.Call(ctx, "create", "-o", "mountpoint="+path, "-o", hiddenSnapshots, name)
	return err
}

// configure limits the data that is visible in the volume (refquota): with the property quota,
// snapshots would take the space of a running database. It changes only what differs, because a
// full or read-only pool refuses changes, and the volume must be usable then, too.
func (d datasets) configure(ctx context.Context, path string, p properties) error {
	want := make(map[string]string)
	if p.size > 0 || p.noLimit {
		want["refquota"] = strconv.FormatInt(p.size, 10)
	}
	for key, value := range p.native {
		if n, err := units.RAMInBytes(value); err == nil { // recordsize=8K, as `zfs list -p` prints it
			value = strconv.FormatInt(n, 10)
		}
		want[key] = value
	}
	if len(want) == 0 {
		return nil
	}
	name, err := d.name(path)
	if err != nil {
		return err
	}
	keys := slices.Sorted(maps.Keys(want))
	have, err := d.Get(ctx, name, keys...)
	if err != nil {
		return err
	}
	args := []string{"set"}
	for i, key := range keys {
		switch value := want[key]; {
		case have[i] == value:
		case key == "refquota" && value == "0": // zfs(8) prints 0, but refuses it
			args = append(args, "refquota=none")
		default:
			args = append(args, key+"="+value)
		}
	}
	if len(args) == 1 {
		return nil
	}
	_, err = d.Call(ctx, append(args, name)...)
	return err
}

func (datasets) unmount(context.Context, string) error { return nil }

func (d datasets) destroy(ctx context.Context, path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	name, err := d.name(path)
	if err != nil {
		return err
	}
	if err := d.CheckRootExists(ctx); err != nil { // then the dataset may exist
		return unavailable("%v", err)
	}
	if err := checkOnlyDatasets(ctx, path); err != nil {
		return err
	}
	if err := d.uncover(ctx, path); err != nil { // zfs(8) unmounts whatever is on top
		return err
	}
	if err := d.DestroyChecked(ctx, name, false, func() error { return d.checkBeneath(ctx, name, path) }); err != nil {
		return err
	}
	err = os.Remove(path)
	if errors.Is(err, syscall.ENOTEMPTY) { // the dataset was missing
		return unavailable("%s has files that were not in the volume's dataset: move or delete them, and remove the volume again", path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// checkBeneath returns an error if path could not be removed after its dataset, which is unmounted.
func (d datasets) checkBeneath(ctx context.Context, name, path string) error {
	if err := d.uncover(ctx, path); err != nil {
		return fmt.Errorf("beneath the volume (to look, run zfs unmount %s): %w", name, err)
	}
	entries, err := os.ReadDir(path)
	if len(entries) > 0 { // written or restored there while the dataset was not mounted
		return unavailable("%s has files beneath the volume's dataset: run zfs unmount %s, move or delete them, and remove the volume again", path, name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// removeUnfinished destroys the dataset of an interrupted creation. It returns false if there is data
// in it.
func (d datasets) removeUnfinished(ctx context.Context, path string) bool {
	if d.mount(ctx, path) != nil {
		return true // there is no dataset, or it cannot be reached and stays
	}
	empty, err := vacant(path)
	if err != nil || !empty {
		return false
	}
	snapshots, err := d.snapshots(ctx, path)
	return err == nil && len(snapshots) == 0 && d.destroy(ctx, path) == nil
}

// kindOfData returns the kind of storage of existing data without a record.
func (s *Store) kindOfData(path string) string {
	if mounted, err := isMountPoint(path); s.kind == kindZFS && mounted && err == nil {
		return kindZFS
	}
	return kindOfData(path)
}

// usage returns what the present data takes, without the snapshots.
func (d datasets) usage(ctx context.Context, path string) (int64, error) {
	name, shown, err := d.shown(ctx, path)
	if err != nil {
		return 0, err
	}
	if shown == name { // the same figure, without a process
		u, err := meter.Stat(path)
		if err != nil || u.Size > 0 {
			return u.Size - u.Free, err
		}
	}
	values, err := d.Get(ctx, name, "referenced")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(values[0], 10, 64)
}
