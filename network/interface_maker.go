// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// interfaceMaker creates interfaces on FreeBSD, where that takes several steps.
// An interface is created under a number that is in the journal, then marked,
// and only then named. The next daemon therefore finds it after a crash at any
// step.
type interfaceMaker struct {
	*ifconfig
	mark    mark
	journal *stateFile
}

// marking marks an interface, then names it.
func (m mark) marking(from, kind, id, name string) bsdsys.Change {
	return bsdsys.Set(from, bsdsys.Setting{Op: bsdsys.Describe, Name: m.label(kind, id)},
		bsdsys.Setting{Op: bsdsys.AddGroup, Name: m.group()}, bsdsys.Setting{Op: bsdsys.Rename, Name: name})
}

// makeAttempts is how many numbers are tried. One in some thousands is taken.
const makeAttempts = 8

// make creates an interface and makes the changes that finish returns, which
// must mark and name it. kind is the interface's type, followed by arguments of
// `ifconfig create`.
func (m *interfaceMaker) make(ctx context.Context, kind []string, u unfinished, finish func(made string, unit int) []bsdsys.Change) error {
	for attempt := range makeAttempts {
		unit := m.mark.unit(u, attempt)
		name := fmt.Sprintf("%s%d", kind[0], unit)
		if err := m.journal.begin(name, u); err != nil {
			return err
		}
		err := m.create(ctx, name, kind[1:])
		if errors.Is(err, fs.ErrExist) || errors.Is(err, command.ErrInterfaceExists) || errors.Is(err, command.ErrFileExists) { // not ours
			if err := m.journal.end(name); err != nil {
				return err
			}
			continue
		}
		if err == nil {
			err = m.change(ctx, finish(name, unit)...)
		}
		if err == nil {
			return m.journal.end(name)
		}
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), command.DefaultTimeout)
		defer cancel()
		return errors.Join(err, m.remove(undo, name, u))
	}
	return fmt.Errorf("create %s: no free number in %d attempts: %w", u.As, makeAttempts, errdefs.ErrConflict)
}

func (m *interfaceMaker) create(ctx context.Context, name string, args []string) error {
	if len(args) == 0 {
		return m.change(ctx, bsdsys.Set(name, bsdsys.Setting{Op: bsdsys.Create}))
	}
	_, err := m.run(ctx, command.New(append([]string{"ifconfig", name, "create"}, args...)...))
	return err
}

// removeUnfinished removes the unfinished interfaces of a container or network,
// or all if id is "".
func (m *interfaceMaker) removeUnfinished(ctx context.Context, id string) error {
	for name, u := range m.journal.pending() {
		if id != "" && u.For != id {
			continue
		}
		if err := m.remove(ctx, name, u); err != nil {
			return fmt.Errorf("remove the unfinished %s: %w", name, err)
		}
	}
	return nil
}

// remove removes an unfinished interface, whether it has its final name already
// or not. An interface that has another owner by now is left alone.
func (m *interfaceMaker) remove(ctx context.Context, name string, u unfinished) error {
	all, err := m.list(ctx)
	if err != nil {
		return err
	}
	for _, candidate := range []string{name, name + "a", u.As} {
		i, found := find(all, candidate)
		if !found || !m.mark.owns(i) && (i.Description != "" || candidate == u.As) {
			continue
		}
		if err := m.destroy(ctx, candidate); err != nil {
			return err
		}
		break
	}
	return m.journal.end(name)
}
