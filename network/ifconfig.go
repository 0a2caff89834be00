// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"satld/internal/command"
)

// ifconfig runs ifconfig(8) and other tools of FreeBSD, on the host or on a
// jail's network stack.
type ifconfig struct {
	run     command.Runner
	oldTool atomic.Bool // ifconfig and route have no -j: before FreeBSD 14.0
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
func (c *ifconfig) list(ctx context.Context) ([]ifInfo, error) {
	out, err := c.run(ctx, command.New("ifconfig", "-a"))
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	return parseIfconfig(out), nil
}

// look returns an interface of the host if it exists.
func (c *ifconfig) look(ctx context.Context, name string) (i ifInfo, exists bool, err error) {
	out, err := c.run(ctx, command.New("ifconfig", name))
	if errors.Is(err, command.ErrNoInterface) {
		return ifInfo{}, false, nil
	}
	if err != nil {
		return ifInfo{}, false, fmt.Errorf("look for interface %s: %w", name, err)
	}
	i, exists = find(parseIfconfig(out), name)
	if !exists {
		return ifInfo{}, false, fmt.Errorf("look for interface %s: ifconfig printed %q", name, out)
	}
	return i, true, nil
}

func (c *ifconfig) destroy(ctx context.Context, name string) error {
	if _, err := c.run(ctx, command.New("ifconfig", name, "destroy")); err != nil && !errors.Is(err, command.ErrNoInterface) {
		return fmt.Errorf("destroy interface %s: %w", name, err)
	}
	return nil
}

// inJail runs ifconfig or route on a jail's network stack. Since FreeBSD 14.0
// the host's tools can do this (-j); before, they must exist in the jail's root.
func (c *ifconfig) inJail(ctx context.Context, jail, tool string, args ...string) (string, error) {
	if !c.oldTool.Load() {
		out, err := c.run(ctx, command.New(append([]string{tool, "-j", jail}, args...)...))
		if !errors.Is(err, command.ErrNoJailOption) {
			return out, err
		}
		c.oldTool.Store(true)
	}
	out, err := c.run(ctx, command.New(append([]string{"jexec", jail, "/sbin/" + tool}, args...)...))
	if errors.Is(err, command.Message("/sbin/"+tool+": No such file or directory")) {
		return "", fmt.Errorf("this host's %s cannot reach into a jail (it has no -j, which came with FreeBSD 14.0), and the image has no /sbin/%s to do it from inside: use FreeBSD 14.0 or later, or an image with /sbin/ifconfig and /sbin/route: %w", tool, tool, err)
	}
	return out, err
}
