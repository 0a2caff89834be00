// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// ifconfig changes the network of a FreeBSD host. Addresses, routes and the stacks of jails are left
// to the system's tools, and the rest takes system calls.
type ifconfig struct {
	run    command.Runner
	kernel bsdsys.Kernel
}

func (c *ifconfig) change(ctx context.Context, changes ...bsdsys.Change) error {
	for _, change := range changes {
		if err := c.kernel.Change(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

func (c *ifconfig) runAll(ctx context.Context, commands [][]string) error {
	for _, argv := range commands {
		if _, err := c.run(ctx, command.New(argv...)); err != nil {
			return err
		}
	}
	return nil
}

// list returns all interfaces of the host.
func (c *ifconfig) list(ctx context.Context) ([]bsdsys.Interface, error) {
	all, err := c.kernel.Interfaces(ctx)
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	return all, nil
}

// look returns an interface of the host if it exists.
func (c *ifconfig) look(ctx context.Context, name string) (i bsdsys.Interface, exists bool, err error) {
	i, err = c.kernel.Interface(ctx, name)
	if errors.Is(err, bsdsys.ErrNoInterface) {
		return bsdsys.Interface{}, false, nil
	}
	if err != nil {
		return bsdsys.Interface{}, false, fmt.Errorf("look for interface %s: %w", name, err)
	}
	return i, true, nil
}

func (c *ifconfig) destroy(ctx context.Context, name string) error {
	if err := c.change(ctx, bsdsys.Set(name, bsdsys.Setting{Op: bsdsys.Destroy})); err != nil && !errors.Is(err, bsdsys.ErrNoInterface) {
		return fmt.Errorf("destroy interface %s: %w", name, err)
	}
	return nil
}

// inJail runs the host's ifconfig or route on a jail's network stack.
func (c *ifconfig) inJail(ctx context.Context, jail, tool string, args ...string) (string, error) {
	out, err := c.run(ctx, command.New(append([]string{tool, "-j", jail}, args...)...))
	if errors.Is(err, command.ErrNoJailOption) {
		err = fmt.Errorf("satld needs FreeBSD 14.0 or later: %w", err)
	}
	return out, err
}
