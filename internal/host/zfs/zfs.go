// SPDX-License-Identifier: BSD-2-Clause

// Package zfs runs zfs(8). It changes only the datasets of satld, which backup tools may snapshot, hold and copy at any time.
package zfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/command"
)

// Timeout limits a call of zfs(8). A busy pool answers late; one that lost its disks never does.
const Timeout = time.Minute

// stateProperty is a user property (zfsprops(7), "User Properties") with the state directory that
// a dataset belongs to. Everything below inherits it. It distinguishes satld's datasets from
// others, including those of another satld.
const stateProperty = "satl:state"

// maxRootName leaves room for the longest container ID: the name of a dataset has at most
// MaxName characters.
const maxRootName = 100

// MaxName is the longest name of a dataset, or of a snapshot with its dataset.
const MaxName = 255

var (
	rootName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_.:-]*(/[a-zA-Z0-9][a-zA-Z0-9_.:-]*)*$`)
	partName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)
)

// CheckRoot returns an error if name cannot be the root dataset.
func CheckRoot(name string) error {
	if len(name) > maxRootName || !rootName.MatchString(name) {
		return fmt.Errorf("%q is not a dataset name (such as zroot/satl, at most %d characters)", name, maxRootName)
	}
	return nil
}

// Datasets runs zfs(8) on datasets below one root only. Each name is checked before the dataset
// is changed or destroyed.
type Datasets struct {
	Root  string   // such as zroot/satl
	Parts []string // datasets directly below Root, which contain the ones to change
	State string   // the state directory
	Run   command.Runner
}

// Dataset is a file system or snapshot in the output of `zfs list`.
type Dataset struct {
	Name    string
	Origin  string // the snapshot that it is a clone of, or ""
	Mounted bool
	Used    int64  // bytes that would be freed with it
	State   string // the state directory that it belongs to, or ""
}

// Snapshot returns the name after the @ of a snapshot, and "" for a file system.
func (d Dataset) Snapshot() string {
	_, name, _ := strings.Cut(d.Name, "@")
	return name
}

// listColumns are the columns that lists request, in the order of Dataset's fields.
var listColumns = "name,origin,mounted,used," + stateProperty

// parse reads the output of `zfs list -H -p` with listColumns.
func parse(text string) ([]Dataset, error) {
	var all []Dataset
	for line := range strings.Lines(text) {
		fields := strings.Split(strings.TrimRight(line, "\n"), "\t")
		if len(fields) != 5 {
			return nil, fmt.Errorf("zfs list printed %d columns, not 5: %q", len(fields), line)
		}
		used, err := strconv.ParseInt(fields[3], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("zfs list printed a size that is not a number: %q", line)
		}
		all = append(all, Dataset{
			Name: fields[0], Origin: orEmpty(fields[1]), Mounted: fields[2] == "yes", Used: used, State: orEmpty(fields[4]),
		})
	}
	return all, nil
}

// orEmpty returns "" for the dash that stands for no value.
func orEmpty(value string) string {
	if value == "-" {
		return ""
	}
	return value
}

// Call runs zfs(8).
func (d Datasets) Call(ctx context.Context, args ...string) (string, error) {
	return d.Stream(ctx, command.Command{Timeout: Timeout}, args...)
}

// Stream runs zfs(8) with the streams and the timeout of c.
func (d Datasets) Stream(ctx context.Context, c command.Command, args ...string) (string, error) {
	c.Argv = append([]string{"zfs"}, args...)
	out, err := d.Run(ctx, c)
	return out, explain(err)
}

// Below lists name and everything below it, with all snapshots, the oldest ones first. The list
// is empty if name does not exist.
func (d Datasets) Below(ctx context.Context, name string) ([]Dataset, error) {
	return d.list(ctx, "-t", "filesystem,volume,snapshot", "-o", listColumns, "-r", name)
}

// One looks up a file system.
func (d Datasets) One(ctx context.Context, name string) (Dataset, bool, error) {
	all, err := d.list(ctx, "-t", "filesystem", "-o", listColumns, name)
	if err != nil || len(all) == 0 {
		return Dataset{}, false, err
	}
	return all[0], true, nil
}

func (d Datasets) list(ctx context.Context, args ...string) ([]Dataset, error) {
	out, err := d.Call(ctx, append([]string{"list", "-H", "-p"}, args...)...)
	if errors.Is(err, ErrMissing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parse(out)
}

// Get returns properties of a file system. Numbers are exact.
func (d Datasets) Get(ctx context.Context, name string, properties ...string) ([]string, error) {
	out, err := d.Call(ctx, "list", "-H", "-p", "-o", strings.Join(properties, ","), name)
	if err != nil {
		return nil, err
	}
	values := strings.Split(strings.TrimRight(out, "\n"), "\t")
	if len(values) != len(properties) {
		return nil, fmt.Errorf("zfs list printed %d columns, not %d: %q", len(values), len(properties), out)
	}
	return values, nil
}

// CheckRootExists returns an errdefs.ErrNotFound if the root does not exist, as when its pool is
// not imported.
func (d Datasets) CheckRootExists(ctx context.Context) error {
	if _, ok, err := d.One(ctx, d.Root); err != nil || ok {
		return err
	}
	pool, _, _ := strings.Cut(d.Root, "/")
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("dataset %s does not exist: import its pool (zpool import %s), "+
		"create the dataset (zfs create -o mountpoint=none %s), or set zfs_root to another one", d.Root, pool, d.Root))
}

// errForeign returns an error for a dataset that has the name of one of satld's, but another
// owner.
func errForeign(found Dataset, state string) error {
	whose := "does not belong to satld (it has no property " + stateProperty + ")"
	if found.State != "" {
		whose = "belongs to the state directory " + found.State + ", not to " + state
	}
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf(`dataset %s %s: set zfs_root to another dataset, or to "off" for plain copies`, found.Name, whose))
}

// Check returns an error unless name is directly below one of the parts.
func (d Datasets) Check(name string) error {
	rest, ok := strings.CutPrefix(name, d.Root+"/")
	part, last, _ := strings.Cut(rest, "/")
	if !ok || !slices.Contains(d.Parts, part) || !partName.MatchString(last) {
		return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("refusing to change dataset %q: not directly below %s of %s", name, strings.Join(d.Parts, " or "), d.Root))
	}
	return nil
}

// Unmount unmounts a dataset if it exists and is mounted.
func (d Datasets) Unmount(ctx context.Context, name string) error {
	found, ok, err := d.One(ctx, name)
	if err != nil || !ok || !found.Mounted {
		return err
	}
	_, err = d.Call(ctx, "unmount", name)
	return Busy(name, err)
}

// Mount mounts a dataset at its mount point and creates that directory if necessary.
func (d Datasets) Mount(ctx context.Context, name, point string) error {
	if err := os.MkdirAll(point, 0o755); err != nil {
		return err
	}
	_, err := d.Call(ctx, "mount", name)
	return err
}
