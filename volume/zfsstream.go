// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"satld/internal/host/command"
	"satld/internal/util/fault"
)

// streamHeader is the line before a stream of zfs-send(8): the name of the snapshot, and that of
// the one that the stream is based on. The names of satld's own snapshots begin with a dot.
var streamHeader = regexp.MustCompile(`^([a-zA-Z0-9_.:-]+) ([a-zA-Z0-9_.:-]*)\n$`)

func (d datasets) send(ctx context.Context, path, name, base string, w io.Writer) error {
	dataset, err := d.whole(ctx, path)
	if err != nil {
		return err
	}
	return d.write(ctx, dataset, name, base, w)
}

// whole returns the dataset at path if no others are below it, whose data would be missing in a copy.
func (d datasets) whole(ctx context.Context, path string) (string, error) {
	found, err := d.find(ctx, path)
	if err != nil {
		return "", err
	}
	all, err := d.Below(ctx, found.Name)
	for _, other := range all {
		if other.Name != found.Name && other.Snapshot() == "" {
			return "", unavailable("dataset %s would not be copied with the volume: move it out of %s first", other.Name, found.Name)
		}
	}
	return found.Name, err
}

// write sends blocks as they are on the disk, compressed and of any size.
func (d datasets) write(ctx context.Context, dataset, name, base string, w io.Writer) error {
	if _, err := fmt.Fprintf(w, "%s %s\n", name, base); err != nil {
		return err
	}
	args := []string{"send", "-L", "-c"}
	if base != "" {
		args = append(args, "-i", "@"+base)
	}
	_, err := d.Stream(ctx, command.Command{Output: w, Timeout: command.NoTimeout}, append(args, dataset+"@"+name)...)
	return err
}

// receive creates a dataset, or adds a snapshot to an existing one. Everything else in it that is newer
// than the base of the stream is deleted.
func (d datasets) receive(ctx context.Context, path string, r io.Reader) error {
	in := bufio.NewReader(r)
	line, err := in.ReadSlice('\n')
	header := streamHeader.FindStringSubmatch(string(line))
	if header == nil {
		return fmt.Errorf("receive %s: the stream does not begin with the name of a snapshot: %w", path, errors.Join(err, io.ErrUnexpectedEOF))
	}
	snapshot, base := header[1], header[2]
	if err := checkStream(in); err != nil {
		return fmt.Errorf("receive %s: %w", path, err)
	}
	name, exists, err := d.claim(ctx, path)
	if err != nil {
		return err
	}
	args := []string{"receive", "-u", "-o", hiddenSnapshots} // in a jail, it refuses to set the mount point
	if base != "" {
		args = []string{"receive", "-u", "-F"}
		err = d.destroyNewer(ctx, name, base)
	} else if exists { // -F cannot do that on an encrypted pool
		err = d.Destroy(ctx, name, false)
	}
	if err != nil {
		return err
	}
	if _, err := d.Stream(ctx, command.Command{Input: in, Timeout: command.NoTimeout}, append(args, name+"@"+snapshot)...); err != nil {
		return err
	}
	if base == "" {
		if err := d.setMountPoint(ctx, name, path); err != nil {
			return err
		}
	}
	return d.mount(ctx, path)
}

// checkStream refuses streams that contain several snapshots or datasets, or properties: those of
// another node could mount or share something here. It reads the first record (struct
// dmu_replay_record of OpenZFS).
func checkStream(in *bufio.Reader) error {
	const magic, plain = 0x2F5bacbac, 1 // DMU_BACKUP_MAGIC, DMU_SUBSTREAM
	first, err := in.Peek(24)
	if err != nil {
		return err
	}
	var order binary.ByteOrder = binary.LittleEndian
	if binary.BigEndian.Uint64(first[8:]) == magic {
		order = binary.BigEndian
	}
	if order.Uint64(first[8:]) != magic || order.Uint64(first[16:])&3 != plain {
		return fault.Invalid("not a stream of one snapshot")
	}
	return nil
}

// destroyNewer deletes the snapshots that are newer than base.
func (d datasets) destroyNewer(ctx context.Context, name, base string) error {
	list, err := d.snapshotsOf(ctx, name)
	if err != nil {
		return err
	}
	at := slices.Index(list, base)
	if at < 0 {
		return fault.Conflict("dataset %s does not have the snapshot %s, which the stream is based on", name, base)
	}
	if at == len(list)-1 {
		return nil
	}
	return d.destroySnapshots(ctx, name, list[at+1:]...)
}

// clone copies the data. A clone of ZFS would be created at once, but needs the snapshot: then the
// source could not be rolled back to an older one, and only one of the two could be destroyed.
func (d datasets) clone(ctx context.Context, path, name, to string) error {
	source, err := d.whole(ctx, path)
	if err != nil {
		return err
	}
	target, exists, err := d.claim(ctx, to)
	if err != nil {
		return err
	}
	if !exists {
		r, w := io.Pipe()
		defer r.Close()
		sent := make(chan error, 1)
		go func() {
			err := d.write(ctx, source, name, "", w)
			w.CloseWithError(err)
			sent <- err
		}()
		err := d.receive(ctx, to, r)
		r.Close() // otherwise write never ends if receive has failed
		if err := errors.Join(err, <-sent); err != nil {
			return err
		}
	}
	return d.destroySnapshots(ctx, target, name)
}
