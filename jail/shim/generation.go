// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Generation distinguishes the shims of one state directory. A shim cannot pass its children to
// another process, so after an upgrade it keeps its containers, and a shim of the new program
// runs beside it. Each has its own socket and lock. The zero value is the shim of the releases
// that had only one.
type Generation string

// GenerationFlag sets the generation of the shim that Main runs.
const GenerationFlag = "--generation"

// GenerationOf returns the generation of the shims that run a program. It identifies the file,
// which cannot be written, nor its inode reused, while a shim executes it.
func GenerationOf(program string) (Generation, error) {
	var st unix.Stat_t
	if err := unix.Stat(program, &st); err != nil {
		return "", fmt.Errorf("identify the shim's program %s: %w", program, err)
	}
	return Generation(fmt.Sprintf("%x-%x", st.Ino, st.Mtim.Nano())), nil
}

func (g Generation) socketName() string { return g.fileName(".sock") }
func (g Generation) lockName() string   { return g.fileName(".lock") }

func (g Generation) fileName(extension string) string {
	if g == "" {
		return "shim" + extension
	}
	return "shim-" + string(g) + extension
}

// Generations returns the shims that run, and those that have ended since a shim last adopted
// containers.
func (d Dir) Generations() ([]Generation, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, fmt.Errorf("list shims: %w", err)
	}
	var all []Generation
	for _, e := range entries {
		g := Generation(strings.TrimPrefix(strings.TrimPrefix(strings.TrimSuffix(e.Name(), ".lock"), "shim"), "-"))
		if g.lockName() == e.Name() {
			all = append(all, g)
		}
	}
	return all, nil
}

// Runs reports whether a shim holds its lock, which it also does while it hangs. If that cannot
// be determined, the shim counts as running: two shims must never hold the same container.
func (d Dir) Runs(g Generation) bool {
	lock, err := os.Open(dirFile(d, g.lockName()))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer lock.Close()
	return unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil
}

// succeed removes the files of shims that have ended. Once the plain name of the socket is free,
// it links that to the socket of g, for clients that know no generations.
func (d Dir) succeed(g Generation) error {
	all, err := d.Generations()
	errs := []error{err}
	remove := func(name string) {
		if err := os.Remove(dirFile(d, name)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	for _, other := range all {
		if !d.Runs(other) {
			remove(other.socketName())
			remove(other.lockName())
		}
	}
	if plain := Generation(""); !d.Runs(plain) {
		remove(plain.socketName())
		errs = append(errs, os.Symlink(g.socketName(), dirFile(d, plain.socketName())))
	}
	return errors.Join(errs...)
}
