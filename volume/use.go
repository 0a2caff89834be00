// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"satld/internal/util/fault"
)

// Hold records that a container has an existing volume, as Create does for a new one. mounted
// means that an earlier daemon has mounted it for the container.
func (s *Store) Hold(name, user string, mounted bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.volumes[name]
	if e == nil {
		return s.noVolume(name)
	}
	e.use(user, mounted)
	return nil
}

// use adds a container. The caller holds the lock.
func (e *entry) use(user string, mounted bool) {
	e.users[user] = e.users[user] || mounted
}

// Release records that a container no longer has a volume.
func (s *Store) Release(name, user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.volumes[name]; e != nil {
		delete(e.users, user)
	}
}

// Mount makes the data of a volume available for a container until Unmount, and returns its
// path on this host.
func (s *Store) Mount(ctx context.Context, name, user string) (path string, err error) {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return "", err
	}
	defer unlock()
	e := s.get(name)
	if e == nil {
		return "", s.noVolume(name)
	}
	if err := e.usable(name); err != nil {
		return "", err
	}
	store := s.storage(e)
	err = store.mount(ctx, s.data(name))
	if err == nil && !e.configured {
		err = store.configure(ctx, s.data(name), e.properties)
	}
	if err == nil {
		err = finishFill(ctx, s.data(name), e.properties)
	}
	if err != nil {
		return "", fmt.Errorf("error while mounting volume '%s': %w", name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.users[user] = true
	if !strings.HasPrefix(user, exportPrefix) {
		for _, stop := range e.exports {
			stop(fault.Conflict("container %s started to use it meanwhile: repeat the export", user))
		}
	}
	return s.data(name), nil
}

// Check returns an error that says what to do if containers cannot use a volume because its data is
// missing.
func (s *Store) Check(ctx context.Context, name string) error {
	e := s.get(name)
	if e == nil {
		return fault.NotFound("get %s: no such volume", name)
	}
	return s.storage(e).check(ctx, s.data(name))
}

// Unmount undoes Mount. The container still has the volume. It reports whether the container
// had it mounted.
func (s *Store) Unmount(ctx context.Context, name, user string) (was bool, err error) {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return false, err
	}
	defer unlock()
	e := s.get(name)
	if e == nil {
		return false, nil
	}
	s.mu.Lock()
	was = e.users[user]
	if was {
		e.users[user] = false
	}
	used := slices.Contains(slices.Collect(maps.Values(e.users)), true)
	s.mu.Unlock()
	if used {
		return was, nil
	}
	if err := s.storage(e).unmount(ctx, s.data(name)); err != nil {
		return was, fmt.Errorf("error while unmounting volume '%s': %w", name, err)
	}
	return was, nil
}

// UnmountAll unmounts all volumes, when no containers are left.
func (s *Store) UnmountAll(ctx context.Context) error {
	var err error
	for _, v := range s.List() {
		e := s.get(v.Name)
		if e == nil { // removed meanwhile
			continue
		}
		if unmountErr := s.storage(e).unmount(ctx, s.data(v.Name)); unmountErr != nil {
			err = errors.Join(err, fmt.Errorf("unmount volume %s: %w", v.Name, unmountErr))
		}
	}
	return err
}
