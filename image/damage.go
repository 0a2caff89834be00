// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"satld/internal/host/unreadable"
)

// damageError reports a file whose content is not what was written.
type damageError struct{ err error }

func (e *damageError) Error() string { return e.err.Error() }
func (e *damageError) Unwrap() error { return e.err }

// isDamage reports whether a file is missing or damaged, so that it may be
// replaced. Other errors (EIO, EMFILE, ENOMEM) may be temporary and say nothing
// about its content.
func isDamage(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.As(err, new(*damageError))
}

const damagedSuffix = ".damaged"

// setAside renames a damaged file, so that an operator can look at it, and
// returns the new name. It returns "" if there is no file.
func setAside(path string) (aside string, err error) {
	aside = path + damagedSuffix
	err = os.Rename(path, aside)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("renaming the damaged %s: %w", filepath.Base(path), err)
	}
	return aside, nil
}

// unreadableFiles has the files that the store could not read and has not replaced since. They may refer
// to any layer, so no layer is deleted while there is one.
type unreadableFiles struct {
	log *slog.Logger

	mu   sync.Mutex
	errs map[string]error // by path
}

func (u *unreadableFiles) add(path string, err error) {
	u.log.Error("cannot read a record of the image store; no layers are deleted", "err", err)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.errs[path] = err
}

// get returns why a file is unreadable, or nil.
func (u *unreadableFiles) get(path string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.errs[path]
}

func (u *unreadableFiles) remove(path string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.errs, path)
}

// Warnings names the store's files that cannot be read.
func (s *Store) Warnings() (warnings []string) {
	s.unreadable.mu.Lock()
	defer s.unreadable.mu.Unlock()
	for _, err := range s.unreadable.errs {
		warnings = append(warnings, unreadable.Warning(err, "an image or its name may be missing, and no layers are deleted"))
	}
	slices.Sort(warnings)
	return warnings
}
