// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"

	"satld/internal/host/command"
	"satld/internal/host/platform"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
)

// ChangedOptions compares the options of a volume with those that were requested. It returns the
// requested ones that differ, and whether UpdateOptions can set them.
func (v Volume) ChangedOptions(requested map[string]string) (changed []string, updatable bool) {
	changed = volumeapi.ChangedOptions(v.Options, requested)
	return changed, !slices.ContainsFunc(changed, volumeapi.IsFixedOption)
}

// UpdateOptions changes driver options of a volume, which containers can be using.
func (s *Store) UpdateOptions(ctx context.Context, name string, change map[string]string) (Volume, error) {
	unlock, err := s.history.LockContext(ctx, name) // snapshots and clones use the options, too
	if err != nil {
		return Volume{}, err
	}
	defer unlock()
	e := s.get(name)
	if e == nil {
		return Volume{}, s.noVolume(name)
	}
	if err := s.exclusively(ctx, name, func() error { return s.updateOptions(ctx, name, e, change) }); err != nil {
		return Volume{}, fmt.Errorf("change the options of volume %s: %w", name, err)
	}
	return s.Get(name)
}

func (s *Store) updateOptions(ctx context.Context, name string, e *entry, change map[string]string) error {
	if err := e.usable(name); err != nil {
		return err
	}
	v, err := s.Get(name)
	if err != nil {
		return err
	}
	changed, _ := v.ChangedOptions(change)
	options := make(map[string]string)
	maps.Copy(options, v.Options)
	for _, option := range changed {
		if volumeapi.IsFixedOption(option) {
			return fault.Invalid("option %s cannot be changed: %s", option, volumeapi.InsteadOfChanging(option))
		}
		options[option] = change[option]
	}
	if len(changed) == 0 {
		return nil
	}
	p, err := parseOptions(options, platform.OS)
	if err == nil {
		err = s.checkProperties(e.Storage, p)
	}
	store := s.storage(e)
	if err == nil {
		err = store.mount(ctx, s.data(name))
	}
	if err == nil {
		err = s.checkNewSize(ctx, name, e, p.size)
	}
	if err != nil {
		return err
	}
	// The record comes first: if the daemon is killed, the next mount applies it.
	old := e.properties
	if err := s.rewrite(name, e, func(r *record) { r.Options = options }); err != nil {
		return err
	}
	e.properties = p
	if err = store.configure(ctx, s.data(name), p); err == nil {
		return nil
	}
	e.properties = old
	return errors.Join(err, s.rewrite(name, e, func(r *record) { r.Options = v.Options }),
		store.configure(context.WithoutCancel(ctx), s.data(name), old))
}

// checkNewSize returns an error if a volume cannot get a size now. Most storages would accept one that is
// too small, and then refuse all writes.
func (s *Store) checkNewSize(ctx context.Context, name string, e *entry, size int64) error {
	old := e.properties.size
	if size == 0 || old > 0 && size >= old {
		return nil
	}
	if e.Storage == kindDirectory && old == 0 && len(s.mountedBy(e)) > 0 {
		// The files get into a project one by one, and meanwhile cannot be renamed.
		return fault.Conflict("a plain directory can only get its first size limit while no container runs with it: " +
			"stop its containers, or scale down their service")
	}
	if e.Storage == kindBtrfs { // which counts data when it writes it to the disk
		if _, err := s.run(ctx, command.Command{Argv: []string{"btrfs", "filesystem", "sync", s.data(name)}, Timeout: 5 * mountTimeout}); err != nil {
			return err
		}
	}
	used, err := s.storage(e).usage(ctx, s.data(name))
	if err != nil || used <= size {
		return err
	}
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("its data takes %s, which is more than the new size of %s",
		units.HumanSize(float64(used)), units.HumanSize(float64(size))))
}
